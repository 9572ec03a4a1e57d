// Removes keys by their slots, shard by shard, in short holds of their locks; each removal is logged as any other.
import { slotOf } from "../../bytes/slots.ts";
import type { Clock } from "../../clock.ts";
import { SNAPSHOT_CHAINS_PER_HOLD } from "../../limits.ts";
import type { EffectRecorder } from "../../persistence/effect_recorder.ts";
import { entries, type KeyRange, record, type Shard, type Store } from "../../store/store.ts";

/** What the log has beside a key that is gone. */
const EFFECT_BYTES = 64;
/** Whole words are read past a key's end. */
const SLACK_BYTES = 8;
const TURN_MS = 2;

export interface RemovalOptions {
  readonly store: Store;
  readonly effects: EffectRecorder;
  readonly clock: Clock;
  /** Whether to go on: the node may lead no more. */
  readonly mayGoOn: () => boolean;
}

/** Gives how many were removed. */
export async function removeSlots(
  { store, effects, clock, mayGoOn }: RemovalOptions,
  isGone: (slot: number) => boolean,
): Promise<number> {
  let removed = 0, endsAtMs = 0;
  for (const shard of store.shards) {
    let cursor = 0;
    do {
      if (performance.now() >= endsAtMs) {
        await new Promise((resolve) => setTimeout(resolve, 0));
        endsAtMs = performance.now() + TURN_MS;
      }
      const found: KeyRange[] = [];
      cursor = store.walk(shard, cursor, SNAPSHOT_CHAINS_PER_HOLD, (_, ref) => {
        const start = record.keyStartOf(shard, ref), end = start + record.keyBytesOf(shard, ref);
        if (isGone(slotOf(shard.u8, start, end))) found.push(copyOf(store, shard, ref));
      });
      const bytes = found.reduce((sum, { end }) => sum + end + EFFECT_BYTES, 0);
      while (found.length > 0 && mayGoOn() && !effects.admit(bytes, clock.nowMs())) {
        await effects.whenRoom();
      }
      if (!mayGoOn()) return removed;
      if (found.length > 0) removed += remove(store, effects, shard, found, isGone);
    } while (cursor !== 0);
  }
  return removed;
}

function remove(
  store: Store,
  effects: EffectRecorder,
  shard: Shard,
  keys: readonly KeyRange[],
  isGone: (slot: number) => boolean,
): number {
  let removed = 0;
  store.lockChange(shard);
  for (const key of keys) {
    // It may have come back while room in the log was waited for.
    if (!isGone(slotOf(new Uint8Array(key.view.buffer), 0, key.end))) continue;
    const ref = entries.findKey(shard, key);
    if (ref === 0) continue;
    entries.removeFound(shard, ref);
    effects.remove(shard.number, key);
    removed++;
  }
  effects.publish();
  store.unlockChange(shard);
  effects.settle();
  return removed;
}

function copyOf(store: Store, shard: Shard, ref: number): KeyRange {
  const start = record.keyStartOf(shard, ref), end = record.keyBytesOf(shard, ref);
  const bytes = new Uint8Array(end + SLACK_BYTES);
  bytes.set(shard.u8.subarray(start, start + end));
  return {
    hash: store.hashOfRecord(shard, ref),
    database: record.databaseOf(shard, ref),
    view: new DataView(bytes.buffer),
    start: 0,
    end,
  };
}
