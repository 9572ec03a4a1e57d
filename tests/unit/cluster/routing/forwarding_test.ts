// Two groups of one node each, whose workers reach each other without a network: commands run where their keys are.
import assert from "node:assert/strict";
import { slotOf, SLOTS } from "../../../../src/bytes/slots.ts";
import { HELD } from "../../../../src/process/slot_routes.ts";
import { NODE_REPLICA } from "../../../../src/process/shared_cluster_state.ts";
import { plain } from "../../../support/clients/reply_parser.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { createPair, keysOf, send } from "../../../support/engine/forwarding_pair.ts";
import { isOfFirst, turn } from "../../../support/engine/node_pair.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";
import { until } from "../../../support/polling.ts";

Deno.test("with --cluster-forward yes a node proxies commands to their owners", async () => {
  const [{ ask }, other] = createPair("--cluster-forward", "yes"), [a, b, c, d] = keysOf(4);
  assert.equal(await ask(`set ${b} there`), "+OK\r\n");
  assert.equal(await ask(`get ${b}`), "$5\r\nthere\r\n");
  assert.equal(await ask(`get ${d}`), "$-1\r\n");
  assert.equal(await other.ask(`get ${b}`), "$5\r\nthere\r\n");
  assert.equal(await ask(`mset ${a} 1 ${b} 2 ${c} 3`), "+OK\r\n");
  assert.equal(
    await ask(`mget ${b} ${a} ${d} ${c} ${b}`),
    "*5\r\n$1\r\n2\r\n$1\r\n1\r\n$-1\r\n$1\r\n3\r\n$1\r\n2\r\n",
  );
  assert.equal(await ask(`exists ${a} ${b} ${d}`), ":2\r\n");
  assert.equal(await ask(`incr ${b}`), ":3\r\n");
  assert.match(await ask(`lpush ${b} 1`), /^-WRONGTYPE /);
  assert.equal(await ask(`hset ${d} f v`), ":1\r\n");
  assert.equal(await ask(`hgetall ${d}`), "*2\r\n$1\r\nf\r\n$1\r\nv\r\n");
  const long = "x".repeat(5000);
  assert.equal(await ask(`set ${b} ${long}`), "+OK\r\n");
  assert.equal(await ask(`get ${b}`), `$5000\r\n${long}\r\n`);
  assert.match(await ask(`msetnx ${a} 1 ${b} 1`), /^-CROSSSLOT /);
  assert.match(await ask(`blpop ${d} 1`), /^-MOVED /);
  assert.equal(await ask(`del ${a} ${b} ${c} ${d}`), ":4\r\n");
});

Deno.test("without forwarding clients are redirected, and DELPREFIX reaches all groups", async () => {
  const [first, second] = createPair(), [a, b] = keysOf(2);
  assert.match(await first.ask(`get ${b}`), /^-MOVED \d+ 10\.0\.0\.2:7001\r\n$/);
  assert.match(await first.ask(`mget ${a} ${b}`), /^-CROSSSLOT /);
  assert.match(
    await first.ask(`ft.search index *`),
    /^-ERR Unknown index name/,
  );
  assert.equal(await first.ask(`set ${a} 1`), "+OK\r\n");
  assert.equal(await second.ask(`set ${b} 1`), "+OK\r\n");
  assert.equal(await first.ask("delprefix k"), ":2\r\n");
  assert.equal(await second.ask("dbsize"), ":0\r\n");
});

Deno.test("--cluster-forward decides for each request by its protocol", async () => {
  const [, key] = keysOf(2);
  const resp = `*2\r\n$3\r\nGET\r\n$${key.length}\r\n${key}\r\n`;
  const expected = {
    no: /^ERROR: MOVED .*\n-MOVED .*\r\n-MOVED .*\r\nERROR: MOVED .*\n$/,
    text: /^OK\n-MOVED .*\r\n-MOVED .*\r\nOK\n$/,
    yes: /^OK\n\$1\r\nv\r\n\$1\r\nv\r\nOK\n$/,
  };
  for (const [mode, replies] of Object.entries(expected)) {
    const [node] = createPair("--cluster-forward", mode);
    assert.match(
      await send(node, `SET ${key} v\n`, resp, `GET ${key}\r\n`, `DEL ${key}\n`),
      replies,
    );
  }
});

Deno.test("forwarded text commands keep permissions, dialect and forwarding's limits", async () => {
  const [, allowed, , other] = keysOf(4);
  const [node] = createPair();
  await node.ask(`acl setuser app on nopass ~${allowed} +@all`);
  assert.equal(await send(node, "AUTH app any\n", `SET ${allowed} v\n`), "OK\nOK\n");
  assert.match(await send(node, `DEL ${allowed} ${other}\n`), /^ERROR: NOPERM /);
  assert.match(await send(node, `BLPOP ${allowed} 1\n`), /^ERROR: MOVED /);
  assert.match(
    await send(node, "MULTI\n", `DEL ${allowed}\n`, "EXEC\n", `GET ${allowed}\n`),
    /^OK\nERROR: MOVED .*\nERROR: EXECABORT .*\nv\n$/,
  );
  const [hld] = createPair("--text-dialect", "hld");
  assert.match(await send(hld, `SET ${other} ${"x".repeat(257)}\n`), /^ERROR/);
});

