// Iteration over the records of one valid frame.
import { FRAME_HEADER_BYTES } from "./frame.ts";
import type { FrameReader } from "./frame_reader.ts";
import { paddedTo8, recordBytes } from "../record.ts";
import { unwrappedBytes } from "../wrapped_lengths.ts";

/** A consumer of records. Its methods return an error message, or null on success. */
export interface RecordTarget {
  /** Set by a target that needs only the WAL. */
  readonly skipsSnapshot?: boolean;
  /**
   * Applies the effects in `bytes[start..end)`. `sequence` is the record's number, or 0 in a
   * snapshot.
   */
  take(
    bytes: Uint8Array,
    view: DataView,
    start: number,
    end: number,
    sequence: number,
  ): string | null;
  /**
   * Called before the buffer is overwritten. The target must finish with all records that it has
   * received.
   */
  endFrame?(): string | null;
  /** Called after the last record. The target must apply the effects that it has put off. */
  applyDeferred?(): string | null;
}

/** The reason why a frame's records could not be applied. */
interface FrameProblem {
  /** The record's file offset and sequence number. */
  readonly offset: number;
  readonly sequence: number;
  readonly what: string;
  /** True if the bytes are corrupt, false if the target rejected a valid record. */
  readonly isCorruption: boolean;
}

/**
 * Passes all records of the current frame to `target`. `sequence` is the number of the first, or 0
 * in a snapshot.
 */
export function applyRecords(
  frames: FrameReader,
  target: RecordTarget,
  sequence: number,
): FrameProblem | null {
  const { bytes, view, payloadStart, payloadEnd, header } = frames;
  let at = payloadStart, records = 0;
  const problem = (what: string, isCorruption: boolean, from = at): FrameProblem => ({
    offset: frames.offset + FRAME_HEADER_BYTES + from - payloadStart,
    sequence: sequence + records,
    what,
    isCorruption,
  });
  while (at < payloadEnd) {
    const length = recordBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
    const end = at + 8 + unwrappedBytes(length, payloadEnd - at - 8);
    if (length < 0 || end > payloadEnd) return problem("invalid record header", true);
    const number = sequence === 0 ? 0 : sequence + records;
    const refused = target.take(bytes, view, at + 8, end, number);
    if (refused !== null) return problem(refused, false);
    records++;
    at = payloadStart + paddedTo8(end - payloadStart);
  }
  if (records !== header.records) {
    const what = `${records} records, but the frame header says ${header.records}`;
    return problem(what, true, payloadStart - FRAME_HEADER_BYTES);
  }
  const refused = target.endFrame?.() ?? null;
  return refused === null ? null : problem(refused, false, payloadStart);
}
