// suite: long
// Writes to a full cache, right after something has made a large value obsolete.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import type { Socket } from "../../../src/runtime/socket.ts";
import type { Store } from "../../../src/store/store.ts";
import { connect, createConnectionHost } from "../../support/engine/connection_host.ts";
import { DiskMover } from "../../support/engine/disk_mover.ts";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

type Commands = string[][];

const ELEMENT = "e".repeat(2000);
const ELEMENTS = 6000;
const VALUE = "v".repeat(5000);
const SCRIPT = "for i = 1, 50 do redis.call('SET', ARGV[1] .. i, ARGV[2]) end";

function times<Item>(count: number, create: (i: number) => Item): Item[] {
  return Array.from({ length: count }, (_, i) => create(i));
}

const HASH: Commands = times(ELEMENTS, (i) => ["HSET", "old", `${i}`, ELEMENT]);

/** The commands that store 12 MB, and those that make it obsolete within a millisecond. */
const CAUSES: Record<string, [Commands, Commands]> = {
  "DEL": [HASH, [["DEL", "old"]]],
  "UNLINK": [times(ELEMENTS, (i) => ["SADD", "old", i + ELEMENT]), [["UNLINK", "old"]]],
  "an overwrite": [HASH, [["SET", "old", "v"]]],
  // Every page of the flushed keys also holds keys that stay.
  "FLUSHDB ASYNC": [
    times(ELEMENTS * 1.2, (i) => [["SELECT", i % 6 === 5 ? "0" : "1"], ["SET", `${i}`, ELEMENT]])
      .flat(),
    [["SELECT", "1"], ["FLUSHDB", "ASYNC"], ["SELECT", "0"]],
  ],
  "expiry": [HASH, [["PEXPIRE", "old", "1"]]],
  "LTRIM": [times(ELEMENTS, () => ["RPUSH", "old", ELEMENT]), [["LTRIM", "old", "0", "0"]]],
  "XTRIM": [
    times(ELEMENTS, () => ["XADD", "old", "*", "f", ELEMENT]),
    [["XTRIM", "old", "MAXLEN", "1"]],
  ],
};

/** Each stores about 6 MB. */
const WRITES: Record<string, Commands> = {
  SET: times(1200, (i) => ["SET", `new:${i}`, VALUE]),
  MSET: times(40, (i) => ["MSET", ...times(30, (j) => [`new:${i}:${j}`, VALUE]).flat()]),
  HSET: times(1200, (i) => ["HSET", "new", `${i}`, VALUE]),
  upload: [["SET", "new", VALUE.repeat(1200)]],
  MULTI: [["MULTI"], ...times(1200, (i) => ["SET", `new:${i}`, VALUE]), ["EXEC"]],
  scripts: times(24, (i) => ["EVAL", SCRIPT, "0", `new:${i}:`, VALUE]),
};

async function run(client: EngineClient, commands: Commands, label = ""): Promise<void> {
  for (const reply of (await client.pipeline(commands)).flat()) {
    assert.equal(errorOf(reply), null, label);
  }
}

/** Runs the commands, adds keys that could be evicted, and sets the limit to what is in use. */
async function fill(client: EngineClient, store: Store, commands: Commands): Promise<void> {
  store.account.limitBytes = 2 ** 27;
  await run(client, [["FLUSHALL"], ...commands]);
  await run(client, times(6000, (i) => ["SET", `kept:${i}`, "k".repeat(300)]));
  // An overwrite stores the new value before it drops the old one, which may take a page.
  store.account.limitBytes = store.account.usedBytes + 2 ** 16;
  store.account.lowerOverdraftBase();
}

const CAUSES_BY_POLICY: Record<string, string[]> = {
  "allkeys-lru": Object.keys(CAUSES),
  "allkeys-lfu": ["DEL"],
  "volatile-lru": ["DEL", "FLUSHDB ASYNC"],
  "noeviction": ["DEL", "expiry", "FLUSHDB ASYNC"],
};

for (const [policy, causes] of Object.entries(CAUSES_BY_POLICY)) {
  for (const cause of causes) {
    const [build, drop] = CAUSES[cause];
    Deno.test(`writes under ${policy} use the memory that ${cause} is about to free`, async () => {
      const { engine, clock } = new EnginePath(null, ["--maxmemory-policy", policy]);
      const client = new EngineClient(engine);
      for (const [name, writes] of Object.entries(WRITES)) {
        await fill(client, engine.store, build);
        await run(client, drop);
        clock.advance(2);
        await run(client, writes, name);
        assert.equal(engine.store.totals().evicted, 0, name);
      }
      checkInvariants(engine.store);
    });
  }
}

for (const [cause, [build, drop]] of Object.entries(CAUSES)) {
  Deno.test(`background eviction uses the memory that ${cause} is about to free`, async () => {
    const { engine, clock } = new EnginePath(null, ["--maxmemory-policy", "allkeys-lru"]);
    const client = new EngineClient(engine);
    const { store } = engine;
    await fill(client, store, build);
    await run(client, drop);
    clock.advance(2);
    store.account.limitBytes -= 6e6;
    for (const shard of store.shards) while (engine.makeRoomAhead(shard));
    assert.equal(store.totals().evicted, 0);
    assert.equal(store.account.overdraftBytes, 0);
  });

  if (cause === "expiry") continue;
  Deno.test(`the disk cache uses the memory that ${cause} is about to free`, async () => {
    const logged = new LoggedPath(["--disk-cache", "256mb"], 2 ** 25);
    const client = new EngineClient(logged.path.engine, () => logged.write());
    const { store } = logged.path.engine;
    await fill(client, store, [...build, ...times(50, (i) => ["SET", `l${i}`, VALUE.repeat(8)])]);
    await run(client, drop);
    store.disk.demandBytes = 3e6;
    const mover = new DiskMover(logged);
    while (mover.step() === 0);
    assert.equal(store.diskTotals().values, 0);
  });
}

