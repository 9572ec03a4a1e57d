// The interface of a shard group's replication log: ordered records with conditional appends.
//
// It imports nothing, so that tests can simulate it.

/** Sequences start at 1. */
export interface LogRecord {
  readonly sequence: number;
  readonly bytes: Uint8Array;
}

/** The first and last sequence. In an empty log `last` is `first - 1`, or both are 0. */
export interface LogRange {
  readonly first: number;
  readonly last: number;
}

/** The expected sequence did not match. */
export const REFUSED = -1;
/** The append timed out. The record may have been appended, or may still be. */
export const UNKNOWN = -2;
/** The log has no space for the record. */
export const FULL = -3;

/** Reads records in order while the log is reachable. */
export interface LogReader {
  /**
   * Waits for the next record. Null means an interruption, after which even records that were
   * already read may have changed.
   */
  next(): Promise<LogRecord | null>;
  stop(): void;
}

export interface LogInfo extends LogRange {
  /** The requested record; null if the log has none at that sequence. */
  readonly record: Uint8Array | null;
  /** The first record, if the requested one is before it. */
  readonly firstRecord?: Uint8Array | null;
  /** All records after the requested one, if they are few. A reader delivers them too. */
  readonly tail?: readonly Uint8Array[];
  /** Set if the records from this sequence to `last` are missing. */
  readonly missingFrom?: number;
}

export interface ReplicationLog {
  /**
   * Appends a record if `expected` is the last sequence. Returns its sequence, REFUSED, UNKNOWN
   * or FULL. The log may test the condition too early, so only `expected + 1` proves success.
   */
  append(expected: number, bytes: Uint8Array): Promise<number>;
  /**
   * Reads the log's range, then the record at `sequence` (0 for the first). If that is the expected
   * record, the whole range belongs to the same history. Returns null on a timeout.
   */
  inspect(sequence: number): Promise<LogInfo | null>;
  /** Reads from the first record at or after `from`. */
  read(from: number): LogReader;
}
