// The log of a group, as everything else in the cluster sees it: records in one order, each appended under a condition.
//
// It imports nothing: the simulated log of the tests has the same shape as the real one.

/** A record and its place; sequences begin with 1. */
export interface LogRecord {
  readonly sequence: number;
  readonly bytes: Uint8Array;
}

/** The sequences of the first and the last record; of an empty log `last` is `first - 1`, or both are 0. */
export interface LogEnds {
  readonly first: number;
  readonly last: number;
}

/** The condition did not hold when the log looked at it. */
export const REFUSED = -1;
/** No answer came in time: the record may have been appended, and may still be. */
export const UNKNOWN = -2;

/** Records in their order, as long as the log can be reached. */
export interface LogReading {
  /**
   * The next record, once there is one. Null: the reading was interrupted. What the log holds may have changed then, also
   * before the place that was reached.
   */
  next(): Promise<LogRecord | null>;
  stop(): void;
}

/** What a log tells of itself. */
export interface LogLook extends LogEnds {
  /** The bytes of the record that was asked for; null: the log has none there. */
  readonly record: Uint8Array | null;
}

export interface GroupLog {
  /**
   * Appends a record if `expected` is the sequence of the last one. Gives the record's own sequence, or why there is none.
   * A log may look at the condition too early: who appends believes only `expected + 1`.
   */
  append(expected: number, bytes: Uint8Array): Promise<number>;
  /**
   * The log's ends, and then the record at a sequence, 0 for the first one: if it is what the caller expects, all that was
   * behind it belongs to the same log. Null: no answer.
   */
  look(sequence: number): Promise<LogLook | null>;
  /** Reads from a sequence on, or from the first record behind it. */
  read(from: number): LogReading;
}
