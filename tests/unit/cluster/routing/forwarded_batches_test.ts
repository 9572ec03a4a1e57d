// The commands of a pipeline travel to their owner together, and each runs once.
import assert from "node:assert/strict";
import { slotOf, SLOTS } from "../../../../src/bytes/slots.ts";
import { NodeRequests } from "../../../../src/cluster/routing/node_requests.ts";
import { PrimaryRequests } from "../../../../src/cluster/routing/primary_requests.ts";
import { ProcessState } from "../../../../src/config/settings.ts";
import { NODE_TOPIC } from "../../../../src/process/node_inboxes.ts";
import { NODE_PRIMARY, NODE_REPLICA } from "../../../../src/process/shared_cluster_state.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import {
  changeOwner,
  countRequests,
  createPair,
  keysOf,
  type PairedNode,
  send,
} from "../../../support/engine/forwarding_pair.ts";
import { isOfFirst } from "../../../support/engine/node_pair.ts";
import { until } from "../../../support/polling.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

const [LOCAL, REMOTE, , OTHER] = keysOf(4);
const INCREMENT = `INCR ${REMOTE}\n`;
const UNKNOWN = "ERROR: the proxied command timed out, so its outcome is unknown\n";

async function untilRequests(requests: () => number, wanted: number): Promise<void> {
  const counts: number[] = [];
  await until("the refused command is repeated", () => {
    counts.push(requests());
    return counts.reduce((sum, count) => sum + count) >= wanted;
  });
}

function moveToFirstGroup({ clusterState: { slots } }: PairedNode, key: string): void {
  const owners = Uint16Array.from({ length: SLOTS }, (_, slot) => isOfFirst(slot) ? 1 : 2);
  owners[slotOf(new TextEncoder().encode(key))] = 1;
  slots.setOwners(slots.ownGroup, owners);
}

Deno.test("consecutive commands for one owner are one request", async () => {
  const [node] = createPair();
  const requests = countRequests(node);
  const lines = [INCREMENT, `GET ${REMOTE}\n`, `EVAL return(7) 1 ${OTHER}\n`, `DEL ${OTHER}\n`];
  assert.equal(await send(node, `EXISTS ${REMOTE}\n`, ...lines), "0\n1\n1\n7\nOK\n");
  assert.equal(requests(), 1);
  for (const between of [`GET ${LOCAL}\n`, "SELECT 0\n", "NONSENSE\n", `INCR ${REMOTE} 1\n`]) {
    await send(node, INCREMENT, INCREMENT, between, INCREMENT, INCREMENT);
    assert.equal(requests(), 2, between);
  }
  const replies = await send(node, INCREMENT, "SELECT 1\n", INCREMENT, INCREMENT);
  assert.equal(replies, "18\nOK\n1\n2\n");
});

Deno.test("the long replies of one message are all written before it is freed", async () => {
  const [node] = createPair();
  const values = ["a", "b", "c"].map((letter) => letter.repeat(5000));
  const { attempt } = PrimaryRequests.prototype;
  const messages: ArrayBufferLike[] = [];
  using cleanup = new DisposableStack();
  cleanup.defer(() => {
    PrimaryRequests.prototype.attempt = attempt;
  });
  PrimaryRequests.prototype.attempt = async function (...args) {
    const result = await attempt.apply(this, args);
    messages.push(result.replies[0].buffer);
    return result;
  };
  const lines = values.flatMap((value) => [`SET ${REMOTE} ${value}\n`, `GET ${REMOTE}\n`]);
  assert.equal(await send(node, ...lines), values.map((value) => `OK\n${value}\n`).join(""));
  assert.equal(await send(node, `GET ${REMOTE}\n`), `${values[2]}\n`);
  assert.deepEqual(messages.map(({ byteLength }) => byteLength), [0, 0]);
});

