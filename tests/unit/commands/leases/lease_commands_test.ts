// GETLEASE, LEASE and SET under a lease, on one worker: who computes, who waits, and what ends that.
import assert from "node:assert/strict";
import { ALLKEYS_RANDOM } from "../../../../src/config/eviction_policies.ts";
import { Evictor } from "../../../../src/store/store.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

/** Returns clients of one worker, and `pass()`, which advances its clock. */
function open(count: number) {
  const path = new EnginePath(), { engine } = path;
  const clients = Array.from({ length: count }, (_, i) => new ParkingClient(engine, i + 10));
  return {
    clients,
    path,
    pass: (ms: number) => path.clock.advance(ms),
  };
}

/** What the promises have given once all that is due has run. */
async function settled(waits: readonly Promise<string>[]): Promise<(string | null)[]> {
  const results: (string | null)[] = waits.map(() => null);
  waits.forEach((wait, i) => void wait.then((reply) => results[i] = reply));
  for (let i = 0; i < 5; i++) await new Promise((resolve) => setTimeout(resolve, 0));
  return results;
}

/** The token of a reply that gives the lease, which holds `value`. */
function tokenOf(reply: string | null, value = "nil"): string {
  const match = new RegExp(`^lease ${value} ([1-9][0-9]*) -?[0-9]+$`).exec(reply ?? "");
  assert.ok(match, `a lease: ${reply}`);
  return match[1];
}

Deno.test("GETLEASE grants one client the lease, and the others get the value that it stores", async () => {
  const { clients: [a, b, c] } = open(3);
  const token = tokenOf(await a.run("GETLEASE k"));
  assert.equal(await b.run("GETLEASE k"), "busy nil 0 -2");
  const waits = [b.run("GETLEASE k WAIT 5000"), c.run("GETLEASE k WAIT 5000")];
  assert.deepEqual(await settled(waits), [null, null]);
  assert.equal(await a.run(`SET k v PX 60000 LEASE ${token}`), "OK");
  for (const wait of [...waits, b.run("GETLEASE k")]) {
    assert.equal(await wait, "hit v 0 60000");
  }
  assert.equal(await a.run(`SET k w LEASE ${token}`), "nil");
  assert.equal(await a.run("GET k"), "v");
});

Deno.test("GETLEASE returns the stale value after its soft TTL, and grants one client the lease", async () => {
  const { clients: [a, b], path, pass } = open(2);
  assert.equal(await a.run("SET k old SOFTPX 1"), "OK");
  pass(3);
  assert.equal(await a.run("GET k"), "old");
  assert.equal(await a.run("TTL k"), "-1");
  const token = tokenOf(await a.run("GETLEASE k"), "old");
  assert.equal(await b.run("GETLEASE k WAIT 1000"), "stale old 0 -1");
  assert.equal(await a.run(`SET k new EX 100 SOFTEX 80 LEASE ${token}`), "OK");
  assert.match(await b.run("GETLEASE k"), /^hit new 0 (100000|99\d\d\d)$/);
  assert.equal(path.engine.store.watchCount(), 0);
});

Deno.test("a released lease goes to the client that has waited longest", async () => {
  const { clients: [a, b, c] } = open(3);
  const token = tokenOf(await a.run("GETLEASE k"));
  const waits = [b.run("GETLEASE k WAIT 5000"), c.run("GETLEASE k WAIT 5000")];
  assert.equal(await a.run(`LEASE k ${token} 0`), "1");
  assert.equal(await a.run(`LEASE k ${token} 1000`), "0");
  const [first, second] = await settled(waits);
  assert.equal(second, null);
  assert.equal(await a.run(`SET k late LEASE ${token}`), "nil");
  assert.equal(await b.run(`SET k v LEASE ${tokenOf(first)}`), "OK");
  assert.equal(await waits[1], "hit v 0 -1");
});

Deno.test("a tied lease ends with its client's connection, also if it was granted after a wait", async () => {
  const { clients: [a, b, c, d] } = open(4);
  tokenOf(await a.run("GETLEASE k TIED"));
  const waits = [b, c, d].map((client) => client.run("GETLEASE k WAIT 5000 TIED"));
  a.leave();
  const [first, second] = await settled(waits);
  tokenOf(first);
  assert.equal(second, null);
  // One that waits no more is passed over.
  c.leave();
  b.leave();
  const token = tokenOf(await waits[2]);
  assert.equal(await d.run(`SET k v LEASE ${token}`), "OK");
});

Deno.test("an untied lease outlives its client until it expires", async () => {
  const { clients: [a, b], pass } = open(2);
  tokenOf(await a.run("GETLEASE k LEASE 1000"));
  a.leave();
  assert.equal(await b.run("GETLEASE k"), "busy nil 0 -2");
  pass(1_001);
  tokenOf(await b.run("GETLEASE k"));
});

