// The interface between TABLE.GET and the formats of its reply.
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { Finish } from "../context/context.ts";
import type { ReplyOwner } from "../context/reserved_reply.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { Selection } from "./selection.ts";

/** What an output is made for. */
export interface OutputOrder {
  readonly owner: ReplyOwner;
  readonly selection: Selection;
  readonly rowCount: number;
  readonly versionNumber: number;
  /** The memory of the command's copy of its arguments. */
  readonly argumentBytes: number;
}

/** A reply under construction. Rows are added in the order of their IDs. */
export interface TableOutput {
  /** See `ReservedReply` for these two. */
  build(work: WaitingWork<string | null>): WaitingWork<Finish>;
  expect(bytes: number): WaitingWork<string | null>;
  /** Waits for the memory to add these rows, which it reads before that. Returns null, or an error. */
  makeRoom(rows: GatheredRows): WaitingWork<string | null>;
  add(rows: GatheredRows): void;
}

/** A reservation exceeds the size that the rows so far suggest by this factor. */
const ESTIMATE_FACTOR = 1.05;
/** The first rows may be the only long ones, so they justify at most this multiple of their size. */
const GROWTH_FACTOR_MAX = 2;

/**
 * Returns the memory to reserve for a reply that needs `neededBytes` for its first `doneCount` rows.
 * `fixedRowBytes` is what a row takes without its values of varying length. An estimate never exceeds
 * `bytesMax`.
 */
export function expectedBytes(
  neededBytes: number,
  doneCount: number,
  rowCount: number,
  fixedRowBytes: number,
  bytesMax: number,
): number {
  if (doneCount === rowCount) return neededBytes;
  const estimate = ESTIMATE_FACTOR * Math.min(
    neededBytes / doneCount * rowCount,
    GROWTH_FACTOR_MAX * neededBytes + (rowCount - doneCount) * fixedRowBytes,
  );
  return Math.max(neededBytes, Math.min(Math.ceil(estimate), bytesMax));
}