Deno.test("a forwarded command has the reply of the client's RESP version", async () => {
  const [, key] = keysOf(2);
  const lines = [
    `zadd ${key} 1.5 a`,
    `zrange ${key} 0 -1 withscores`,
    `lpop {${key}}none 2`,
    `increx {${key}}f byfloat 1234567890.12345678`,
    `json.set {${key}}j $ 1`,
    `json.numincrby {${key}}j $ 1`,
  ].map((line) => `${line}\r\n`);
  for (const version of [2, 3]) {
    const [node] = createPair("--cluster-forward", "yes");
    const [, owner] = createPair();
    for (const each of [node, owner]) await each.ask(`hello ${version}`);
    assert.equal(await send(node, ...lines), await send(owner, ...lines));
  }
});

Deno.test("a text client of a replica reads its own writes", async () => {
  const [replica] = createPair();
  const facts = replica.clusterState.facts!;
  const group = { ...facts.groups[1], slots: [[0, SLOTS - 1] as [number, number]] };
  replica.clusterState.slots.setOwners(2, new Uint16Array(SLOTS).fill(2));
  replica.clusterState.setFacts({ ...facts, groups: [group] });
  replica.clusterState.role = NODE_REPLICA;
  // Nothing is replicated here, so a local read misses.
  assert.equal(await send(replica, "SET a 1\n", "GET a\n", "DBSIZE\n"), "OK\n1\n1\n");
  assert.equal(await send(replica, "SCAN 0\n", "GET a\r\n"), "0\n$-1\r\n");
  replica.clusterState.setFacts({ ...facts, groups: [{ ...group, members: [] }] });
  assert.equal(await send(replica, "GET a\n"), "(nil)\n", "without a primary");
});

Deno.test("a shard channel belongs to the group that owns its slot", async () => {
  const [{ ask }] = createPair(), [a, b] = keysOf(2);
  assert.equal(await ask(`spublish ${a} hello`), ":0\r\n");
  assert.match(await ask(`spublish ${b} hello`), /^-MOVED /);
  assert.match(await ask(`ssubscribe ${b}`), /^-MOVED /);
  assert.match(await ask(`ssubscribe ${a} ${b}`), /^-CROSSSLOT /);
});

Deno.test("subscribers of a shard channel are unsubscribed when its slot moves", async () => {
  const [{ path, link, clusterState, ask }] = createPair(),
    [a, , c] = keysOf(3),
    pushed: string[] = [];
  path.session.push = (bytes) => void pushed.push(new TextDecoder().decode(bytes));
  path.engine.services.sessions.set(1, path.session);
  await ask(`ssubscribe {${a}}1 {${a}}2`);
  await ask(`ssubscribe ${c}`);
  link.tick(0);
  assert.equal(pushed.length, 0);
  const moved = slotOf(new TextEncoder().encode(a));
  const owners = Uint16Array.from({ length: SLOTS }, (_, i) => isOfFirst(i) && i !== moved ? 1 : 2);
  clusterState.slots.setOwners(1, owners);
  link.tick(0);
  assert.deepEqual(pushed.map((text) => text.split("\r\n").slice(2, -1)), [
    ["sunsubscribe", `$${a!.length + 3}`, `{${a}}1`, ":2"],
    ["sunsubscribe", `$${a!.length + 3}`, `{${a}}2`, ":1"],
  ]);
});

Deno.test("client-side caches are flushed when slots move away", async () => {
  const [{ path, link, clusterState, ask }] = createPair(), [a] = keysOf(1), pushed: string[] = [];
  path.session.push = (bytes) => void pushed.push(new TextDecoder().decode(bytes));
  path.engine.services.sessions.set(1, path.session);
  assert.match(await ask("hello 3"), /mayfly|redis/);
  assert.equal(await ask("client tracking on"), "+OK\r\n");
  await ask(`get ${a}`);
  const moved = slotOf(new TextEncoder().encode(a));
  const look = async (owner: number) => {
    const owners = Uint16Array.from({ length: SLOTS }, (_, i) => isOfFirst(i) ? 1 : 2);
    owners[moved] = owner;
    clusterState.slots.setOwners(1, owners);
    link.tick(0);
    await turn();
    return pushed.splice(0).join("");
  };
  assert.equal(await look(1), "");
  assert.equal(await look(HELD), "");
  assert.equal(await look(2), ">2\r\n$10\r\ninvalidate\r\n_\r\n");
  assert.equal(await look(1), "", "it has come back");
});

Deno.test("a message published on one node reaches subscribers on another", async () => {
  const [{ ask }, other] = createPair(), pushed: string[] = [];
  other.path.session.push = (bytes) => void pushed.push(new TextDecoder().decode(bytes));
  assert.match(await other.ask("subscribe news"), /subscribe/);
  assert.equal(await ask("publish news hello"), ":0\r\n", "of this node's clients");
  await ask("publish news again");
  for (let i = 0; pushed.join("").split("again").length < 2; i++) {
    assert.ok(i < 1000, `heard: ${pushed}`);
    await turn();
  }
  assert.deepEqual(pushed.join("").match(/hello|again/g), ["hello", "again"]);
});

