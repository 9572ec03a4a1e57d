// The estimate of the memory that eviction cannot free, and the warning that follows from it.
import assert from "node:assert/strict";
import { ALLKEYS_LRU, EVICTION_POLICIES } from "../../../../src/config/eviction_policies.ts";
import { RULES_ID } from "../../../../src/store/layout.ts";
import { EvictableEstimate } from "../../../../src/store/store.ts";
import { MemoryWarning } from "../../../../src/telemetry/memory_warning.ts";
import { named, REMEDIES, SmallCache, TTL } from "../../../support/engine/small_cache.ts";

class EstimatedCache extends SmallCache {
  /** The steps of the last estimate. */
  stepCount = 0;
  readonly #estimate = new EvictableEstimate(
    this.path.engine.store.shards,
    this.path.engine.services.searches,
  );

  constructor(maxmemory = "64mb") {
    super("--maxmemory", maxmemory, "--cache-rule", "kv:* evict=yes");
  }

  /** Returns the estimate's share of the used memory, in tenths. */
  tenths(isDue = true): number {
    const totals = this.path.engine.store.totals();
    const steps = this.#estimate.unevictableBytes(this.settings.evictionPolicy, isDue, totals);
    for (this.stepCount = 0;; this.stepCount++) {
      const { done, value } = steps.next();
      if (done) return Math.round(value / totals.usedBytes * 10);
    }
  }
}

Deno.test("unevictableBytes() is exact if all keys or none may be evicted", async () => {
  const cache = new EstimatedCache();
  await cache.fill(named("kv"), 100, 10);
  assert.equal(cache.tenths(), 0);
  await cache.ask("FLUSHALL");
  await cache.fill(named("session"), 100, 10, TTL);
  assert.equal(cache.tenths(), 10);
  cache.settings.evictionPolicy = ALLKEYS_LRU;
  assert.equal(cache.tenths(), 0);
});

Deno.test("unevictableBytes() sees one long queue among many cached keys, also on a replica", async () => {
  const cache = new EstimatedCache();
  await cache.fill(named("kv"), 10_000, 280);
  await cache.ask("RPUSH", "jobs", ...Array<string>(4200).fill("j".repeat(3000)));
  assert.equal(cache.tenths(), 8);
  for (const { words } of cache.path.engine.store.shards) words[RULES_ID] = -1;
  await cache.fill(named("counter"), 10_000, 1);
  assert.equal(cache.tenths(), 8);
});

Deno.test("unevictableBytes() follows new sizes and a new policy at once", async () => {
  const cache = new EstimatedCache();
  await cache.fill(named("session"), 4000, 1000, TTL);
  await cache.fill(named("kv"), 5000, 10);
  for (let i = 0; i < 20; i++) cache.tenths();
  await cache.fill(named("kv:long"), 18_000, 1000);
  assert.equal(cache.tenths(false), 2);
  await cache.fill(named("row"), 240, 100_000);
  cache.settings.evictionPolicy = EVICTION_POLICIES.indexOf("volatile-lru");
  assert.equal(cache.tenths(false), 5);
});

for (const [large, tenths] of [["kv", 1], ["session", 9]] as const) {
  Deno.test(`unevictableBytes() sees a few large values under ${large}: among many short ones`, async () => {
    const cache = new EstimatedCache("128mb");
    await cache.fill(named("kv"), 100_000, 20);
    await cache.fill(named("session"), 100_000, 20);
    assert.equal(cache.tenths(), 5);
    for (let n = 0; n < 14; n++) {
      await cache.fill(() => `${large}:image:${n}`, 1, 4_000_000);
      if (n % 4 === 0) cache.tenths();
    }
    assert.equal(cache.tenths(false), tenths);
  });
}

Deno.test("unevictableBytes() reads few keys of equal size, and rests after reading all", async () => {
  const cache = new EstimatedCache("128mb");
  const shardCount = cache.path.engine.store.shards.length;
  await cache.fill(named("kv"), 150_000, 400);
  await cache.fill(named("session"), 1000, 400);
  cache.tenths();
  assert.ok(cache.stepCount < 2 * shardCount, `${cache.stepCount}`);
  await cache.fill(named("kv:image"), 1, 4_000_000);
  const counts = Array.from({ length: 200 }, () => {
    cache.tenths();
    return cache.stepCount;
  });
  const [first, second] = counts;
  assert.ok(first > second + 20 && counts.slice(2).some((count) => count > second + 20));
});

Deno.test("unevictableBytes() counts a search index as evictable as far as its documents are", async () => {
  const cache = new EstimatedCache("16mb");
  const write = async (prefix: string): Promise<void> => {
    for (let n = 0; n < 1000; n++) {
      const words = Array.from({ length: 100 }, (_, i) => `w${(n * 31 + i * 17) % 3000}`);
      await cache.ask("HSET", `${prefix}:${n}`, "text", words.join(" "));
    }
  };
  await cache.ask("SET", "lock", "1");
  assert.equal(await cache.ask("FT.CREATE", "all", "SCHEMA", "text", "TEXT"), "+OK");
  await write("kv");
  assert.equal(cache.tenths(), 0);
  await write("faq");
  assert.equal(cache.tenths(), 5);
  await cache.ask("DELPREFIX", "kv:");
  assert.equal(cache.tenths(), 10);
});

Deno.test("MemoryWarning names the remedies above four fifths, when full, and again after relief", () => {
  const warning = new MemoryWarning();
  const texts = [80, 81, 98, 75, 85, 100, 104, 85, 60, 82]
    .map((bytes) => warning.check(bytes, 100)).filter((text) => text !== null);
  assert.deepEqual(texts.map((text) => text.match(/\d+/)![0]), ["81", "100", "82"]);
  assert.deepEqual(texts.map((text) => text.includes("once it is full")), [true, false, true]);
  assert.match(texts[0], REMEDIES);
  assert.doesNotMatch(texts[0], /TTL/);
});
