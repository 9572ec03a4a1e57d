// Splits the read of a large value into pieces, between which other clients can run.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext, LongRead } from "./context.ts";

/** Reading this many elements takes well under a millisecond. */
const ELEMENTS_PER_PIECE = 128;

/**
 * Reads `count` elements as a long read. `count` must exceed LONG_READ_ELEMENTS. `read` is called
 * with successive ranges of elements `[from, to)`.
 */
export function readElements(c: CommandContext, count: number, read: LongRead["read"]): void {
  c.runners.longReads.run(c, {
    pieces: piecesOf(count),
    read: (from, end) => read(elementOf(from, count), elementOf(end, count)),
  });
}

/** Returns the number of pieces for `count` elements. */
export function piecesOf(count: number): number {
  return Math.ceil(count / ELEMENTS_PER_PIECE);
}

/** Returns the index of a piece's first element, at most `count`. */
export function elementOf(piece: number, count: number): number {
  return Math.min(count, piece * ELEMENTS_PER_PIECE);
}

/** Runs a long read to its end without yielding. */
export function readWhole(read: LongRead, reply: ReplyWriter): void {
  read.read(0, read.pieces);
  while (read.end?.(reply) === false);
}
