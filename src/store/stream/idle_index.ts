// An index of a group's pending entries in the order in which XREADGROUP CLAIM takes them.
//
// Only a group that is read with CLAIM gets an index. The index's rows have no content and are
// never logged. Their keys are:
//
//   space   2^32 − 1 − the group's number
//   ms      the delivery time plus one, and FLAG_OWNED unless the entry was released;
//           0 in the row that marks the index as present
//   seq     the entry's ID, as 48 bits of milliseconds and 16 of sequence
//
// If an ID does not fit or memory runs out, the index is dropped, and CLAIM scans instead.
import { StreamId } from "../../bytes/stream_id.ts";
import { NO_CONSUMER, type Pending } from "./group_state.ts";
import { RowKey } from "./row_key.ts";
import type { RowTree } from "./row_tree.ts";

const WORD_RANGE = 2 ** 32;
/** A flag in the high word of the delivery time, set unless the entry was released. */
const FLAG_OWNED = 2 ** 24;
const FIRST_ID = new StreamId();
const LAST_ID = new StreamId().setMax();
const from = new RowKey();
const to = new RowKey();

const spaceOf = (group: number) => WORD_RANGE - 1 - group;

function fitsIndex({ id }: Pending): boolean {
  return id.msHigh < 2 ** 16 && id.seqHigh === 0 && id.seqLow < 2 ** 16;
}

function keyOf(group: number, { id, consumer, deliveredAtMs }: Pending): RowKey {
  const ms = Math.max(0, Math.floor(deliveredAtMs)) + 1;
  return from.at(spaceOf(group), FIRST_ID).set(
    Math.floor(ms / WORD_RANGE) + (consumer === NO_CONSUMER ? 0 : FLAG_OWNED),
    ms >>> 0,
    (id.msHigh << 16 | id.msLow >>> 16) >>> 0,
    (id.msLow << 16 | id.seqLow) >>> 0,
  );
}

export class IdleIndex {
  constructor(readonly rows: RowTree) {}

  exists(group: number): boolean {
    return this.rows.find(from.at(spaceOf(group), FIRST_ID));
  }

  create(group: number, all: readonly Pending[]): void {
    if (!all.every(fitsIndex) || !this.rows.put(from.at(spaceOf(group), FIRST_ID), 0)) return;
    if (!all.every((pending) => this.rows.put(keyOf(group, pending), 0))) this.drop(group);
  }

  /**
   * Replaces an entry's row, if the group has an index. `before` is null for a new entry, and
   * `after` for a removed one.
   */
  update(group: number, before: Pending | null, after: Pending | null): void {
    if (!this.exists(group)) return;
    if (before !== null) this.rows.removeOne(keyOf(group, before));
    if (after === null || fitsIndex(after) && this.rows.put(keyOf(group, after), 0)) return;
    this.drop(group);
  }

  drop(group: number): void {
    this.rows.removeMany(from.at(spaceOf(group), FIRST_ID), to.at(spaceOf(group), LAST_ID));
  }

  /**
   * Visits the IDs of the released entries, and then of those delivered up to `untilMs`, until
   * `visit` returns false. It may move the cursor. Returns false if the group has no index.
   */
  forEach(group: number, untilMs: number, visit: (id: StreamId) => boolean): boolean {
    const { rows } = this, { key } = rows, next = to.at(spaceOf(group), FIRST_ID);
    if (!this.exists(group)) return false;
    let exists = rows.next();
    for (; exists && key.space === next.space; exists = next.increment() && rows.seek(next)) {
      if (
        key.msHigh >= FLAG_OWNED && (key.msHigh - FLAG_OWNED) * WORD_RANGE + key.msLow - 1 > untilMs
      ) break;
      const { seqHigh, seqLow } = next.copy(key);
      const msLow = seqHigh << 16 | seqLow >>> 16;
      if (!visit(new StreamId().set(seqHigh >>> 16, msLow, 0, seqLow & 0xffff))) break;
    }
    return true;
  }
}
