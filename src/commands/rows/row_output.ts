// The interface between the readers of rows and the replies of HMATRIX and HROWS.
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { FieldSelection } from "../../store/store.ts";
import type { Finish } from "../context/context.ts";

/** The result of `addRow()` if the reply needs more memory, and if the row needs its shard's lock. */
export const NEEDS_MEMORY = -1;
export const NEEDS_LOCK = -2;

/** One shard group's reply for some of the keys. */
export interface RowPart {
  /** In RESP3. */
  readonly reply: Uint8Array;
  /** The indexes of its keys in the whole call, in ascending order. */
  readonly indexes: readonly number[];
}

/** A reply under construction. Rows are added in the order of their keys. */
export interface RowOutput {
  /** The size of the rows so far, if it depends on the data. Otherwise 0. */
  readonly variableBytes: number;
  /** The expected size of a row after `rowCount` rows. */
  expectedRowBytes(rowCount: number): number;
  /** See `ReservedReply`. */
  build(work: WaitingWork<string | null>): WaitingWork<Finish>;
  /** Waits for the memory to continue after `rowCount` rows. Returns null, or an error. */
  prepare(rowCount: number): WaitingWork<string | null>;
  /** Discards all rows. */
  clear(): void;
  /** Starts a row. The next two methods complete it. */
  beginRow(): void;
  /** Adds an open hash, which may be torn. Returns its status, NEEDS_MEMORY or NEEDS_LOCK. */
  addRow(index: number, fields: FieldSelection, isLocked: boolean): number;
  /** Adds a key that holds no hash. Returns `status`, or NEEDS_MEMORY. */
  addEmptyRow(index: number, status: number): number;
  /** Discards what was added since `beginRow()`. The caller holds no lock of its own. */
  undoRow(): void;
  /** Adds the rows `[from, to)`, which other nodes have read. Returns null, or an error. */
  addParts(parts: readonly RowPart[], from: number, to: number): WaitingWork<string | null>;
}
