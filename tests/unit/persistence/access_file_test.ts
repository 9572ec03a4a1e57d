// suite: long
// Eviction after a restart knows which keys were used before it.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { ACCESS_FILE_NAME, restoreAccess } from "../../../src/persistence/access_file.ts";
import { ACCESS_INTERVAL_MS_MIN, AccessSaver } from "../../../src/persistence/access_saver.ts";
import { load } from "../../../src/persistence/loading.ts";
import { runNow } from "../../../src/runtime/pacing.ts";
import { BUCKETS, INDEX_UNITS, INDEX_UNITS_PEAK } from "../../../src/store/layout.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { StoppedClock } from "../../support/stopped_clock.ts";

const KIND_WORD = 7;
const VALUE = "v".repeat(500);
const names = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const set = (key: string): string => command("SET", key, VALUE, "EX", 999_999);

class Server extends ReplayedPath {
  freeBytes = Infinity;
  loggedBytes = 0;
  readonly saver: AccessSaver = new AccessSaver({
    disk: this.disk,
    role: "running",
    store: this.path.engine.store,
    settings: this.path.engine.services.settings,
    nowMs: () => this.path.clock.nowMs,
    freeBytes: () => this.freeBytes,
    loggedBytes: () => this.loggedBytes,
    sequence: () => this.recordCount,
  });

  constructor(readonly flags: readonly string[] = []) {
    super(flags);
  }

  restart(downMs = 0, flags = this.flags): EnginePath {
    this.sync();
    const time = new StoppedClock();
    time.advance(this.path.clock.nowMs + downMs - time.nowMs);
    const path = new EnginePath(null, flags, { clock: time, hashKey: [3, 5] }),
      { store, clock, services: { settings } } = path.engine;
    assert.notDeepEqual(store.hashKey, this.path.engine.store.hashKey);
    const result = load({
      disk: this.disk,
      walState: new Ring(createRingMemory(2 ** 20)),
      store,
      settings,
      clock,
      keyBytesMax: 1024,
      onProgress: () => {},
      log: (level, text) => assert.equal(level, "info", text),
    });
    assert.ok("ok" in result);
    return path;
  }
}

for (
  const policy of ["allkeys-lru", "volatile-lru", "allkeys-lfu", "volatile-lfu", "allkeys-sieve"]
) {
  for (const admission of ["none", "tinylfu"]) {
    Deno.test(`hot keys outlast a restart under ${policy} with admission ${admission}`, () => {
      const server = new Server([
        "--maxmemory",
        "8mb",
        "--maxmemory-policy",
        policy,
        "--admission",
        admission,
      ]);
      const { engine } = server.path, hot = names("old", 1000);
      for (const shard of engine.store.shards) engine.makeRoomAhead(shard);
      for (const key of names("old", 12_000)) server.run(set(key));
      for (let round = 0; round < 8; round++) {
        server.path.clock.advance(1000);
        server.run(command("TOUCH", ...hot));
      }
      server.snapshot(() => {});
      server.saver.save();
      const path = server.restart();
      // Each new key is read, or the admission filter would reject it.
      for (const key of names("new", 8000)) path.replies(set(key) + command("TOUCH", key));
      const left = parseInt(path.replies(command("EXISTS", ...hot)).slice(1));
      assert.ok(path.engine.store.totals().evicted > 4000 && left > 980, `${left} are left`);
    });
  }
}

Deno.test("idle times survive, and a write after the last save counts as a use", () => {
  const server = new Server();
  server.run(set("idle") + set("rewritten") + command("HSET", "hash", "f", "v"));
  server.path.clock.advance(100_000);
  server.run(command("HGET", "hash", "f"));
  server.saver.save();
  server.run(set("rewritten") + set("new"));
  const requests = ["idle", "hash", "rewritten", "new"].map((key) =>
    command("OBJECT", "IDLETIME", key)
  );
  assert.equal(server.restart(7000).replies(requests.join("")), ":107\r\n:7\r\n:0\r\n:0\r\n");
});

Deno.test("LFU counters do not decay during downtime, and another policy ignores them", () => {
  const server = new Server(["--maxmemory-policy", "allkeys-lfu", "--lfu-decay-time", "1"]);
  const frequency = command("OBJECT", "FREQ", "a");
  server.run(set("a") + command("TOUCH", "a").repeat(100));
  server.saver.save();
  assert.equal(server.restart(3_600_000).replies(frequency), server.run(frequency));
  assert.equal(server.restart(0, []).replies(command("OBJECT", "IDLETIME", "a")), ":0\r\n");
});

Deno.test("AccessSaver writes only when it is due, after a use, and with space to spare", () => {
  const server = new Server();
  const savesAfter = (ms: number): boolean => {
    server.path.clock.advance(ms);
    server.saver.check();
    return server.disk.files.delete(ACCESS_FILE_NAME);
  };
  server.run(set("a"));
  assert.deepEqual([ACCESS_INTERVAL_MS_MIN - 1, 1, 60_000].map(savesAfter), [false, true, false]);
  server.run(command("GET", "a"));
  server.freeBytes = 2 ** 20;
  assert.equal(savesAfter(60_000), false);
  server.freeBytes = Infinity;
  assert.equal(savesAfter(60_000), true);
  server.run(set("b"));
  assert.equal(savesAfter(0), false);
  server.loggedBytes = server.path.engine.store.account.limitBytes / 8;
  assert.equal(savesAfter(0), true);
});

Deno.test("a corrupt or truncated access file changes nothing", () => {
  const server = new Server(), { accessClock } = server.path.engine.store;
  server.run(names("k", 20).map(set).join(""));
  server.saver.save();
  const intact = server.disk.bytesOf(ACCESS_FILE_NAME), { tick } = accessClock;
  const offsets = fc.oneof(fc.nat(63), fc.nat(intact.length - 1));
  fc.assert(
    fc.property(offsets, fc.nat(8), (at, bit) => {
      const bytes = bit === 8 ? intact.slice(0, at) : intact.with(at, intact[at] ^ 1 << bit);
      let warnings = 0;
      runNow(
        restoreAccess(
          server.disk.with(ACCESS_FILE_NAME, bytes),
          server.saver.options,
          () => warnings++,
        ),
      );
      assert.equal(accessClock.tick, tick);
      // The file of another policy is skipped unread.
      assert.ok(warnings === 1 || at >>> 2 === KIND_WORD);
    }),
    { numRuns: 500 },
  );
});

Deno.test("the index is sized from the access file, and shrinks if fewer keys are loaded", () => {
  const larger = new Server();
  for (let i = 0; i < 200; i++) larger.run(command("MSET", ...names(`${i}:`, 1000)));
  assert.ok(larger.saver.save());
  const server = new Server();
  for (const key of names("k", 3000)) server.run(set(key));
  const grown = server.restart().engine.store;
  const file = larger.disk.openToRead(ACCESS_FILE_NAME);
  const bytes = new Uint8Array(file.sizeBytes());
  file.read(bytes, 0);
  server.disk.create(ACCESS_FILE_NAME).write(bytes, 0);
  const { store } = server.restart().engine;
  assert.equal(checkInvariants(store).entries, 3000);
  for (const { words, number } of store.shards) {
    assert.ok(words[INDEX_UNITS_PEAK] > words[INDEX_UNITS]);
    assert.equal(words[BUCKETS], grown.shards[number].words[BUCKETS]);
  }
});
