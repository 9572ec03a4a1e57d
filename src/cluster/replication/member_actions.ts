// The actions that the replication state machine requests from the log and from the store.
import type { Batch, CommittedRecord } from "./batch.ts";

/** Requests to the log. Each result returns through the named method of GroupMember. */
export interface LogActions {
  /**
   * Fetches the log's range and the record at `sequence` (0 for the first), and calls `checked()`.
   */
  check(sequence: number): void;
  /** Restarts reading at `from`. Calls `read()` for each record, and finally `interrupted()`. */
  follow(from: number): void;
  stopReading(): void;
  /** Appends a record and calls `answered()`. At most one append is in flight. */
  append(expected: number, bytes: Uint8Array): void;
}

/** Requests to the node's store. */
export interface StateActions {
  /** Applies the next batch of another node. */
  apply(sequence: number, batch: Batch): void;
  /** The batch that this node sent last is committed. */
  accept(sequence: number): void;
  /**
   * The node accepts writes from now on. An uncommitted batch that is not in flight is sent again
   * with a header from `next`. If the log was renewed, everything in the saved snapshot is
   * committed.
   */
  becomePrimary(isRenewed: boolean): void;
  /** The node stops accepting writes. Returns whether the store holds uncommitted changes. */
  stepDown(): boolean;
  /** Another node is primary, and the store holds nothing uncommitted. */
  follow(): void;
  /**
   * Reloads the store and calls `loaded()`. After a renewal the state starts from the renewal's
   * snapshot, or from a later snapshot.
   */
  load(renewal: Renewal | null): void;
  /** Saves a snapshot that every node can load, and calls `saved()`. */
  save(): void;
}

/**
 * A restart of the log after it has lost records. The state at `record` is stored in `snapshot`.
 */
export interface Renewal {
  readonly snapshot: string;
  readonly record: CommittedRecord;
}
