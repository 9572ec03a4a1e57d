// A small store at its memory limit, with an evictor and a log of its removals.
import assert from "node:assert/strict";
import { type CacheRules, parseCacheRules } from "../../../../src/config/cache_rules.ts";
import {
  clockKindOf,
  EVICTION_POLICIES,
  type EvictionPolicy,
} from "../../../../src/config/eviction_policies.ts";
import {
  accessStamp,
  Evictor,
  type Shard,
  type Store,
  type VictimSink,
} from "../../../../src/store/store.ts";
import { openStore, type StoreAccess } from "../../../support/store/store_access.ts";

export const NOW_MS = 1_700_000_000_000;
export const LATER_MS: number = NOW_MS + 1e9;

class RemovalLog implements VictimSink {
  /** The removals that fit before the next wait. */
  space = Infinity;
  waitCount = 0;
  readonly published: number[] = [];
  readonly #pending: number[] = [];

  admits(): boolean {
    return this.space > 0;
  }

  removing(_shard: Shard, _ref: number, hash: number): void {
    this.space--;
    this.#pending.push(hash);
  }

  publish(): void {
    this.published.push(...this.#pending.splice(0));
  }

  awaitRoom(): void {
    this.waitCount++;
    this.space = Infinity;
  }
}

export class FullStore {
  readonly access: StoreAccess;
  readonly store: Store;
  readonly evictor: Evictor;
  readonly log: RemovalLog = new RemovalLog();
  readonly #kind: number;
  readonly #isAdmitting: boolean;
  #nowMs: number = NOW_MS;

  /** `setting` is a policy, optionally followed by " tinylfu". */
  constructor(setting: string, options: Parameters<typeof openStore>[0] = {}) {
    const policy = EVICTION_POLICIES.indexOf(setting.split(" ")[0] as EvictionPolicy);
    this.#isAdmitting = setting.endsWith(" tinylfu");
    this.#kind = clockKindOf(policy, this.#isAdmitting);
    this.access = openStore({ shardCount: 2, ...options });
    this.store = this.access.store;
    this.evictor = new Evictor(this.store, this.log);
    this.evictor.begin(policy, NOW_MS, this.#isAdmitting);
    this.evictor.expiryBoundMs = NOW_MS;
    this.runBackground();
  }

  /** Stores keys that are newer than all others, and sets the limit to the memory in use. */
  fill(
    prefix: string,
    count: number,
    valueBytes: number,
    expiresAtMs: number = LATER_MS,
    database = 0,
  ): string[] {
    const { account } = this.store;
    const keys = Array.from({ length: count }, (_, i) => `${prefix}:${i}`);
    const value = new Uint8Array(valueBytes);
    const options = { expiresAtMs, database, clock: this.#nextStamp() };
    account.limitBytes = 16 * 2 ** 20;
    for (const key of keys) assert.ok(this.access.put(key, value, options));
    account.limitBytes = account.usedBytes;
    return keys;
  }

  read(keys: readonly string[]): void {
    const stamp = this.#nextStamp();
    for (const key of keys) this.access.getKey(this.access.key(key), NOW_MS, stamp);
  }

  /** Makes the keys of a later `fill()` gather in the second shard, as RENAME does. */
  place(prefix: string, count: number): void {
    const { store, access } = this;
    store.changeAtomically(() => {
      for (let i = 0; i < count; i++) {
        store.shards[1].placements.place(access.key(`${prefix}:${i}`).hash, 1);
      }
    });
  }

  protect(prefix: string): void {
    this.evictor.useRules(parseCacheRules(`${prefix}:* evict=no`) as CacheRules);
  }

  hashesOf(keys: readonly string[]): number[] {
    return keys.map((key) => this.access.key(key).hash).sort();
  }

  missing(keys: readonly string[]): string[] {
    return keys.filter((name) => {
      const key = this.access.key(name);
      const shard = this.store.lockKeyRead(key.hash);
      const exists = this.store.exists(shard, key, 0);
      this.store.unlockRead(shard);
      return !exists;
    });
  }

  /** Asserts that a replay of the log would lack the same keys as the store. */
  assertLogged(keys: readonly string[]): void {
    assert.deepEqual(this.log.published.toSorted(), this.hashesOf(this.missing(keys)));
  }

  get freeBytes(): number {
    return this.store.account.limitBytes - this.store.account.usedBytes;
  }

  /** Runs `change` under the first shard's lock. */
  inFirstShard<Result>(change: (shard: Shard) => Result): Result {
    const [shard] = this.store.shards;
    this.store.lockWrite(shard);
    const result = change(shard);
    this.log.publish();
    this.store.unlockWrite(shard);
    return result;
  }

  /** Frees memory as a write does after it has failed `tries` times in the first shard. */
  makeRoom(tries: number, bytes = 0): boolean {
    return this.inFirstShard((shard) => this.evictor.makeRoom(shard, tries, bytes));
  }

  /** Evicts up to `count` keys from the first shard, and returns their number. */
  evict(count: number): number {
    return this.inFirstShard((shard) => this.evictor.evict(shard, count));
  }

  /** Frees memory in a transaction on the first shard. */
  reclaimInTransaction(bytes: number): void {
    this.store.hold(this.store.shards[0]);
    this.evictor.beginTransaction();
    this.evictor.reclaim(bytes);
    this.log.publish();
    this.evictor.endTransaction();
    this.store.release(this.store.shards[0]);
  }

  /** Lowers the limit, and lets background eviction catch up. */
  shrink(bytes: number): void {
    this.store.account.limitBytes -= bytes;
    this.runBackground();
  }

  runBackground(): void {
    for (let step = 0; step < 40; step++) {
      for (const shard of this.store.shards) this.evictor.runBackgroundStep(shard);
    }
  }

  #nextStamp(): number {
    // Some clocks use the lowest bit of the tick as a flag.
    this.store.accessClock.at(this.#nowMs + 1000);
    this.#nowMs += 2000;
    return accessStamp(this.#kind, this.store.accessClock.at(this.#nowMs), this.#isAdmitting);
  }
}
