// Visits and deletes the keys of slots, in slices that never block on a shard's lock.
import { SLOTS } from "../../bytes/slots.ts";
import type { Clock } from "../../clock.ts";
import { settleChanges } from "../../keyspace/bulk_delete.ts";
import { DATABASE_COUNT } from "../../limits.ts";
import type { WaitingWork, Work } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import {
  entries,
  type KeyRange,
  type LockQueue,
  type Shard,
  slotOfRecord,
  type Store,
} from "../../store/store.ts";
import type { EffectLog } from "../../wal/effects.ts";
import { EFFECT_OVERHEAD_BYTES } from "../../wal/record.ts";

/** The index chains that one step scans: about a hundred keys. */
const CHAINS_PER_STEP = 16;

export interface SlotSelection {
  readonly store: Store;
  readonly locks: LockQueue;
  isSelected(slot: number): boolean;
  /** The work stops when this returns false. */
  mayContinue(): boolean;
}

export interface SlotDeletion extends SlotSelection {
  readonly effects: EffectLog;
  readonly clock: Clock;
  /** Resolves when the next slice may run. */
  pause(): Promise<void>;
}

/** Calls `visit` for each key of the slots, under its shard's read lock. */
export async function visitSlotKeys(
  selection: SlotSelection,
  visit: (shard: Shard, ref: number, slot: number) => void,
): Promise<void> {
  const { store, locks, isSelected, mayContinue } = selection;
  function* scan(shard: Shard): Work {
    for (let cursor = 0; mayContinue(); yield null) {
      cursor = store.scanShard(shard, cursor, CHAINS_PER_STEP, (_, ref) => {
        const slot = slotOfRecord(shard, ref);
        if (isSelected(slot)) visit(shard, ref, slot);
      });
      if (cursor === 0) return;
    }
  }
  if (hasKeys(selection)) await locks.runSteps(store.shards, "read", scan, () => sleep(0));
}

/** Deletes and logs the keys of the slots, expired ones too. Returns their number. */
export async function deleteSlotKeys(deletion: SlotDeletion): Promise<number> {
  const { store, locks, effects, clock, isSelected, mayContinue } = deletion;
  let count = 0;
  /** Returns false if the WAL has no space. */
  function remove(shard: Shard, key: KeyRange): boolean {
    if (!effects.admit(EFFECT_OVERHEAD_BYTES + key.end - key.start, clock.nowMs())) return false;
    entries.removeFound(shard, entries.findKey(shard, key));
    effects.remove(shard.number, key);
    effects.publish();
    if (store.isObserved(shard)) store.notifyChange(shard, "del", key);
    count++;
    return true;
  }
  function* scan(shard: Shard): WaitingWork {
    for (let cursor = 0; mayContinue(); yield null) {
      const keys: KeyRange[] = [];
      const next = store.scanShard(shard, cursor, CHAINS_PER_STEP, (_, ref) => {
        if (isSelected(slotOfRecord(shard, ref))) keys.push(store.copyKey(shard, ref));
      });
      if (!keys.every((key) => remove(shard, key))) yield effects.waitForSpace();
      else if (next === 0) return;
      else cursor = next;
    }
  }
  const pause = (): Promise<void> => {
    settleChanges(store, effects);
    return deletion.pause();
  };
  await deletion.pause();
  if (hasKeys(deletion)) await locks.runSteps(store.shards, "write", scan, pause);
  settleChanges(store, effects);
  return count;
}

function hasKeys({ store, isSelected }: SlotSelection): boolean {
  const mask = new Uint8Array(SLOTS).map((_, slot) => Number(isSelected(slot)));
  for (let database = 0; database < DATABASE_COUNT; database++) {
    if (store.entryCounts(database, mask).entries > 0) return true;
  }
  return false;
}