Deno.test("a single read travels without the batch form, and a single write with it", async () => {
  const [node] = createPair();
  const { ask } = NodeRequests.prototype;
  const names: string[] = [];
  NodeRequests.prototype.ask = function (command, options) {
    names.push(new TextDecoder().decode(command.args[0]));
    return ask.call(this, command, options);
  };
  try {
    assert.equal(await send(node, INCREMENT), "1\n");
    assert.equal(await send(node, `GET ${REMOTE}\n`), "1\n");
  } finally {
    NodeRequests.prototype.ask = ask;
  }
  assert.deepEqual(names, ["BATCH", "GET"]);
});

Deno.test("a replica sends its writes together, and its reads only for a text client", async () => {
  const [replica] = createPair("--cluster-forward", "yes");
  const requests = countRequests(replica);
  replica.clusterState.slots.setOwners(2, new Uint16Array(SLOTS).fill(2));
  replica.clusterState.role = NODE_REPLICA;
  const lines = [`MSET ${REMOTE} 1 ${OTHER} 2`, `INCR ${REMOTE}`, `GET ${REMOTE}`, `DEL ${OTHER}`];
  // Nothing is replicated here, so a local read misses.
  const inline = await send(replica, ...lines.map((line) => `${line}\r\n`));
  assert.deepEqual([inline, requests()], ["+OK\r\n:2\r\n$-1\r\n:1\r\n", 2]);
  const text = await send(replica, ...lines.map((line) => `${line}\n`));
  assert.deepEqual([text, requests()], ["OK\n2\n2\nOK\n", 1]);
  changeOwner(replica, { role: "replica" });
  setTimeout(() => changeOwner(replica, { role: "primary" }), 0);
  assert.equal(await send(replica, `GET ${REMOTE}\n`), "2\n", "during a failover");
});

Deno.test("each command of a batch passes admission first", async () => {
  const [node] = createPair("--text-dialect", "hld", "--max-key-bytes", "100");
  await node.ask(`acl setuser app on nopass ~{${REMOTE}}* +@all -decr`);
  await send(node, "AUTH app any\n");
  const key = `{${REMOTE}}`;
  const rejected = [
    `DECR ${key}`,
    `INCR ${OTHER}`,
    `INCR ${key}${"x".repeat(100)}`,
    `APPEND ${key} ${"1".repeat(257)}`,
    `BLPOP ${key}list 1`,
  ];
  for (const [i, line] of rejected.entries()) {
    const replies = await send(node, `INCR ${key}\n`, `${line}\n`, `INCR ${key}\n`);
    assert.match(replies, new RegExp(`^${2 * i + 1}\nERROR.*\n${2 * i + 2}\n$`), line);
  }
  assert.deepEqual(node.path.engine.services.denials.take(false).map(({ count }) => count), [1, 1]);
});

Deno.test("a pause of writes holds the commands after a forwarded read", async () => {
  const [node, owner] = createPair();
  await node.ask("client pause 600000 write");
  const requests = countRequests(node);
  const replies = send(node, `GET ${REMOTE}\n`, INCREMENT);
  await until("the write waits", () => node.path.session.isWaiting);
  assert.deepEqual([requests(), await owner.ask(`get ${REMOTE}`)], [1, "$-1\r\n"]);
  await new EngineClient(node.path.engine).command("CLIENT", "UNPAUSE");
  assert.equal(await replies, "(nil)\n1\n");
});

Deno.test("a level for the next command applies to that command alone", async () => {
  const [node] = createPair();
  const requests = countRequests(node);
  await send(node, "CLIENT CONSISTENCY NEXT ONE\n", INCREMENT, INCREMENT, INCREMENT);
  assert.equal(requests(), 2);
});

Deno.test("a batch and its replies are bounded", async () => {
  const [node, owner] = createPair("--cluster-forward", "yes");
  const client = new EngineClient(node.path.engine);
  const requests = countRequests(node);
  const value = "v".repeat(100_000);
  await client.pipeline(Array(6).fill(["SET", REMOTE, value]));
  assert.equal(requests(), 3);
  await client.pipeline([["SET", REMOTE, value.slice(0, 25_000)]]);
  requests();
  const pair = [["GET", REMOTE], ["INCR", OTHER]];
  const replies = await client.pipeline(Array(9).fill(pair).flat());
  assert.equal(replies.length, 18);
  assert.equal(requests(), 4);
  assert.equal(await owner.ask(`get ${OTHER}`), "$1\r\n9\r\n");
});

