// suite: long
// The contract of `EntryStore`, on an engine in this thread.
import assert from "node:assert/strict";
import { LEASE_KEPT_MS, PROXY_LEASE_MS, PROXY_PROGRESS_MS } from "../../../src/limits.ts";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { STORE_WAIT_MS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import type { ClaimMode, Lease, NewEntries } from "../../../src/proxy/store/entry_store.ts";
import { StoreClient } from "../../../src/proxy/store/store_client.ts";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import type { AnswerGate } from "../../../src/server/command_runner.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";
import { plain } from "../../support/clients/resp_client.ts";
import { DiskMover } from "../../support/engine/disk_mover.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";

const keysOf = (count: number) => Array.from({ length: count }, (_, i) => `proxy:m:${i}`);
const turn = () => new Promise((resolve) => setTimeout(resolve));

/** Values that repeat their key's last character. */
function values(lengthBytes = 1, ttlMs = 0): NewEntries {
  return {
    ttlMs,
    encode: (key, memory) => memory.allocate(lengthBytes).fill(key.charCodeAt(key.length - 1)),
  };
}

function setUp(
  flags: string[] = [],
  gate: AnswerGate | null = null,
  path = new EnginePath(null, flags),
) {
  const { engine, clock } = path, client = new EngineClient(engine);
  const due: (() => void)[] = [], allocated: number[] = [];
  const sweep = new Sweep({ nowMs: () => clock.nowMs, schedule: (run) => due.push(run) });
  const budget = new BufferBudget(engine.metrics.counters, 2 ** 28);
  const store = new StoreClient({ engine, gate, sweep, budget, fail() {}, pause: async () => {} });
  const memory = {
    allocate(lengthBytes: number) {
      allocated.push(lengthBytes);
      return new Uint8Array(lengthBytes);
    },
  };
  return {
    engine,
    store,
    allocated,
    run: async (line: string) => plain(await client.command(...line.split(" "))),
    take: (keys: string[], mode: ClaimMode = "vacant") =>
      store.claim(keys, mode) as Promise<Lease[]>,
    read: async (keys: string[], bytesMax = Infinity, isLookup = true) =>
      (await store.read(keys, { memory, bytesMax, isLookup }))
        .map((value) => value instanceof Uint8Array ? new TextDecoder().decode(value) : value),
    leaseCount: () =>
      engine.store.shards.reduce((sum, shard) => sum + engine.store.leases.countIn(shard), 0),
    advance(ms: number) {
      clock.advance(ms);
      for (const run of due.splice(0)) run();
    },
  };
}

Deno.test("StoreClient stores values of any size, and copies each once to read it", async () => {
  for (const bytes of ["0", "512"]) {
    const { store, take, read, run, allocated, leaseCount } = setUp([
      "--compress-min-bytes",
      bytes,
    ]);
    const sizes = [1, 8192, 150, 70_000, 131_000, 600_000, 5], keys = keysOf(sizes.length);
    const encode: NewEntries["encode"] = (key, memory) =>
      values(sizes[keys.indexOf(key)]).encode(key, memory);
    assert.equal(await store.write(await take(keys), { ttlMs: 5000, encode }), keys.length);
    assert.deepEqual(await read(keys), sizes.map((size, i) => `${i}`.repeat(size)));
    assert.deepEqual(allocated.toSorted(), sizes.toSorted());
    assert.deepEqual([await run(`PTTL ${keys[0]}`), leaseCount()], [5000, 0]);
  }
});

Deno.test("StoreClient.write() takes values that are only part of their memory", async () => {
  const { store, take, read, run } = setUp();
  const encode: NewEntries["encode"] = (key, memory) =>
    values(200_000).encode(key, memory).subarray(5, 100_005);
  await store.write(await take(["a", "éb"]), { ttlMs: 0, encode });
  assert.deepEqual(await read(["a", "éb"]), ["a".repeat(100_000), "b".repeat(100_000)]);
  assert.equal(await run("PTTL a"), -1);
});

Deno.test("StoreClient.read() returns lengths beyond its limit", async () => {
  const { store, take, read } = setUp(), keys = keysOf(200);
  await store.write(await take(keys), values(2));
  assert.deepEqual(await read([...keys, "x"], 5), ["00", "11", ...Array(198).fill(2), null]);
});

Deno.test("StoreClient reads values from the disk cache", async () => {
  const logged = new LoggedPath(["--maxmemory", "16mb", "--disk-cache", "64mb"], 2 ** 24);
  const { store, take, read, allocated, engine } = setUp([], null, logged.path), keys = keysOf(100);
  await store.write(await take(keys), values(20_000));
  logged.write();
  await new DiskMover(logged).moveAll();
  assert.deepEqual(await read(keys), keys.map((key) => key.at(-1)!.repeat(20_000)));
  assert.deepEqual([allocated.length, engine.metrics.counters[COUNTER.hits]], [100, 100]);
  engine.services.diskReader!.close();
});

Deno.test("StoreClient counts a miss once, also by namespace", async () => {
  const { store, take, read, engine: { metrics: { counters }, services } } = setUp();
  // That is enough batches for the engine to start sampling.
  for (const key of keysOf(1100)) {
    await read([key]);
    await read([key], Infinity, false);
    await store.write(await take([key]), values());
  }
  await read(keysOf(5), Infinity, false);
  await take(keysOf(5));
  const [{ hits, misses, computed }] = services.metrics.namespaces.top();
  assert.deepEqual([counters[COUNTER.hits], counters[COUNTER.misses]], [0, 1100]);
  assert.deepEqual([hits, misses, computed], [0, 1100, 1100]);
});

Deno.test("StoreClient neither reads nor claims a key of another type", async () => {
  const { take, read, run } = setUp();
  await run("LPUSH a x");
  assert.deepEqual(await read(["a", "b"]), ["failed", null]);
  for (const mode of ["vacant", "shared", "exclusive"] as const) {
    assert.deepEqual(await take(["a"], mode), ["failed"]);
  }
});

Deno.test("a key's leases are independent, and the first write wins", async () => {
  const { store, take, read, leaseCount } = setUp(), [first] = await take(["a"]);
  assert.deepEqual(await take(["a"]), ["busy"]);
  await store.interrupt(["a", "b"]);
  assert.deepEqual(await store.update([first], "renew"), ["suspended"]);
  const [second] = await take(["a"]), [third] = await take(["a"], "shared");
  assert.deepEqual([first, second, third].map(({ rivalCount }) => rivalCount), [0, 1, 2]);
  assert.deepEqual(await store.update([first], "suspend"), ["overtaken"]);
  for (let i = 0; i < 3; i++) assert.deepEqual(await store.update([second], "release"), ["lapsed"]);
  assert.deepEqual(await store.update([third], "renew"), ["running"]);
  assert.equal(await store.write([second], values(2)), 0);
  assert.equal(await store.write([first], values(1)), 1);
  assert.equal(await store.write([third], values(3)), 0);
  assert.deepEqual([await read(["a"]), await take(["a"])], [["a"], ["present"]]);
  const shared = await take(["a"], "shared"), exclusive = await take(["a"], "exclusive");
  assert.deepEqual(await store.update(shared, "renew"), ["lapsed"]);
  await store.update(exclusive, "release");
  assert.equal(leaseCount(), 0);
});

Deno.test("a lease lapses when its key is written or deleted, but not when it expires", async () => {
  const { store, take, run, advance, engine } = setUp();
  for (const line of ["DEL a", "SET a x", "DEL a", "DELPREFIX a", "FLUSHALL", "LPUSH a x"]) {
    const leases = await take(["a"], "shared");
    await store.update(leases, "suspend");
    await run(line);
    assert.equal(await store.write(leases, values()), 0, line);
  }
  await run("SET a x PX 5");
  const leases = await take(["a"], "shared");
  for (const ms of [PROXY_LEASE_MS, LEASE_KEPT_MS * 0.9, LEASE_KEPT_MS * 0.9]) {
    advance(ms);
    for (const shard of engine.store.shards) engine.store.cleanLeases(shard);
    assert.deepEqual(await store.update(leases, "renew"), ["suspended"]);
  }
  assert.equal(await store.write(leases, values()), 1);
  await store.delete(["a"]);
  assert.equal(await run("DBSIZE"), 0);
});

Deno.test("all who wait see a lease end, even if another follows at once", async () => {
  const { store, take, run, engine } = setUp(), key = "proxy:m:0";
  const waiters = () => engine.services.metrics.namespaces.top()[0]?.waiters ?? 0;
  const endings: ((leases: Lease[]) => unknown)[] = [
    (leases) => store.update(leases, "release"),
    (leases) => store.update(leases, "suspend"),
    (leases) => store.write(leases, values()),
    () => store.interrupt([key]),
    () => take([key], "shared"),
    () => run("DELPREFIX proxy:"),
  ];
  assert.equal(await store.wait(key), "ended");
  for (const end of endings) {
    const leases = await take([key], "shared"), waits = [store.wait(key), store.wait(key)];
    assert.equal(waiters(), 2);
    await Promise.all([end(leases), take([key])]);
    await turn();
    assert.equal(waiters(), 0, `${end}`);
    assert.deepEqual(await Promise.all(waits), ["ended", "ended"]);
  }
});

Deno.test("progress is a short-lived mark on the lease, and no key", async () => {
  const { store, take, run, advance } = setUp(), keys = keysOf(4), leases = await take(keys);
  await store.update([leases[1]], "progress");
  advance(2 * PROXY_PROGRESS_MS);
  await store.update(leases.slice(2), "progress");
  await take([keys[3]], "shared");
  assert.deepEqual(await Promise.all(keys.map((key) => store.wait(key))), [
    "busy",
    "busy",
    "progress",
    "busy",
  ]);
  assert.equal(await run("DBSIZE"), 0);
  assert.match(`${await run("GETLEASE a AFTER 1")}`, /syntax error/);
});

Deno.test("a write that is refused or times out gives its leases up", async () => {
  const { store, take, run, advance, leaseCount } = setUp(["--maxmemory", "16mb"]);
  assert.equal(await store.write(await take(["a"]), values(2 ** 24)), 0);
  assert.equal(leaseCount(), 0);
  await run("CLIENT PAUSE 60000 WRITE");
  const late = store.write(await take(["a"]), values());
  advance(STORE_WAIT_MS_MAX);
  assert.equal(await late, 0);
  const delayed = store.write(await take(["b"]), values());
  await run("CLIENT UNPAUSE");
  assert.deepEqual([await delayed, await run("KEYS *"), leaseCount()], [1, ["b"], 0]);
  store.close();
  assert.deepEqual(await take(["c"]), ["failed"]);
  await turn();
});

Deno.test("StoreClient waits for the WAL only at the end, and gives up a late lease", async () => {
  let cursor: number | null = null;
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const { store, take, run, advance, leaseCount } = setUp([], {
    begin() {},
    judge: () => cursor,
    until: () => promise,
  });
  const leases = await take(keysOf(3000));
  cursor = 1;
  const late = take(["a"]);
  advance(STORE_WAIT_MS_MAX);
  assert.deepEqual([await late, leaseCount()], [["failed"], 3000]);
  const written = store.write(leases, values());
  for (let i = 0; i < 100 && leaseCount() > 0; i++) await turn();
  assert.deepEqual([await run("DBSIZE"), await Promise.race([written, "held"])], [3000, "held"]);
  resolve(true);
  assert.equal(await written, 3000);
});

Deno.test("a full lease table refuses claims until a lease expires", async () => {
  const { take, advance, leaseCount } = setUp(), keys = keysOf(140_000);
  assert.equal((await take(keys)).at(-1), "failed");
  assert.ok(leaseCount() >= 130_000);
  advance(PROXY_LEASE_MS);
  assert.equal((await take(keys.slice(-1)))[0].rivalCount, 0);
});
