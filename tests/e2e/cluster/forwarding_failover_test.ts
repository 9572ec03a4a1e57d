// suite: long
// Forwarded pipelines between real nodes: their commits, WAIT, and an owner that stops or is lost.
import assert from "node:assert/strict";
import { FORWARD_WRITE_MS } from "../../../src/limits.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { textExchange } from "../../support/clients/text_exchange.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { openStreams } from "../../support/servers/nats_servers.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";

const FLAGS = ["--cluster-forward", "yes", "--workers", "2"];
const COUNT = 2000;

const numbers = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => first + i);

Deno.test("a forwarded pipeline shares its commits", needs("nats-server"), async (t) => {
  await using cluster = await NodeGroup.start();
  const [, replica] = await cluster.addPair(...FLAGS);
  await using streams = await openStreams(cluster.urls);
  const appends = async (): Promise<number> =>
    (await until("NATS answers", () => streams.log.inspect(0))).last;
  await untilReply(replica, /^\+OK$/, "SET", "ready", "1");
  const pipelines: Record<string, (commands: string[][]) => Promise<unknown[]>> = {
    text: (commands) => textExchange(replica.port, commands.map((words) => words.join(" "))),
    resp: async (commands) => {
      using client = await connect(replica.port, { timeoutMs: WAIT_MS });
      return (await client.pipeline(commands)).map(plain);
    },
    http: async (commands) => {
      const response = await fetch(`http://127.0.0.1:${replica.httpPort}/v1/command`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(commands),
      });
      return (await response.json() as { result: number }[]).map(({ result }) => result);
    },
  };
  for (const [name, send] of Object.entries(pipelines)) {
    await t.step(name, async () => {
      const before = await appends();
      const replies = await send(Array(COUNT).fill(["INCR", name]));
      assert.deepEqual(replies.map(Number), numbers(1, COUNT));
      const count = await appends() - before;
      assert.ok(count <= COUNT / 4, `${count} appends`);
    });
  }
});

Deno.test("a graceful stop of the owner causes no error", needs("nats-server"), async () => {
  await using cluster = await NodeGroup.start();
  const pair = await cluster.addPair(...FLAGS);
  const other = await cluster.add(...FLAGS, "--cluster-group", "2");
  await untilReply(other, /^\+OK$/, "SET", "ready", "1");
  const end = new AbortController();
  const counts = [0, 0, 0, 0];
  const increment = async (node: RunningServer, index: number, length: number): Promise<void> => {
    using client = await connect(node.port, { timeoutMs: WAIT_MS });
    while (!end.signal.aborted) {
      const replies = await client.pipeline(Array(length).fill(["INCR", `n${index}`]));
      assert.deepEqual(replies.map(plain), numbers(counts[index] + 1, length));
      counts[index] += length;
    }
  };
  const progress = (): Promise<unknown> => {
    const before = [...counts];
    return until("all clients write", () => counts.every((count, i) => count > before[i]));
  };
  const clients = Promise.all(
    [other, other, pair[1], pair[1]].map((node, i) => increment(node, i, i % 2 === 0 ? 1 : 300)),
  );
  const restart = async (): Promise<void> => {
    await progress();
    await cluster.stop(pair[0]);
    await progress();
  };
  await Promise.race([restart(), clients]).finally(() => end.abort());
  await clients;
  assert.deepEqual(await ask(other, "MGET", "n0", "n1", "n2", "n3"), counts.map(String));
});

Deno.test("WAIT follows a forwarded write", needs("nats-server"), async () => {
  await using cluster = await NodeGroup.start();
  const [primary, replica] = await cluster.addPair(...FLAGS);
  const other = await cluster.add(...FLAGS, "--cluster-group", "2");
  await untilReply(other, /^\+OK$/, "SET", "ready", "1");
  using committed = await connect(other.port, { timeoutMs: WAIT_MS });
  using uncommitted = await connect(other.port, { timeoutMs: WAIT_MS });
  for (const node of [other, replica]) {
    const lines = ["CLIENT CONSISTENCY ONE", "SET a 1", "WAIT 1 0"];
    using client = await connect(node.port, { timeoutMs: WAIT_MS });
    const replies = await client.pipeline(lines.map((line) => line.split(" ")));
    assert.deepEqual(replies.map(plain), ["+OK", "+OK", 1]);
  }
  await committed.command("SET", "a", "2");
  await uncommitted.pipeline([["CLIENT", "CONSISTENCY", "ONE"], ["SET", "a", "3"]]);
  await cluster.kill(primary);
  assert.match(`${plain(await uncommitted.command("WAIT", "0", "0"))}`, /^0$|may be lost/);
  await untilReply(other, /^\+OK$/, "SET", "ready", "2");
  assert.match(`${plain(await uncommitted.command("WAIT", "0", "0"))}`, /may be lost/);
  assert.equal(plain(await committed.command("WAIT", "1", "50")), 0);
});

Deno.test(
  "a write that is lost with a connection to NATS does not wait for its timeout",
  needsAll(needs("nats-server"), needsUnix("SIGSTOP")),
  async () => {
    await using cluster = await NodeGroup.start();
    const owner = await cluster.primary([await cluster.add(...FLAGS)]);
    const other = await cluster.add(...FLAGS, "--cluster-group", "2");
    await untilReply(other, /^\+OK$/, "SET", "ready", "1");
    await using streams = await openStreams(cluster.urls);
    const messages = streams.connection.subscribe(">");
    await streams.connection.flush();
    Deno.kill(owner.pid, "SIGSTOP");
    const sentAtMs = performance.now();
    const replies = textExchange(other.port, ["INCR n"]);
    for await (const message of messages) if (message.string().includes("INCR")) break;
    await cluster.nats.kill();
    await cluster.nats.launch();
    assert.match(`${await replies}`, /outcome is unknown/);
    assert.ok(performance.now() - sentAtMs < FORWARD_WRITE_MS);
  },
);