Deno.test("the batches of many clients are smaller", async () => {
  const [node] = createPair("--cluster-forward", "yes");
  const requests = countRequests(node);
  const writes = Array(8).fill(["SET", REMOTE, "v".repeat(7000)]);
  for (const commands of [writes, Array(8).fill(["GET", REMOTE])]) {
    const run = (): Promise<unknown> => new EngineClient(node.path.engine).pipeline(commands);
    await Promise.all(Array.from({ length: 200 }, run));
    assert.ok(requests() > 400);
    await run();
    assert.equal(requests(), 1);
  }
});

Deno.test("the owner stops at its first refusal, and only the rest is sent again", async () => {
  const [node, owner] = createPair();
  const requests = countRequests(node);
  // The sender hears of the move only later.
  moveToFirstGroup(owner, OTHER);
  const replies = send(node, INCREMENT, `INCR ${OTHER}\n`, INCREMENT);
  await untilRequests(requests, 3);
  assert.equal(await owner.ask(`get ${REMOTE}`), "$1\r\n1\r\n");
  moveToFirstGroup(node, OTHER);
  assert.equal(await replies, "1\n1\n2\n");
});

Deno.test("a script that has written is not repeated, whatever error it returns", async () => {
  const [node] = createPair();
  const script = `EVAL redis.call('INCR',KEYS[1])return{err='LOADING\\32weights'} 1 ${REMOTE}\n`;
  const replies = await send(node, script, script, INCREMENT);
  assert.equal(replies, "ERROR: LOADING weights\nERROR: LOADING weights\n3\n");
});

Deno.test("a node that stops, hands over or is a replica runs nothing", async () => {
  const [node, owner] = createPair();
  const { settings } = owner.path.engine.services;
  const requests = countRequests(node);
  const obstacles: [state: object, blocked: object, cleared: object][] = [
    [settings, { state: ProcessState.STOPPING }, { state: ProcessState.READY }],
    [settings, { isHeld: true }, { isHeld: false }],
    [owner.clusterState, { role: NODE_REPLICA }, { role: NODE_PRIMARY }],
  ];
  for (const [i, [state, blocked, cleared]] of obstacles.entries()) {
    Object.assign(state, blocked);
    requests();
    const replies = send(node, `INCRBY ${REMOTE} 0\n`, INCREMENT);
    await untilRequests(requests, 2);
    Object.assign(state, cleared);
    assert.equal(await replies, `${i}\n${i + 1}\n`);
  }
});

Deno.test("a stopping node refuses a paused command, and answers those before it", async () => {
  const [node, owner] = createPair();
  await owner.ask("client pause 600000 write");
  const replies = send(node, `GET ${REMOTE}\n`, INCREMENT);
  await until("the write waits", async () => /blocked_clients:1/.test(await owner.ask("info")));
  const { settings } = owner.path.engine.services;
  settings.state = ProcessState.STOPPING;
  await owner.link.stop();
  settings.state = ProcessState.READY;
  await owner.ask("client unpause");
  assert.equal(await replies, "(nil)\n1\n");
});

Deno.test("a command waits for a replica to take over, but not for a group that is down", async () => {
  const [node] = createPair();
  changeOwner(node, { role: "replica" });
  const replies = send(node, INCREMENT, INCREMENT);
  setTimeout(() => changeOwner(node, { role: "primary" }), 0);
  assert.equal(await replies, "1\n2\n");
  for (const change of [{ role: "loading" }, { role: "replica", health: "suspect" }] as const) {
    changeOwner(node, change);
    assert.match(await send(node, INCREMENT), /^ERROR: CLUSTERDOWN /);
  }
});