Deno.test("an expired lease passes to a waiter, and the late value is still stored", async () => {
  const { clients: [a, b, c], pass } = open(3);
  const late = tokenOf(await a.run("GETLEASE k LEASE 20"));
  const waits = [b.run("GETLEASE k WAIT 5000 LEASE 15"), c.run("GETLEASE k WAIT 5000")];
  pass(20);
  const next = tokenOf(await waits[0]);
  assert.equal(await a.run(`LEASE k ${late} 100`), "0");
  // The lease of the one that had waited is shorter.
  pass(15);
  const last = tokenOf(await waits[1]);
  assert.equal(await a.run(`SET k late LEASE ${late}`), "OK");
  for (const token of [next, last]) assert.equal(await b.run(`SET k v LEASE ${token}`), "nil");
  assert.equal(await b.run("GET k"), "late");
});

Deno.test("LEASE renews a lease, and waiters follow the new expiry time", async () => {
  const { clients: [a, b], pass } = open(2);
  const token = tokenOf(await a.run("GETLEASE k LEASE 10"));
  const waits = [b.run("GETLEASE k WAIT 5000")];
  assert.equal(await a.run(`LEASE k ${token} 1000`), "1");
  pass(500);
  assert.deepEqual(await settled(waits), [null]);
  assert.equal(await a.run(`LEASE k ${token} 5`), "1");
  pass(5);
  tokenOf(await waits[0]);
});

for (
  const change of ["DEL k", "UNLINK other k", "DELPREFIX x k", "FLUSHALL", "FLUSHDB", "DELEX k"]
) {
  Deno.test(`${change} invalidates the token, and the oldest waiter gets the lease`, async () => {
    const { clients: [a, b, c, d], pass } = open(4);
    for (const exists of [false, true]) {
      if (exists) {
        await a.run("SET k old SOFTPX 1");
        pass(3);
      }
      const token = tokenOf(await a.run("GETLEASE k"), exists ? "old" : "nil");
      const waits = exists ? [] : [b, c].map((client) => client.run("GETLEASE k WAIT 5000"));
      await d.run(change);
      assert.equal(await a.run(`SET k v LEASE ${token}`), "nil", change);
      if (exists) continue;
      const next = tokenOf(await waits[0]);
      assert.equal(await b.run(`SET k v LEASE ${next}`), "OK");
      assert.equal(await waits[1], "hit v 0 -1");
      await d.run("DEL k");
    }
  });
}

Deno.test("any command that stores a value ends the lease and serves the waiters", async () => {
  const changes = [
    "SET k v",
    "MSET x 1 k v",
    "APPEND k v",
    "SETEX k 100 v",
    "RENAME v k",
    "COPY v k",
  ];
  for (const change of changes) {
    const { clients: [a, b, c] } = open(3);
    await c.run("SET v v");
    const token = tokenOf(await a.run("GETLEASE k"));
    const wait = b.run("GETLEASE k WAIT 5000");
    await c.run(change);
    assert.match(await wait, /^hit v 0 (-1|100000)$/, change);
    assert.equal(await a.run(`SET k late LEASE ${token}`), "nil", change);
  }
});

Deno.test("a lease survives the expiry of the value", async () => {
  const { clients: [a, b], pass } = open(2);
  await a.run("SET k old PX 500 SOFTPX 1");
  pass(3);
  const token = tokenOf(await a.run("GETLEASE k"), "old");
  await a.run("EXPIRE k 0 GT");
  pass(500);
  assert.equal(await b.run("EXISTS k"), "0");
  assert.equal(await b.run("GETLEASE k"), "busy nil 0 -2");
  assert.equal(await a.run(`SET k v LEASE ${token}`), "OK");
});

Deno.test("a lease survives the eviction of the stale value", async () => {
  const { clients: [a, b], path, pass } = open(2), { store, clock } = path.engine;
  await a.run("SET k old SOFTPX 1");
  pass(3);
  const token = tokenOf(await a.run("GETLEASE k"), "old"), evictor = new Evictor(store, null);
  evictor.begin(ALLKEYS_RANDOM, clock.nowMs(), false);
  for (const shard of store.shards) {
    store.lockWrite(shard);
    evictor.evict(shard, 1);
    store.unlockWrite(shard);
  }
  assert.equal(await b.run("GETLEASE k"), "busy nil 0 -2");
  assert.equal(await a.run(`SET k v LEASE ${token}`), "OK");
});

Deno.test("INFO namespaces reports compute times, and the time saved by hits", async () => {
  const { clients: [a, b], pass } = open(2);
  const token = tokenOf(await a.run("GETLEASE llm:1"));
  const wait = b.run("GETLEASE llm:1 WAIT 5000");
  pass(4_000);
  await a.run(`SET llm:1 v LEASE ${token}`);
  assert.equal(await wait, "hit v 0 -1");
  assert.equal(await a.run("GET llm:1"), "v");
  // A late value says nothing of how long it takes.
  const late = tokenOf(await a.run("GETLEASE llm:2 LEASE 1000"));
  pass(60_000);
  await b.run(`SET llm:2 v LEASE ${tokenOf(await b.run("GETLEASE llm:2"))}`);
  assert.equal(await a.run(`SET llm:2 v LEASE ${late}`), "nil");
  const info = await a.run("INFO namespaces");
  assert.match(info, /name="llm",.*,hits=2,misses=3,model_call_ms=2000,model_s_saved=4/);
});