Deno.test("no other key is evicted until a large victim's memory is used up", async () => {
  const { engine } = new EnginePath(null, ["--maxmemory-policy", "volatile-ttl"]);
  const client = new EngineClient(engine);
  await fill(client, engine.store, [...HASH, ["EXPIRE", "old", "10"]]);
  await run(client, [["SET", "first", VALUE.repeat(100)]]);
  await run(client, WRITES.SET.map((words) => [...words, "EX", "100"]));
  assert.equal(await client.command("EXISTS", "old"), 0);
  assert.equal(engine.store.totals().evicted, 1);
});

Deno.test("a small write frees only a part of a deleted value", async () => {
  const { engine } = new EnginePath(null, ["--maxmemory-policy", "volatile-lru"]);
  const client = new EngineClient(engine);
  await fill(client, engine.store, CAUSES.LTRIM[0]);
  await run(client, [["DEL", "old"], ...WRITES.SET.slice(0, 20)]);
  assert.equal(engine.store.totals().lazyFreePending, 1);
});

Deno.test("deleted values are freed in the background while writes are paused", async () => {
  const { engine } = new EnginePath();
  await run(new EngineClient(engine), [...HASH, ["DEL", "old"], ["CLIENT", "PAUSE", "9", "WRITE"]]);
  for (const shard of engine.store.shards) while (engine.makeRoomAhead(shard));
  assert.equal(engine.store.totals().lazyFreePending, 0);
});

const LARGE = "l".repeat(3e6);
const SMALL_KEYS: Commands = [
  ["SET", "source", LARGE],
  ["SELECT", "1"],
  ...times(60, (i) => ["MSET", ...times(1000, (j) => [`${i}:${j}`, "v".repeat(100)]).flat()]),
  ["SELECT", "0"],
];
const LARGE_WRITES: Commands = [
  ["SET", "new", LARGE],
  ["MSET", "new", LARGE, "other", "v"],
  ["APPEND", "new", LARGE],
  ["SETRANGE", "new", "3000000", "v"],
  ["COPY", "source", "new"],
  ["HSET", "new", "field", LARGE],
  ["RPUSH", "new", ...times(1500, () => ELEMENT)],
];

for (const policy of ["allkeys-lru", "volatile-lru", "noeviction"]) {
  Deno.test(`only the writer waits while flushed keys are freed under ${policy}`, async () => {
    const { engine } = new EnginePath(null, ["--maxmemory-policy", policy]);
    const { store } = engine;
    const client = new EngineClient(engine);
    for (const write of LARGE_WRITES) {
      await run(client, [["FLUSHALL"], SMALL_KEYS[0]]);
      const expected = await client.pipeline([["INCR", "n"], write, ["INCR", "n"]]);
      await fill(client, store, SMALL_KEYS);
      await run(client, CAUSES["FLUSHDB ASYNC"][1]);
      const written = client.pipeline([["INCR", "n"], write, ["INCR", "n"]]);
      assert.ok(store.totals().lazyFreePending > 45_000, write[0]);
      assert.equal(await new EngineClient(engine).command("EXISTS", "new"), 0, write[0]);
      assert.deepEqual(await written, expected, write[0]);
      assert.equal(store.totals().evicted, 0, write[0]);
      store.account.limitBytes = 2 ** 27;
    }
    checkInvariants(store);
  });
}

Deno.test("a write that the flushed keys do not suffice for is rejected after its wait", async () => {
  const { engine } = new EnginePath(null, ["--maxmemory-policy", "noeviction"]);
  const client = new EngineClient(engine);
  await fill(client, engine.store, SMALL_KEYS);
  await run(client, CAUSES["FLUSHDB ASYNC"][1]);
  const value = "v".repeat(engine.store.account.limitBytes - 2e6);
  assert.match(errorOf(await client.command("SET", "new", value))!, /^OOM/);
  checkInvariants(engine.store);
});

Deno.test("a connection yields while flushed keys are freed for its upload", async () => {
  const host = createConnectionHost();
  const { store } = host.engine;
  const client = new EngineClient(host.engine);
  await fill(client, store, SMALL_KEYS);
  await run(client, CAUSES["FLUSHDB ASYNC"][1]);
  const reads = ["*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$6000000\r\nv"];
  const socket = {
    read: (into: Uint8Array) =>
      Promise.resolve(new TextEncoder().encodeInto(reads.shift() ?? "", into).written),
    closeWrite: () => Promise.resolve(),
    close() {},
  };
  const served = connect(host, socket as Socket).serve();
  await setImmediate();
  assert.ok(store.totals().lazyFreePending > 45_000);
  // The client leaves in the middle of its value.
  await served;
  assert.ok(store.totals().lazyFreePending < 30_000);
  checkInvariants(store);
});