Deno.test("after a reconnect, a lost read is repeated and a lost write fails", async () => {
  await Promise.all([0, 1].map(async (reconnecting) => {
    const pair = createPair();
    const [node, owner] = pair;
    const client = new EngineClient(node.path.engine);
    const exchange = async (request: string): Promise<string> => {
      node.pubSub.carries = (topic) => {
        if (topic !== NODE_TOPIC.answer) return true;
        node.pubSub.carries = () => true;
        pair[reconnecting].relay.noteReconnect();
        return false;
      };
      // Timers fire in order, however busy the machine is.
      const { promise: late, resolve } = Promise.withResolvers<string>();
      const timer = setTimeout(resolve, 4000, "still waiting");
      const replies = client.send(request).then((bytes) => new TextDecoder().decode(bytes));
      return await Promise.race([replies, late]).finally(() => clearTimeout(timer));
    };
    assert.equal(await exchange(`GET ${REMOTE}\nGET ${OTHER}\n`), "(nil)\n(nil)\n");
    assert.equal(await exchange(`${INCREMENT}${INCREMENT}INCR ${LOCAL}\n`), UNKNOWN.repeat(2));
    assert.equal(client.session.isClosing, true);
    assert.equal(await owner.ask(`get ${REMOTE}`), "$1\r\n2\r\n");
    assert.equal(await node.ask(`get ${LOCAL}`), "$-1\r\n");
  }));
});

Deno.test("a RESP client is disconnected after a lost write, and its pipeline ends", async () => {
  const [node] = createPair("--cluster-forward", "yes");
  const client = new EngineClient(node.path.engine);
  node.pubSub.carries = (topic) => {
    if (topic === NODE_TOPIC.answer) node.relay.noteReconnect();
    return topic !== NODE_TOPIC.answer;
  };
  await client.send(`INCR ${REMOTE}\r\nINCR ${LOCAL}\r\n`);
  assert.equal(client.session.isClosing, true);
  assert.equal(await node.ask(`get ${LOCAL}`), "$-1\r\n");
});

Deno.test("a write that is still running outlasts a reconnect", async () => {
  const [node, owner] = createPair();
  await owner.ask("client pause 600000 write");
  const reply = send(node, INCREMENT);
  await until("the write waits", async () => /blocked_clients:1/.test(await owner.ask("info")));
  const confirmed = Promise.withResolvers<void>();
  node.pubSub.carries = (topic) => {
    if (topic === NODE_TOPIC.stillRunning) setTimeout(confirmed.resolve, 1100);
    return true;
  };
  node.relay.noteReconnect();
  await Promise.race([confirmed.promise, reply]);
  await owner.ask("client unpause");
  assert.equal(await reply, "1\n");
});

Deno.test("random pipelines get the replies of one server", async () => {
  const { below } = randomFrom(SEED);
  const pick = (items: readonly string[]): string => items[below(items.length)];
  const keys = keysOf(6);
  const alone = new EngineClient(new EnginePath(null).engine);
  const client = new EngineClient(createPair("--cluster-forward", "yes")[0].path.engine);
  const templates = [
    "INCR #",
    "APPEND # 1",
    "GET #",
    "GETDEL #",
    "DEL # %",
    "MGET # %",
    "MSET # 1 % 2",
    "MSET # 1 %",
    "LPUSH # x",
    "EVAL return(redis.call([[INCR]],KEYS[1])) 1 #",
    "GET",
    "SELECT 1",
    "SELECT 0",
    "CLIENT REPLY SKIP",
    "CLIENT CONSISTENCY NEXT ONE",
  ];
  for (let round = 0; round < 40; round++) {
    const ending = pick(["\n", "\r\n"]);
    const request = Array.from({ length: 50 }, () => {
      const key = pick([...keys, REMOTE, REMOTE, OTHER, OTHER]);
      const line = pick(templates).replace("#", key).replace("%", pick(keys));
      return line + pick([ending, ending, ending, "\n"]);
    }).join("");
    const replies = await Promise.all([client.send(request), alone.send(request)]);
    const [actual, expected] = replies.map((bytes) => new TextDecoder().decode(bytes));
    assert.equal(actual, expected, request);
  }
});