/** Returns a client of a replica, and one of the primary of the only group. Only the replica has the user `app`. */
function createGroup(): ((...words: string[]) => Promise<unknown>)[] {
  return createPair("--cluster-forward", "yes").map(({ path, clusterState }, i) => {
    const facts = clusterState.facts!, client = new EngineClient(path.engine);
    const members = [facts.groups[1].members[0]];
    clusterState.slots.setOwners(2, new Uint16Array(SLOTS).fill(2));
    clusterState.setFacts({ ...facts, groups: [{ number: 2, slots: [[0, SLOTS - 1]], members }] });
    if (i === 0) {
      clusterState.role = NODE_REPLICA;
      path.engine.services.users.set("app", ["on", "nopass", "~a", "+@all", "-del", "(~b +incr)"]);
    }
    return async (...words) => plain(await client.command(...words));
  });
}

const INCREMENT = "return redis.call('INCR', ARGV[1])", READ = "return redis.call('GET', 'a')";

Deno.test("a replica forwards the scripts that may write, once", async () => {
  const [replica, primary] = createGroup();
  assert.equal(await replica("EVAL", INCREMENT, "0", "a"), 1);
  const sha = String(await replica("SCRIPT", "LOAD", `${INCREMENT} `));
  assert.equal(await replica("EVALSHA", sha, "2", "a", "b", "a"), 2);
  const library = `#!lua name=l\nredis.register_function('f', function(_, ARGV) ${INCREMENT} end)`;
  await replica("FUNCTION", "LOAD", library);
  assert.equal(await replica("FCALL", "f", "0", "a"), 3);
  await replica("EVAL", "redis.call('INCR', 'a') return {err = 'TRYAGAIN later'}", "0");
  assert.equal(await primary("GET", "a"), "4");
  // Nothing is replicated here, so a local read misses.
  assert.equal(await replica("EVAL_RO", READ, "0"), null);
  assert.equal(await replica("EVAL", `#!lua flags=no-writes\n${READ}`, "0"), null);
  for (const start of ["", "redis.setresp(3)"]) {
    const script = `${start} return {true, false, {double = 1.5}, {map = {a = 1}}, {ok = 'x'}}`;
    assert.deepEqual(await replica("EVAL", script, "0"), await primary("EVAL", script, "0"));
  }
});

Deno.test("a forwarded script keeps its user's permissions", async () => {
  const [replica, primary] = createGroup();
  await replica("AUTH", "app", "any");
  for (const key of ["a", "b", "c"]) await replica("EVAL", INCREMENT, "0", key);
  assert.match(`${await replica("EVAL", "redis.call('DEL', 'a')", "0")}`, /app has no perm/);
  assert.deepEqual(await primary("MGET", "a", "b", "c"), ["1", "1", null]);
});

const COALESCING = ["--cluster-forward", "yes", "--cache-rule", "k* coalesce=10m"];

Deno.test("a forwarded read never waits for a lease", async () => {
  const [first, second] = createPair(...COALESCING), [, key] = keysOf(2);
  await second.ask(`get ${key}`);
  assert.equal(await first.ask(`get ${key}`), "$-1\r\n");
});

Deno.test("blocked, coalesced and paused commands end when their slot moves or their node steps down", async () => {
  const [key, , list] = keysOf(3);
  for (const isDemoted of [false, true]) {
    const [{ path, clusterState, ask }] = createPair("--cache-rule", "k* coalesce=10m");
    const run = (line: string, i: number) => new ParkingClient(path.engine, 10 + i).run(line);
    await ask(`get ${key}`);
    const waiting = [`BLPOP ${list} 0`, `GET ${key}`].map(run), replies: string[] = [];
    await ask("client pause 600000 write");
    waiting.push(run(`SET ${key} 1`, 2));
    waiting.forEach((each, i) => void each.then((reply) => replies[i] = reply));
    if (isDemoted) clusterState.role = NODE_REPLICA;
    else clusterState.slots.setOwners(1, new Uint16Array(SLOTS).fill(2));
    await until("the pop and the write end", () => replies, () => 0 in replies && 2 in replies);
    assert.match(replies[0], isDemoted ? /UNBLOCKED / : /MOVED /);
    assert.match(replies[2], /MOVED /);
    await waiting[1];
    await ask("client unpause");
    await turn();
  }
});

Deno.test("a forwarded miss under soft-ttl applies only to its own client", async () => {
  const [{ path }, owner] = createPair(
    "--cluster-forward",
    "yes",
    "--cache-rule",
    "k* soft-ttl=1ms",
  );
  const [holder, other] = [2, 3].map((id) => new ParkingClient(path.engine, id)),
    [, key] = keysOf(2);
  await other.run(`SET ${key} old`);
  owner.path.clock.advance(2);
  assert.equal(await holder.run(`GET ${key}`), "nil");
  assert.equal(await other.run(`SETNX ${key} theirs`), "0");
  assert.equal(await holder.run(`SETNX ${key} new`), "1");
});