Deno.test("GETLEASE waits no longer than asked, and never in a transaction", async () => {
  const { clients: [a, b] } = open(2);
  tokenOf(await a.run("GETLEASE k"));
  const wait = b.run("GETLEASE k WAIT 10");
  // Timers fire in the order of their deadlines, however late the machine runs them.
  await settled([]);
  await new Promise((resolve) => setTimeout(resolve, 50));
  assert.deepEqual(await settled([wait]), ["busy nil 0 -2"]);
  for (const line of ["MULTI", "GETLEASE k WAIT 5000", "GETLEASE new WAIT 5000"]) await b.run(line);
  assert.match(await b.run("EXEC"), /^busy nil 0 -2 lease nil [0-9]+ -2$/);
});

Deno.test("a replica returns values but grants no leases", async () => {
  const { clients: [a], path, pass } = open(1);
  await a.run("SET fresh v");
  await a.run("SET old v SOFTPX 1");
  pass(3);
  const reason = "READONLY You can't write against a read only replica.";
  Object.defineProperty(path.engine, "isReplica", { value: true });
  assert.equal(await a.run("GETLEASE fresh"), "hit v 0 -1");
  for (const key of ["old", "none"]) assert.equal(await a.run(`GETLEASE ${key}`), `-${reason}`);
});

Deno.test("a tracking client does not cache a value that it has waited for", async () => {
  const { clients: [a, b], path } = open(2), { sessions } = path.engine.services;
  const pushed: string[] = [];
  b.session.push = (bytes) => void pushed.push(new TextDecoder().decode(bytes));
  sessions.set(b.session.id, b.session);
  await b.run("HELLO 3");
  await b.run("CLIENT TRACKING ON");
  const token = tokenOf(await a.run("GETLEASE k"));
  const wait = b.run("GETLEASE k WAIT 5000");
  await a.run(`SET k v LEASE ${token}`);
  assert.equal(await wait, "hit v 0 -1");
  await settled([]);
  // Of the change, and behind the value, which nobody would tell it of again.
  const invalid = ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n";
  assert.deepEqual(pushed.splice(0), [invalid, invalid]);
  await a.run("SET k w");
  await settled([]);
  assert.deepEqual(pushed, []);
  // One that it reads at once stays, until it changes.
  assert.equal(await b.run("GETLEASE k"), "hit w 0 -1");
  await a.run("SET k x");
  await settled([]);
  assert.deepEqual(pushed, [invalid]);
});

Deno.test("GETLEASE, LEASE and SET reject invalid arguments", async () => {
  const { clients: [a] } = open(1);
  await a.run("HSET h f v");
  const wrongEnd = "-ERR invalid expire time in 'set' command";
  const cases: readonly (readonly [line: string, reply: string])[] = [
    ["GETLEASE h", "-WRONGTYPE Operation against a key holding the wrong kind of value"],
    ["GETLEASE k WAIT", "-ERR syntax error"],
    ["GETLEASE k SOON", "-ERR syntax error"],
    ["GETLEASE k TOKEN 5", "-ERR syntax error"],
    ["GETLEASE k WAIT x", "-ERR value is not an integer or out of range"],
    [
      "GETLEASE k WAIT -1",
      "-ERR LEASE must be a positive and WAIT a non-negative number of milliseconds",
    ],
    [
      "GETLEASE k LEASE 0",
      "-ERR LEASE must be a positive and WAIT a non-negative number of milliseconds",
    ],
    ["LEASE k 5 x", "-ERR value is not an integer or out of range"],
    [
      "LEASE k 5 -1",
      "-ERR LEASE must be a positive and WAIT a non-negative number of milliseconds",
    ],
    ["LEASE k 5 10", "0"],
    ["SET k v LEASE 5", "nil"],
    ["SET k v LEASE x", "-ERR LEASE requires a token from GETLEASE"],
    ["SET k v LEASE", "-ERR syntax error"],
    ["SET k v SOFTEX 0", wrongEnd],
    ["SET k v SOFTEX 5 SOFTPX 5", "-ERR syntax error"],
    ["SET k v EX 5 SOFTEX 5", `${wrongEnd}: the soft TTL must be shorter than the TTL`],
    ["SET k v SOFTPX 5001 EX 5", `${wrongEnd}: the soft TTL must be shorter than the TTL`],
    ["SET k v SOFTPX x", "-ERR value is not an integer or out of range"],
    ["EXISTS k", "0"],
  ];
  for (const [line, reply] of cases) assert.equal(await a.run(line), reply, line);
});
