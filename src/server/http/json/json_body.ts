// Converts the output of a JsonWriter to a response body or a string, and quotes values that are
// stored in blocks.
import { encodeLossless } from "../../../bytes/lossless_utf8.ts";
import { COMPARE_BYTES_MAX, LARGE_PIECE_BYTES } from "../../../limits.ts";
import { joinBytes, joinPieces } from "../../../bytes/piecewise_bytes.ts";
import { quotedBytes } from "../../../bytes/json_text.ts";
import type { JsonWriter } from "../../../protocol/json_writer.ts";
import type { ReplyBuffer, Segment, ValueSource } from "../../../protocol/reply_buffer.ts";
import { asciiText, utf8Text } from "../../../runtime/byte_text.ts";
import { type Downloads, type Pieces, sourceBytes } from "../downloads.ts";
import { sleep } from "../../../runtime/sleep.ts";

/**
 * Longer responses are streamed, because the runtime holds a whole buffer until the client has read
 * it.
 */
const HTTP_WHOLE_BYTES_MAX = 1_048_576;

/** The number of bytes of a value that are quoted before other clients get a turn. */
const BYTES_PER_TURN = 1_048_576;
/** Pieces of a multiple of this size need no base64 padding. */
const BASE64_GROUP_BYTES = 3;
const decoder = new TextDecoder();

/** Returns the length of the output, or NaN if a value has yet to be quoted. */
export function jsonLength({ out }: JsonWriter): number {
  let bytes = out.position;
  for (const { endBytes, source } of out.segments) bytes += source?.lengthBytes ? NaN : endBytes;
  return bytes;
}

/** Takes the output, as a stream if it is long. */
export function takeJsonBody(
  writer: JsonWriter,
  downloads: Downloads,
): string | Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array<ArrayBuffer>> {
  const { out } = writer;
  if (out.segments.length === 0) return takeJsonText(writer);
  const heldBytes = out.segmentBytes + out.bytes.length, segments = out.takeSegments();
  if (
    heldBytes > HTTP_WHOLE_BYTES_MAX ||
    segments.some(({ source }) => source !== null && source.lengthBytes > COMPARE_BYTES_MAX)
  ) {
    const release = () => releaseAll(segments);
    return downloads.stream(jsonPieces(segments, out), release, heldBytes);
  }
  return joined(segments, out);
}

/** Takes the output as one string. */
export function takeJsonText(writer: JsonWriter): string {
  const { out } = writer;
  if (out.segments.length > 0) return decoder.decode(joined(out.takeSegments(), out));
  const text = writer.isAscii
    ? asciiText(out.bytes, 0, out.position)
    : utf8Text(out.bytes, 0, out.position);
  out.position = 0;
  return text;
}

/** Returns `bytes[start..end)` as JSON. */
export function quotedText(bytes: Uint8Array, start: number, end: number): string {
  for (let i = start; i < end; i++) {
    const byte = bytes[i];
    if (byte < 32 || byte > 126 || byte === 34 || byte === 92) {
      return quotedBytes(bytes.slice(start, end), false);
    }
  }
  return `"${asciiText(bytes, start, end)}"`;
}

/** Returns `head`, a large value as JSON, and `end`. The result is a stream if it is long. */
export function quotedSource(
  source: ValueSource,
  head: string,
  end: string,
  downloads: Downloads,
): string | ReadableStream<Uint8Array<ArrayBuffer>> {
  if (source.lengthBytes <= COMPARE_BYTES_MAX) {
    return `${head}${quotedBytes(sourceBytes(source), false)}${end}`;
  }
  const pieces = async function* (): Pieces {
    yield encodeLossless(head);
    yield* quotedPieces(source);
    yield encodeLossless(end);
  };
  return downloads.stream(pieces(), () => source.release());
}

function joined(segments: readonly Segment[], out: ReplyBuffer): Uint8Array<ArrayBuffer> {
  const parts: Uint8Array[] = segments.map(({ chunk, endBytes, source }) =>
    chunk === null ? quotedCopy(source) : chunk.bytes.subarray(0, endBytes)
  );
  const bytes = joinBytes(parts);
  for (const { chunk } of segments) if (chunk !== null) out.pool.release(chunk);
  return bytes;
}

/** Returns a source's bytes as JSON, and releases it. */
function quotedCopy(source: ValueSource): Uint8Array {
  const bytes = sourceBytes(source);
  return bytes.length === 0 ? bytes : encodeLossless(quotedBytes(bytes, false));
}

function releaseAll(segments: readonly Segment[]): void {
  for (const { source } of segments) source?.release();
}

async function* jsonPieces(segments: readonly Segment[], out: ReplyBuffer): Pieces {
  for (const { chunk, endBytes, source } of segments) {
    if (chunk !== null) {
      const bytes = chunk.bytes.slice(0, endBytes);
      out.pool.release(chunk);
      if (bytes.length > 0) yield bytes;
    } else if (source.lengthBytes > 0) yield* quotedPieces(source);
  }
}

/** Quotes as JsonWriter does, without holding the whole value in memory. */
async function* quotedPieces(source: ValueSource): Pieces {
  if (!await isUtf8(source)) {
    yield encodeLossless('{"base64":"');
    const pieceBytes = LARGE_PIECE_BYTES - LARGE_PIECE_BYTES % BASE64_GROUP_BYTES;
    for (let at = 0; at < source.lengthBytes; at += pieceBytes) {
      const count = Math.min(pieceBytes, source.lengthBytes - at);
      yield encodeLossless(joinPieces(source, at, count).toBase64());
    }
    yield encodeLossless('"}');
    return;
  }
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  yield encodeLossless('"');
  for (let at = 0; at < source.lengthBytes;) {
    const piece = source.piece(at, LARGE_PIECE_BYTES).slice();
    at += piece.length;
    const text = decoder.decode(piece, { stream: at < source.lengthBytes });
    if (text !== "") yield encodeLossless(JSON.stringify(text).slice(1, -1));
  }
  yield encodeLossless('"');
}

async function isUtf8(source: ValueSource): Promise<boolean> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  for (let at = 0, turnAt = BYTES_PER_TURN; at < source.lengthBytes;) {
    const piece = source.piece(at, LARGE_PIECE_BYTES).slice();
    at += piece.length;
    try {
      decoder.decode(piece, { stream: at < source.lengthBytes });
    } catch {
      return false;
    }
    if (at < turnAt) continue;
    turnAt += BYTES_PER_TURN;
    await sleep(0);
  }
  return true;
}
