// The encoding of Pub/Sub messages for subscribers, in each protocol.
import { latin1Bytes } from "../bytes/latin1.ts";
import { quotedBytes } from "../bytes/json_text.ts";
import { INTEGER_BYTES_MAX, writeInteger } from "../bytes/number_format.ts";
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import { copyShort } from "../bytes/short_copy.ts";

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
const SPACE = encoder.encode(" ");
const CRLF = encoder.encode("\r\n");
const LF = 10;
/** CRLF as a little-endian 16-bit word. */
const CR_LF = 0x0a0d;
const DOLLAR = 36;
/** Up to this length a word loop is faster than a native copy. */
const WORDS_BYTES_MAX = 768;
/** A word-wise copy may overrun by up to 3 bytes. */
const COPY_OVERRUN_BYTES = 3;
const LENGTH_BYTES_MAX = INTEGER_BYTES_MAX + 3;

/** Consecutive messages of one channel. The data of message `i` is `bytes[starts[i]..ends[i])`. */
export interface MessageRun {
  readonly bytes: Uint8Array;
  /** A view of `bytes`. */
  readonly view: DataView;
  readonly starts: readonly number[];
  readonly ends: readonly number[];
}

/** A cache, per format, of the encoded prefix of the most recent channel's messages. */
export class MessagePrefixes {
  readonly #prefixes:
    ({ word: string; pattern: unknown; channel: unknown; bytes: Uint8Array } | null)[] = Array(
      FORMAT_COUNT,
    ).fill(null);

  /** `pattern` and `channel` are compared by identity, so their contents must never change. */
  of(format: Format, word: string, pattern: Uint8Array | null, channel: Uint8Array): Uint8Array {
    const cached = this.#prefixes[format];
    if (cached?.channel === channel && cached.pattern === pattern && cached.word === word) {
      return cached.bytes;
    }
    const bytes = format === TEXT
      ? textPrefix(word, pattern, channel)
      : respPrefix(format === RESP3 ? ">" : "*", word, pattern, channel);
    this.#prefixes[format] = { word, pattern, channel, bytes };
    return bytes;
  }
}

/**
 * Encodes a run of messages. `word` is "message", "smessage" or "pmessage", and `pattern` is null
 * except for "pmessage".
 */
export function encodeMessages(
  format: Format,
  prefixes: MessagePrefixes,
  word: string,
  pattern: Uint8Array | null,
  channel: Uint8Array,
  run: MessageRun,
): Uint8Array<ArrayBuffer> {
  if (format === JSON_LINE) return jsonLines(pattern, channel, run);
  const { bytes, view, starts, ends } = run, isText = format === TEXT;
  const prefix = prefixes.of(format, word, pattern, channel);
  let bytesMax = COPY_OVERRUN_BYTES;
  for (let i = 0; i < starts.length; i++) {
    bytesMax += prefix.length + LENGTH_BYTES_MAX + ends[i] - starts[i] + 2;
  }
  const all = new Uint8Array(bytesMax), to = new DataView(all.buffer);
  let at = 0, prefixAt = 0, prefixBytes = 0, previousLength = -1;
  for (let i = 0; i < starts.length; i++) {
    const start = starts[i], end = ends[i], length = end - start;
    if (length === previousLength && prefixBytes <= WORDS_BYTES_MAX) {
      // The length is unchanged, so the previous message's prefix can be copied.
      copyShort(to, prefixAt, prefixAt + prefixBytes, to, at);
      at += prefixBytes;
    } else {
      prefixAt = at;
      all.set(prefix, at);
      at += prefix.length;
      if (!isText) {
        all[at] = DOLLAR;
        at = writeInteger(all, at + 1, length);
        to.setInt16(at, CR_LF, true);
        at += 2;
      }
      prefixBytes = at - prefixAt;
      previousLength = length;
    }
    if (length <= WORDS_BYTES_MAX && end + COPY_OVERRUN_BYTES <= view.byteLength) {
      copyShort(view, start, end, to, at);
    } else all.set(bytes.subarray(start, end), at);
    at += length;
    if (isText) all[at++] = LF;
    else {
      to.setInt16(at, CR_LF, true);
      at += 2;
    }
  }
  return all.subarray(0, at);
}

function respPrefix(
  type: ">" | "*",
  word: string,
  pattern: Uint8Array | null,
  channel: Uint8Array,
): Uint8Array {
  const first = `${type}${pattern === null ? 3 : 4}\r\n$${word.length}\r\n${word}\r\n`;
  const named = (name: Uint8Array) => [latin1Bytes(`$${name.length}\r\n`), name, CRLF];
  return joinBytes([
    latin1Bytes(first),
    ...pattern === null ? [] : named(pattern),
    ...named(channel),
  ]);
}

function textPrefix(word: string, pattern: Uint8Array | null, channel: Uint8Array): Uint8Array {
  const first = latin1Bytes(`${word} `);
  return joinBytes([first, ...pattern === null ? [] : [pattern, SPACE], channel, SPACE]);
}

function jsonLines(
  pattern: Uint8Array | null,
  channel: Uint8Array,
  { bytes, starts, ends }: MessageRun,
): Uint8Array<ArrayBuffer> {
  const of = pattern === null ? "" : `"pattern":${quotedBytes(pattern, false)},`;
  const prefix = `{"message":{"channel":${quotedBytes(channel, false)},${of}"data":`;
  const lines = starts.map((start, i) =>
    `${prefix}${quotedBytes(bytes.subarray(start, ends[i]), false)}}}\n`
  );
  return encoder.encode(lines.join(""));
}
