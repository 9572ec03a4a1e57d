// Reads that take long, for the handlers that have them: what they read of a value is in pieces.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext, LongRead } from "./context.ts";

/** So many elements are read in well below a millisecond. */
const ELEMENTS_PER_PIECE = 128;

/**
 * Reads more than LONG_READ_ELEMENTS elements of a value: `read` is called for those from number `from` to before `end`, as
 * `LongRead` has it.
 */
export function readElements(c: CommandContext, count: number, read: LongRead["read"]): void {
  c.runners.longReads.run(c, {
    pieces: piecesOf(count),
    read: (from, end) => read(elementOf(from, count), elementOf(end, count)),
  });
}

/** In how many pieces so many elements are read. */
export function piecesOf(count: number): number {
  return Math.ceil(count / ELEMENTS_PER_PIECE);
}

/** The number of the element, of `count`, with which a piece begins. */
export function elementOf(piece: number, count: number): number {
  return Math.min(count, piece * ELEMENTS_PER_PIECE);
}

/** All of it at once. */
export function readWhole(read: LongRead, reply: ReplyWriter): void {
  read.read(0, read.pieces);
  while (read.end?.(reply) === false);
}
