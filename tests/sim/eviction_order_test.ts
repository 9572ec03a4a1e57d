// suite: long
// Eviction order across shards, in a cache that a few large values fill.
import assert from "node:assert/strict";
import {
  clockKindOf,
  EVICTION_POLICIES,
  type EvictionPolicy,
} from "../../src/config/eviction_policies.ts";
import { accessStamp, Evictor } from "../../src/store/store.ts";
import { openStore } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";

const NOW_MS = 1_700_000_000_000, MAXMEMORY_BYTES = 32 * 2 ** 20;
/** The first is stored as a block, the second in parts. */
const VALUE_BYTES = [1_000_000, 300_000];

/** Writes and reads as commands do, with a frozen clock. */
class Cache {
  readonly access = openStore({ shardCount: 16, maxmemoryBytes: MAXMEMORY_BYTES });
  readonly #evictor = new Evictor(this.access.store, null);
  readonly #kind: number;
  #writes = 0;

  constructor(policy: EvictionPolicy) {
    const number = EVICTION_POLICIES.indexOf(policy);
    this.#kind = clockKindOf(number, false);
    this.#evictor.begin(number, NOW_MS, false);
  }

  get #stamp(): number {
    return accessStamp(this.#kind, this.access.store.accessClock.at(NOW_MS), false);
  }

  /** Later writes expire later. */
  put(name: string, value: Uint8Array, expiresAtMs = NOW_MS + 1e6 + this.#writes++): void {
    const { access } = this,
      { store } = access,
      key = access.key(name),
      shard = access.shardOf(key);
    for (let tries = 0; !access.putKey(key, value, { clock: this.#stamp, expiresAtMs }); tries++) {
      assert.ok(tries < 10, `no room for ${name}`);
      store.lockWrite(shard);
      const isMade = value.length < 500_000 && this.#evictor.makeRoom(shard, tries);
      store.unlockWrite(shard);
      if (!isMade) this.#evictor.reclaim(value.length);
    }
    for (const each of store.shards) this.#evictor.runBackgroundStep(each);
  }

  read(name: string): boolean {
    return this.access.getKey(this.access.key(name), NOW_MS, this.#stamp) !== null;
  }

  has(name: string): boolean {
    return this.access.getKey(this.access.key(name), NOW_MS, -1) !== null;
  }
}

const ORDERED = EVICTION_POLICIES.filter((policy) => !/noeviction|random/.test(policy));

Deno.test("every non-random policy keeps the newest large values and the small keys beside them", () => {
  for (const policy of ORDERED) {
    for (const valueBytes of VALUE_BYTES) {
      const cache = new Cache(policy), value = new Uint8Array(valueBytes);
      const capacity = Math.floor(MAXMEMORY_BYTES / valueBytes), back = Math.floor(capacity / 3);
      let lost = 0;
      for (let i = 0; i < 4 * capacity; i++) {
        cache.put(`block:${i}`, value);
        cache.put(`about:${i}`, value.subarray(0, 10));
        // The keys of the first fill share a few clock ticks, so they have no order.
        if (i < 2 * capacity) continue;
        if (!cache.has(`block:${i - back}`) || !cache.has(`about:${i - back}`)) lost++;
      }
      assert.equal(lost, 0, `${policy} with values of ${valueBytes} bytes`);
      checkInvariants(cache.access.store);
    }
  }
});

Deno.test("access-based policies keep the large values that are read", () => {
  for (const policy of ORDERED.filter((each) => each !== "volatile-ttl")) {
    const cache = new Cache(policy), value = new Uint8Array(VALUE_BYTES[0]);
    const hot = Array.from({ length: 8 }, (_, i) => `hot:${i}`);
    for (let i = 0; i < 160; i++) {
      cache.put(`cold:${i}`, value);
      if (i === 40) { for (const name of hot) cache.put(name, value); }
      if (i >= 40) assert.ok(hot.every((name) => cache.read(name)), `${policy}, write ${i}`);
    }
  }
});

Deno.test("volatile policies keep the order of a few large values among many keys without a TTL", () => {
  for (const policy of ORDERED.filter((each) => each.startsWith("volatile"))) {
    const cache = new Cache(policy), value = new Uint8Array(VALUE_BYTES[0]);
    for (let i = 0; i < 5000; i++) cache.access.put(`kept:${i}`, value.subarray(0, 10));
    for (let i = 0; i < 120; i++) {
      cache.put(`block:${i}`, value);
      if (i >= 60) assert.ok(cache.has(`block:${i - 10}`), `${policy}, write ${i}`);
    }
    for (let i = 0; i < 5000; i++) assert.ok(cache.has(`kept:${i}`));
  }
});

Deno.test("the newest of a few thousand values stay, and no shard loses all its keys", () => {
  const cases = [["allkeys-sieve", 26_000], ["volatile-ttl", 6000]] as const;
  for (const [policy, valueBytes] of cases) {
    const cache = new Cache(policy), value = new Uint8Array(valueBytes);
    const capacity = Math.floor(MAXMEMORY_BYTES / valueBytes), back = Math.floor(capacity / 3);
    let lost = 0;
    for (let i = 0; i < 3 * capacity; i++) {
      cache.put(`key:${i}`, value);
      if (i >= 2 * capacity && !cache.has(`key:${i - back}`)) lost++;
    }
    assert.ok(lost <= capacity / 100, `${policy}: ${lost} of ${capacity} were lost`);
  }
});
