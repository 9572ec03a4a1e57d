// The reply of DUMP. The payload of a large value is built in pieces, between which other clients
// can run.
import { LARGE_CHUNK_BYTES } from "../../limits.ts";
import { LongFooter } from "../../rdb/footer.ts";
import { RDB_VERSION, withFooterSpace } from "../../rdb/payload.ts";
import { RdbWriter } from "../../rdb/writer.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "./context.ts";
import { elementOf, piecesOf } from "./long_read.ts";

/** Payloads from this size are sent without being copied into the reply buffer. */
const UNCOPIED_BYTES_MIN = 65_536;

/** A free payload buffer. Collecting one for each DUMP would take as long as filling it. */
let spare: Uint8Array<ArrayBuffer> | null = null;

export function replyPayload(reply: ReplyWriter, payload: Uint8Array): void {
  if (payload.byteLength < UNCOPIED_BYTES_MIN) return reply.bulk(payload, 0, payload.length);
  const piece = (at: number, bytesMax: number) => payload.subarray(at, at + bytesMax);
  reply.bulkSource({ lengthBytes: payload.byteLength, piece, release: () => {} });
}

/** The payload of a large value, which is serialized in pieces. */
export interface LongDump {
  /** An estimate of its size. */
  readonly bytes: number;
  readonly count: number;
  /**
   * Serializes the pieces `[from, end)` of the value that the context looked up last. Returns false
   * if elements have expired, so that the dump must restart.
   */
  write(writer: RdbWriter, from: number, end: number): boolean | void;
}

/** Replies with the payload, as a long read. Each attempt gets a new writer. */
export function replyLongDump(c: CommandContext, { bytes, count: pieces, write }: LongDump): void {
  let writer: RdbWriter | null = null, footer: LongFooter | null = null;
  let buffer: typeof spare = null;
  const read = (from: number, end: number) => {
    if (writer === null && bytes <= LARGE_CHUNK_BYTES) {
      buffer = spare ?? new Uint8Array(LARGE_CHUNK_BYTES);
      spare = null;
    }
    return write(writer ??= new RdbWriter(buffer ?? bytes), from, end);
  };
  const end = (reply: ReplyWriter) => {
    footer ??= new LongFooter(withFooterSpace(writer!), RDB_VERSION);
    if (!footer.step()) return false;
    if (buffer === null) replyPayload(reply, footer.payload);
    else {
      reply.bulk(footer.payload, 0, footer.payload.length);
      spare = buffer;
    }
    return true;
  };
  c.runners.longReads.run(c, { pieces, read, end });
}

/**
 * Returns the dump of a collection of `count` elements, which must exceed LONG_READ_ELEMENTS. `write`
 * serializes the elements `[from, end)`.
 */
export function dumpOfElements(bytes: number, count: number, write: LongDump["write"]): LongDump {
  return {
    bytes,
    count: piecesOf(count),
    write: (writer, from, end) => write(writer, elementOf(from, count), elementOf(end, count)),
  };
}
