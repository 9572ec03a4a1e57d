// Bulk deletion of keys outside a command. Each step reserves WAL space, locks one shard briefly,
// deletes and logs a batch of keys, and raises their events. It yields between steps.
import type { Clock } from "../clock.ts";
import { entries, type KeyRange, record, type Shard, type Store } from "../store/store.ts";
import type { EffectLog } from "../wal/effects.ts";
import { runPaced } from "../runtime/pacing.ts";

/** The number of index chains scanned per lock acquisition: a few hundred keys. */
const CHAINS_PER_STEP = 64;
/** The size of a deletion in the WAL, without its key. */
const EFFECT_BYTES = 64;

export interface BulkDeleteOptions {
  readonly store: Store;
  readonly effects: EffectLog | null;
  readonly clock: Clock;
  /** The time between yields. */
  readonly sliceMs: number;
  /** Yields to the thread's event loop. */
  yieldToEventLoop(): Promise<void>;
  /** The deletion stops when this returns false. */
  mayContinue(): boolean;
}

/**
 * Returns whether to delete a record. It is called during the scan, and again under the write lock,
 * because the record may have changed.
 */
export type RecordFilter = (shard: Shard, ref: number) => boolean;

/**
 * A deletion for `BulkDelete.run()`. It yields null between steps, or a promise when it must wait
 * for WAL space. It returns false if it stopped early.
 */
export type Deletion = Generator<Promise<unknown> | null, boolean>;

export class BulkDelete {
  /** The number of keys deleted so far, not counting expired keys. */
  count = 0;
  readonly #options: BulkDeleteOptions;

  constructor(options: BulkDeleteOptions) {
    this.#options = options;
  }

  /**
   * Runs a deletion in time slices. It yields to the event loop before the first slice. Resolves to
   * false if the deletion stopped early.
   */
  async run(work: Deletion): Promise<boolean> {
    const pause = () => this.#options.yieldToEventLoop();
    await pause();
    return await runPaced(work, { sliceMs: this.#options.sliceMs, pause }) === true;
  }

  /** Deletes every selected key of a database. */
  deleteAll(isSelected: RecordFilter, database: number): Promise<boolean> {
    return this.run(this.#scanAndDelete(isSelected, database));
  }

  *#scanAndDelete(isSelected: RecordFilter, database: number): Deletion {
    const { store } = this.#options, keys: KeyRange[] = [];
    const visit = (shard: Shard, ref: number) => {
      const isInDatabase = record.databaseOf(shard, ref) === database;
      if (isInDatabase && isSelected(shard, ref)) keys.push(store.copyKey(shard, ref));
    };
    for (const shard of store.scanInSteps(CHAINS_PER_STEP, visit, database)) {
      if (!(yield* this.deleteKeys(shard, keys.splice(0), isSelected))) return false;
    }
    return true;
  }

  /** Deletes the given keys if the filter still selects them. Most should be in `shard`. */
  *deleteKeys(shard: Shard, keys: readonly KeyRange[], isSelected: RecordFilter): Deletion {
    const { store, effects, clock, mayContinue } = this.#options;
    yield null;
    if (keys.length === 0) return mayContinue();
    const bytes = keys.reduce((sum, { start, end }) => sum + end - start + EFFECT_BYTES, 0);
    while (effects !== null && mayContinue() && !effects.admit(bytes, clock.nowMs())) {
      yield effects.waitForSpace();
    }
    if (!mayContinue()) return false;
    const nowMs = clock.nowMs();
    const moved: KeyRange[] = [];
    store.enterWrite(shard);
    for (const key of keys) {
      if (store.shardOf(key.hash) !== shard) {
        moved.push(key);
        continue;
      }
      const ref = store.findForWrite(shard, key, nowMs);
      if (ref === 0 || !isSelected(shard, ref)) continue;
      entries.removeFound(shard, ref);
      effects?.remove(shard.number, key);
      if (store.isObserved(shard)) store.notifyChange(shard, "del", key);
      this.count++;
    }
    effects?.publish();
    store.leaveWrite(shard);
    settleChanges(store, effects);
    return moved.length === 0 ||
      (yield* this.deleteKeys(store.shardOf(moved[0].hash), moved, isSelected));
  }
}

/** Wakes the WAL thread and runs deferred listeners after changes made outside a batch. */
export function settleChanges(store: Store, effects: EffectLog | null): void {
  effects?.settle();
  if (store.listeners.hasPendingEvents) store.listeners.unlocked();
}

/** Returns a view of a record's key, which is valid only while the shard is locked. */
export function keyOf(shard: Shard, ref: number): Uint8Array {
  const start = record.keyStartOf(shard, ref);
  return shard.u8.subarray(start, start + record.keyBytesOf(shard, ref));
}
