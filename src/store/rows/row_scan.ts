// A scan of a shard's small hashes in short steps, which can replace their records.
import { nextCursor } from "../buckets/bucket_index.ts";
import { type KeyVisitor, visitCursor } from "../buckets/key_visits.ts";
import { replaceRecord } from "../entries.ts";
import { TYPE_HASH } from "../layout.ts";
import { slotUnits } from "../memory/arena.ts";
import { hasParts, typeOf } from "../record.ts";
import type { Shard } from "../shard.ts";

/** A step takes up to about a millisecond. */
const KEYS_PER_STEP = 64;

/** Yields the shard whose write lock the caller must hold for the next step. */
export type Steps = Generator<Shard, void>;

export class RowScan {
  /** The size of the replaced slots, less that of the new ones. */
  freedBytes = 0;

  /** `replace` returns an unlinked record with the same hash, or 0 to keep the old one. */
  *steps(shard: Shard, replace: (ref: number, keyHash: number) => number): Steps {
    const visit: KeyVisitor = (ref, keyHash, slot) => {
      if (typeOf(shard, ref) !== TYPE_HASH || hasParts(shard, ref)) return;
      const created = replace(ref, keyHash);
      if (created === 0) return;
      this.freedBytes += (slotUnits(shard, ref) - slotUnits(shard, created)) * 8;
      replaceRecord(shard, slot, ref, created);
    };
    let cursor = 0;
    let visited = KEYS_PER_STEP;
    do {
      if (visited >= KEYS_PER_STEP) {
        yield shard;
        visited = 0;
      }
      visited += 1 + visitCursor(shard, cursor, visit);
      cursor = nextCursor(shard, cursor);
    } while (cursor !== 0);
  }
}
