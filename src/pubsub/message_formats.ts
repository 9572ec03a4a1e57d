// The encoding of Pub/Sub messages for subscribers, in each protocol.
import { latin1, latin1Bytes } from "../bytes/latin1.ts";
import { quotedBytes } from "../bytes/json_text.ts";
import { writeDigits } from "../bytes/number_format.ts";
import { copyShort } from "../bytes/short_copy.ts";
import { SHARED_MESSAGE_BYTES_MIN } from "../limits.ts";

/** The formats in which a client can receive messages. */
export const RESP2 = 0;
export const RESP3 = 1;
/** A line of text. */
export const TEXT = 2;
/** A line of JSON. */
export const JSON_LINE = 3;
export type Format = typeof RESP2 | typeof RESP3 | typeof TEXT | typeof JSON_LINE;
export const FORMAT_COUNT = 4;

const encoder = new TextEncoder();
const SPACE = 32;
const LF = 10;
/** CRLF as a little-endian 16-bit word. */
const CR_LF = 0x0a0d;
const DOLLAR = 36;
/** Up to this length a word loop is faster than a native copy. */
const WORDS_BYTES_MAX = 768;
/** A word-wise copy may overrun by up to 3 bytes. */
const COPY_OVERRUN_BYTES = 3;
/** The most bytes around a bulk string: `$`, the ten digits of an int32, and two line breaks. */
const FRAMING_BYTES_MAX = 15;
const POOL_BYTES = 16_384;

/**
 * Consecutive messages of one channel, as ranges of `bytes`. The data of message `i` is
 * `[starts[i], ends[i])`, for `i` below `count`.
 */
export interface MessageRun {
  bytes: Uint8Array;
  /** A view of `bytes`. */
  view: DataView;
  channelStart: number;
  channelEnd: number;
  count: number;
  readonly starts: number[];
  readonly ends: number[];
}

/**
 * Encodes the part of a message that precedes its channel. `word` is "message", "smessage" or
 * "pmessage", and `pattern` is null except for "pmessage".
 */
export function encodeHeader(format: Format, word: string, pattern: Uint8Array | null): Uint8Array {
  const parts = pattern === null ? [word] : [word, latin1(pattern)];
  const text = format === TEXT
    ? `${parts.join(" ")} `
    : `${format === RESP3 ? ">" : "*"}${parts.length + 2}\r\n` +
      parts.map((part) => `$${part.length}\r\n${part}\r\n`).join("");
  return latin1Bytes(text).slice();
}

/** A buffer that messages are appended to. Its bytes are never overwritten. */
class Output {
  length = 0;
  readonly #buffer: ArrayBuffer;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;

  constructor(readonly capacity: number) {
    this.#buffer = new ArrayBuffer(capacity + COPY_OVERRUN_BYTES);
    this.#bytes = new Uint8Array(this.#buffer);
    this.#view = new DataView(this.#buffer);
  }

  /** Appends the messages, and returns a view of them. */
  append(isText: boolean, header: Uint8Array, run: MessageRun): Uint8Array<ArrayBuffer> {
    const first = this.length, view = this.#view;
    this.#bytes.set(header, first);
    let at = this.#write(first + header.length, run, run.channelStart, run.channelEnd, isText);
    if (isText) this.#bytes[at++] = SPACE;
    const prefixEnd = at;
    for (let i = 0; i < run.count; i++) {
      if (i > 0) {
        copyShort(view, first, prefixEnd, view, at);
        at += prefixEnd - first;
      }
      at = this.#write(at, run, run.starts[i], run.ends[i], isText);
      if (isText) this.#bytes[at++] = LF;
    }
    this.length = at;
    return new Uint8Array(this.#buffer, first, at - first);
  }

  /** Writes a range of the run as text or as a bulk string. Returns the position after it. */
  #write(at: number, run: MessageRun, start: number, end: number, isText: boolean): number {
    const bytes = this.#bytes, view = this.#view, length = end - start;
    if (!isText) {
      bytes[at] = DOLLAR;
      at = writeDigits(bytes, at + 1, length);
      view.setInt16(at, CR_LF, true);
      at += 2;
    }
    if (length <= WORDS_BYTES_MAX && end + COPY_OVERRUN_BYTES <= run.bytes.length) {
      copyShort(run.view, start, end, view, at);
    } else bytes.set(run.bytes.subarray(start, end), at);
    if (isText) return at + length;
    view.setInt16(at + length, CR_LF, true);
    return at + length + 2;
  }
}

/**
 * The common buffer of short runs, because allocating one takes longer than encoding them. A
 * connection copies such runs if it must queue them, so a slow client does not keep many pools alive.
 */
let pool = new Output(0);

/** Encodes a run of messages as text or in RESP. `header` comes from `encodeHeader()`. */
export function encodeMessages(
  isText: boolean,
  header: Uint8Array,
  run: MessageRun,
): Uint8Array<ArrayBuffer> {
  const { channelStart, channelEnd, count, starts, ends } = run;
  let bytesMax = count * (header.length + channelEnd - channelStart + 2 * FRAMING_BYTES_MAX);
  for (let i = 0; i < count; i++) bytesMax += ends[i] - starts[i];
  if (bytesMax >= SHARED_MESSAGE_BYTES_MIN) return new Output(bytesMax).append(isText, header, run);
  if (pool.length + bytesMax > pool.capacity) pool = new Output(POOL_BYTES);
  return pool.append(isText, header, run);
}

/** Encodes a run of messages as lines of JSON. */
export function encodeJsonMessages(
  pattern: Uint8Array | null,
  { bytes, channelStart, channelEnd, count, starts, ends }: MessageRun,
): Uint8Array<ArrayBuffer> {
  const quote = (start: number, end: number) => quotedBytes(bytes.subarray(start, end), false);
  const of = pattern === null ? "" : `"pattern":${quotedBytes(pattern, false)},`;
  const prefix = `{"message":{"channel":${quote(channelStart, channelEnd)},${of}"data":`;
  const lines = starts.slice(0, count).map((start, i) => `${prefix}${quote(start, ends[i])}}}\n`);
  return encoder.encode(lines.join(""));
}
