// Decides which records of the replication log are committed.
//
// JetStream tests an append's condition before Raft orders it, so presence in the log proves
// nothing. All readers apply these rules to the same records in the same order, and so agree:
//
//   a batch commits if it has the epoch of the last committed record and the next number;
//   a claim commits if its epoch is higher and it names the last committed record.
import {
  type Batch,
  type CommittedRecord,
  decodeBatch,
  isSameEpoch,
  isSameRecord,
  NO_RECORD,
} from "./batch.ts";
import type { LogInfo } from "./replication_log.ts";

/** The results of `classify()`. */
export const COMMITTED = 0;
/** A duplicate, a late record or a losing claim. All readers skip it. */
export const SKIPPED = 1;
/**
 * A batch that follows a record which this reader has not committed. The log may hold a different
 * history.
 */
export const FOREIGN = 2;

/** At this many retained records, every second one of the older half is dropped. */
const RETAINED_MAX = 512;
/** How many retained records a reader rewinds when it distrusts the log's tail. */
const REWIND_RECORDS = 32;

export class LogHistory {
  #last: CommittedRecord;
  readonly #records: CommittedRecord[];

  /** Continues after the last of `records`, which were taken from another `LogHistory`. */
  constructor(records: readonly CommittedRecord[] = [NO_RECORD]) {
    this.#records = [...records];
    this.#last = records.at(-1)!;
  }

  /** The last committed record. */
  get last(): CommittedRecord {
    return this.#last;
  }

  /** A sample of the committed records, denser towards the end, including the last. */
  get records(): readonly CommittedRecord[] {
    return [...this.#records];
  }

  classify(sequence: number, { epoch, number, claim }: Batch): number {
    const last = this.#last;
    const isNext = claim === null
      ? number === last.number + 1 && isSameEpoch(epoch, last.epoch)
      : epoch.number > last.epoch.number && isSameRecord(claim.after, last);
    if (isNext) {
      this.commit({ sequence, epoch, number });
      return COMMITTED;
    }
    if (claim !== null || epoch.number < last.epoch.number) return SKIPPED;
    return isSameEpoch(epoch, last.epoch) && number <= last.number ? SKIPPED : FOREIGN;
  }

  /** Adds a record that is known to be the next committed one. */
  commit(record: CommittedRecord): void {
    this.#last = record;
    const all = this.#records;
    all.push(record);
    if (all.length <= RETAINED_MAX) return;
    const older = all.splice(0, RETAINED_MAX / 2);
    // The last record of each epoch is retained, because `contains()` needs it.
    all.unshift(
      ...older.filter(({ epoch }, i) =>
        i % 2 === 1 || !isSameEpoch(epoch, (older[i + 1] ?? all[0]!).epoch)
      ),
    );
  }

  /**
   * Returns a copy of this history that is cut off at `sequence`, and then shortened by up to
   * REWIND_RECORDS retained records. The shortening stops at `first`, the log's first sequence.
   */
  upTo(sequence: number, first: number): LogHistory {
    const records = this.#records.filter((record) => record.sequence <= sequence);
    const held = records.filter((record) => record.sequence >= first).length;
    records.length -= Math.max(0, Math.min(REWIND_RECORDS, held - 1));
    return new LogHistory(records.length === 0 ? [NO_RECORD] : records);
  }

  /** Whether the batch is committed here, at any sequence. Epoch and number identify a batch. */
  contains({ epoch, number }: CommittedRecord): boolean {
    return this.#records.some((record) =>
      record.number >= number && isSameEpoch(record.epoch, epoch)
    );
  }
}

/**
 * Returns a positive number if `a` is ahead of `b`. Sequences cannot be compared, because a log may
 * lose its tail and grow again.
 */
export function compareProgress(a: CommittedRecord, b: CommittedRecord): number {
  return a.epoch.number - b.epoch.number || a.number - b.number;
}

/** Whether replay can start at the log's first record. The argument must come from `inspect(0)`. */
export function beginsHistory({ first, record }: LogInfo): boolean {
  if (first <= 1) return true;
  const claim = record === null ? null : decodeBatch(record)?.claim;
  return claim?.after.sequence === 0;
}

/** Whether the log holds this committed record at its sequence. */
export function containsRecord(position: CommittedRecord, logInfo: LogInfo): boolean {
  // An empty log can start a new history.
  if (position.sequence === 0) return beginsHistory(logInfo) || logInfo.last < logInfo.first;
  const { record } = logInfo;
  const batch = record === null ? null : decodeBatch(record);
  return batch !== null && batch.number === position.number &&
    isSameEpoch(batch.epoch, position.epoch);
}
