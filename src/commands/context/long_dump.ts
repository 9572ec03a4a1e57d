// What DUMP replies with, and how the payload of a long value is made in pieces; knows no type of value.
import { LongFooter } from "../../rdb/footer.ts";
import { RDB_VERSION, withFooterSpace } from "../../rdb/payload.ts";
import { RdbWriter } from "../../rdb/writer.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "./context.ts";
import { elementOf, piecesOf } from "./long_read.ts";

/** Longer payloads are sent from where they were made. */
const SOURCE_BYTES_MIN = 65_536;

export function replyPayload(reply: ReplyWriter, payload: Uint8Array): void {
  if (payload.length < SOURCE_BYTES_MIN) return reply.bulk(payload, 0, payload.length);
  const piece = (at: number, bytesMax: number) => payload.subarray(at, at + bytesMax);
  reply.bulkSource({ lengthBytes: payload.length, piece, release: () => {} });
}

/**
 * Replies with what `write` has written of all pieces, as `LongRead` has them, in about `bytes`. Each try has a writer of its
 * own.
 */
export function dumpLong(
  c: CommandContext,
  bytes: number,
  pieces: number,
  write: (writer: RdbWriter, from: number, end: number) => boolean | void,
): void {
  let writer: RdbWriter | null = null, footer: LongFooter | null = null;
  const read = (from: number, end: number) => write(writer ??= new RdbWriter(bytes), from, end);
  const end = (reply: ReplyWriter) => {
    footer ??= new LongFooter(withFooterSpace(writer!), RDB_VERSION);
    if (!footer.step()) return false;
    replyPayload(reply, footer.payload);
    return true;
  };
  c.runners.longReads.run(c, { pieces, read, end });
}

/** The same for more than LONG_READ_ELEMENTS elements, from number `from` to before `end`. */
export function dumpElements(
  c: CommandContext,
  bytes: number,
  count: number,
  write: (writer: RdbWriter, from: number, end: number) => void,
): void {
  dumpLong(c, bytes, piecesOf(count), (writer, from, end) => {
    write(writer, elementOf(from, count), elementOf(end, count));
  });
}
