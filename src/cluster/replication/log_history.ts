// The reader that judges: which records of a group's log count. It knows neither time nor the nodes that wrote them.
//
// JetStream looks at an append's condition before Raft orders it, so what is in the log proves nothing by itself. Every
// reader applies this rule to the same records in the same order, and so all come to the same state:
//
//   a batch counts if it has the epoch of the record that counted last, and the next number;
//   a claim counts if its epoch is higher, and it names the record that counted last.
import { type Batch, type CountedRecord, isSameEpoch, isSameRecord, NO_RECORD } from "./batch.ts";

/** What a record is to its reader. */
export const COUNTS = 0;
/** A repeated or late record, or a claim that lost: no reader counts it. */
export const SKIPPED = 1;
/**
 * Written by a primary whose claim this reader has not counted, or behind a batch that it has not seen: the log may hold
 * another history than the one that this reader has followed.
 */
export const FOREIGN = 2;

/** Records that are remembered. Once there are so many, every second one of the older half is forgotten. */
const REMEMBERED_MAX = 512;
/** How many of them a reader goes back that no longer trusts its end. */
const RETREAT_RECORDS = 32;

export class History {
  #last: CountedRecord;
  readonly #records: CountedRecord[];

  /** Begins behind the last of these records, which are those that another history remembers. */
  constructor(records: readonly CountedRecord[] = [NO_RECORD]) {
    this.#records = [...records];
    this.#last = records.at(-1)!;
  }

  /** The record that counted last. */
  get last(): CountedRecord {
    return this.#last;
  }

  /** A copy of some that counted, in their order, and of the last: close together towards the end. */
  get records(): readonly CountedRecord[] {
    return [...this.#records];
  }

  judge(sequence: number, { epoch, number, claim }: Batch): number {
    const last = this.#last;
    const isNext = claim === null
      ? number === last.number + 1 && isSameEpoch(epoch, last.epoch)
      : epoch.number > last.epoch.number && isSameRecord(claim.after, last);
    if (isNext) {
      this.count({ sequence, epoch, number });
      return COUNTS;
    }
    if (claim !== null || epoch.number < last.epoch.number) return SKIPPED;
    return isSameEpoch(epoch, last.epoch) && number <= last.number ? SKIPPED : FOREIGN;
  }

  /** The writer's own record, which is known to be the next that counts. */
  count(record: CountedRecord): void {
    this.#last = record;
    const all = this.#records;
    all.push(record);
    if (all.length <= REMEMBERED_MAX) return;
    const older = all.splice(0, REMEMBERED_MAX / 2);
    // The last one of each epoch stays: it tells which batches the epoch had.
    all.unshift(
      ...older.filter(({ epoch }, i) =>
        i % 2 === 1 || !isSameEpoch(epoch, (older[i + 1] ?? all[0]!).epoch)
      ),
    );
  }

  /** This history as it was well before a sequence, but not before the first one that the log still has. */
  upTo(sequence: number, first: number): History {
    const records = this.#records.filter((record) => record.sequence <= sequence);
    const held = records.filter((record) => record.sequence >= first).length;
    records.length -= Math.max(0, Math.min(RETREAT_RECORDS, held - 1));
    return new History(records.length === 0 ? [NO_RECORD] : records);
  }

  /** Whether this history has the batch, wherever it is in the log: nobody writes two by one number. */
  knows({ epoch, number }: CountedRecord): boolean {
    return this.#records.some((record) =>
      record.number >= number && isSameEpoch(record.epoch, epoch)
    );
  }
}

/** Above 0 if `a` is further than `b`. Sequences do not tell, where a log has lost its end and grown again. */
export function progress(a: CountedRecord, b: CountedRecord): number {
  return a.epoch.number - b.epoch.number || a.number - b.number;
}
