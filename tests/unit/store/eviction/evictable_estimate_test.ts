// The estimate of the memory that eviction cannot free, and the warning that follows from it.
import assert from "node:assert/strict";
import { ALLKEYS_LRU, EVICTION_POLICIES } from "../../../../src/config/eviction_policies.ts";
import { RULES_ID } from "../../../../src/store/layout.ts";
import { EvictableEstimate } from "../../../../src/store/store.ts";
import { MemoryWarning } from "../../../../src/telemetry/memory_warning.ts";
import { named, REMEDIES, SmallCache, TTL } from "../../../support/engine/small_cache.ts";

class EstimatedCache extends SmallCache {
  readonly #estimate = new EvictableEstimate(this.path.engine.store.shards);

  constructor() {
    super("--maxmemory", "64mb", "--cache-rule", "kv:* evict=yes");
  }

  /** Returns the estimate's share of the used memory, in tenths. */
  tenths(isDue = true): number {
    const totals = this.path.engine.store.totals();
    const steps = this.#estimate.unevictableBytes(this.settings.evictionPolicy, isDue, totals);
    for (;;) {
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

Deno.test("MemoryWarning names the remedies above four fifths, when full, and again after relief", () => {
  const warning = new MemoryWarning();
  const texts = [80, 81, 98, 75, 85, 100, 104, 85, 60, 82]
    .map((bytes) => warning.check(bytes, 100)).filter((text) => text !== null);
  assert.deepEqual(texts.map((text) => text.match(/\d+/)![0]), ["81", "100", "82"]);
  assert.deepEqual(texts.map((text) => text.includes("once it is full")), [true, false, true]);
  assert.match(texts[0], REMEDIES);
  assert.doesNotMatch(texts[0], /TTL/);
});
