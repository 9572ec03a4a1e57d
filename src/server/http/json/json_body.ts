// Converts the output of a JsonWriter to a response body or a string, and quotes values that are
// stored in blocks.
import { encodeLossless } from "../../../bytes/lossless_utf8.ts";
import { COMPARE_BYTES_MAX, LARGE_PIECE_BYTES } from "../../../limits.ts";
import { recycle, recycledBytes } from "../../../bytes/recycled_bytes.ts";
import { joinPieces } from "../../../bytes/piecewise_bytes.ts";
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
const BASE64_GROUP_CHARACTERS = 4;
const BASE64_START = '{"base64":"';
const BASE64_END = '"}';
/** Pieces of this size become strings that are short enough for the young generation. */
const BASE64_PIECE_BYTES = 16_384 * BASE64_GROUP_BYTES;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

type SourceHolder = (source: ValueSource) => void;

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
  return joined(segments, out, (length) => new Uint8Array(length), releaseSource);
}

/** Takes the output as one string. `hold` takes over the sources that have reserved its memory. */
export function takeJsonText(writer: JsonWriter, hold: SourceHolder = releaseSource): string {
  const { out } = writer;
  if (out.segments.length > 0) {
    const bytes = joined(out.takeSegments(), out, recycledBytes, hold);
    const text = decoder.decode(bytes);
    recycle(bytes.buffer);
    return text;
  }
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

/** Copies the segments into one array, and frees each as soon as it is copied. */
function joined(
  segments: readonly Segment[],
  { pool }: ReplyBuffer,
  allocate: (length: number) => Uint8Array<ArrayBuffer>,
  hold: SourceHolder,
): Uint8Array<ArrayBuffer> {
  const parts = segments.map(({ chunk, endBytes, source }) =>
    chunk === null ? partOf(source) : chunk.bytes.subarray(0, endBytes)
  );
  const isBinary = (i: number): boolean => segments[i].source?.freeBinary !== undefined;
  const bytes = allocate(
    parts.reduce((sum, { length }, i) => sum + (isBinary(i) ? base64Length(length) : length), 0),
  );
  let at = 0;
  for (const [i, { chunk, source }] of segments.entries()) {
    if (isBinary(i)) {
      at = writeBase64(parts[i], bytes, at);
      source!.freeBinary!();
    } else {
      bytes.set(parts[i], at);
      at += parts[i].length;
    }
    if (chunk !== null) pool.release(chunk);
    else if (source.isOwned) hold(source);
    else source.release();
  }
  return bytes;
}

/** Returns a source's bytes as JSON, or as they are if they are binary. */
function partOf(source: ValueSource): Uint8Array {
  if (source.freeBinary !== undefined) return source.piece(0, source.lengthBytes);
  const bytes = joinPieces(source, 0, source.lengthBytes);
  return bytes.length === 0 ? bytes : encodeLossless(quotedBytes(bytes, false));
}

function base64Length(lengthBytes: number): number {
  const groupCount = Math.ceil(lengthBytes / BASE64_GROUP_BYTES);
  return BASE64_START.length + groupCount * BASE64_GROUP_CHARACTERS + BASE64_END.length;
}

/** Writes `bytes` as a base64 object at `start`. Returns the end offset. */
function writeBase64(bytes: Uint8Array, into: Uint8Array, start: number): number {
  let at = start;
  const write = (text: string): void => {
    at += encoder.encodeInto(text, into.subarray(at)).written;
  };
  write(BASE64_START);
  for (let from = 0; from < bytes.length; from += BASE64_PIECE_BYTES) {
    write(bytes.subarray(from, from + BASE64_PIECE_BYTES).toBase64());
  }
  write(BASE64_END);
  return at;
}

function releaseAll(segments: readonly Segment[]): void {
  for (const { source } of segments) source?.release();
}

function releaseSource(source: ValueSource): void {
  source.release();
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
  const isBinary = source.freeBinary !== undefined;
  if (isBinary || !await isUtf8(source)) {
    yield encodeLossless(BASE64_START);
    const pieceBytes = LARGE_PIECE_BYTES - LARGE_PIECE_BYTES % BASE64_GROUP_BYTES;
    for (let at = 0; at < source.lengthBytes; at += pieceBytes) {
      const count = Math.min(pieceBytes, source.lengthBytes - at);
      const bytes = isBinary ? source.piece(at, count) : joinPieces(source, at, count);
      yield encodeLossless(bytes.toBase64());
    }
    yield encodeLossless(BASE64_END);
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
