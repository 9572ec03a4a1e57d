// The encoding of Pub/Sub messages for subscribers, in each protocol.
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
export type Form = typeof RESP2 | typeof RESP3 | typeof TEXT | typeof JSON_LINE;
export const FORM_COUNT = 4;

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
const SLACK_BYTES = 3;
const LENGTH_BYTES_MAX = INTEGER_BYTES_MAX + 3;

/** Consecutive messages of one channel. The data of message `i` is `bytes[starts[i]..ends[i])`. */
export interface Run {
  readonly bytes: Uint8Array;
  /** A view of `bytes`. */
  readonly view: DataView;
  readonly starts: readonly number[];
  readonly ends: readonly number[];
}

/** A cache, per format, of the encoded prefix of the most recent channel's messages. */
export class MessageHeads {
  readonly #heads:
    ({ word: string; pattern: unknown; channel: unknown; bytes: Uint8Array } | null)[] = Array(
      FORM_COUNT,
    ).fill(null);

  /** `pattern` and `channel` are compared by identity, so their contents must never change. */
  of(form: Form, word: string, pattern: Uint8Array | null, channel: Uint8Array): Uint8Array {
    const kept = this.#heads[form];
    if (kept?.channel === channel && kept.pattern === pattern && kept.word === word) {
      return kept.bytes;
    }
    const bytes = form === TEXT
      ? textHead(word, pattern, channel)
      : respHead(form === RESP3 ? ">" : "*", word, pattern, channel);
    this.#heads[form] = { word, pattern, channel, bytes };
    return bytes;
  }
}

/**
 * Encodes a run of messages. `word` is "message", "smessage" or "pmessage", and `pattern` is null
 * except for "pmessage".
 */
export function formed(
  form: Form,
  heads: MessageHeads,
  word: string,
  pattern: Uint8Array | null,
  channel: Uint8Array,
  run: Run,
): Uint8Array<ArrayBuffer> {
  if (form === JSON_LINE) return jsonLines(pattern, channel, run);
  const { bytes, view, starts, ends } = run, isText = form === TEXT;
  const head = heads.of(form, word, pattern, channel);
  let bytesMax = SLACK_BYTES;
  for (let i = 0; i < starts.length; i++) {
    bytesMax += head.length + LENGTH_BYTES_MAX + ends[i] - starts[i] + 2;
  }
  const all = new Uint8Array(bytesMax), to = new DataView(all.buffer);
  let at = 0, beforeAt = 0, beforeBytes = 0, lengthBefore = -1;
  for (let i = 0; i < starts.length; i++) {
    const start = starts[i], end = ends[i], length = end - start;
    if (length === lengthBefore && beforeBytes <= WORDS_BYTES_MAX) {
      // The length is unchanged, so the previous message's prefix can be copied.
      copyShort(to, beforeAt, beforeAt + beforeBytes, to, at);
      at += beforeBytes;
    } else {
      beforeAt = at;
      all.set(head, at);
      at += head.length;
      if (!isText) {
        all[at] = DOLLAR;
        at = writeInteger(all, at + 1, length);
        to.setInt16(at, CR_LF, true);
        at += 2;
      }
      beforeBytes = at - beforeAt;
      lengthBefore = length;
    }
    if (length <= WORDS_BYTES_MAX && end + SLACK_BYTES <= view.byteLength) {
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

function respHead(
  type: ">" | "*",
  word: string,
  pattern: Uint8Array | null,
  channel: Uint8Array,
): Uint8Array {
  const first = `${type}${pattern === null ? 3 : 4}\r\n$${word.length}\r\n${word}\r\n`;
  const named = (name: Uint8Array) => [encoder.encode(`$${name.length}\r\n`), name, CRLF];
  return joinBytes([
    encoder.encode(first),
    ...pattern === null ? [] : named(pattern),
    ...named(channel),
  ]);
}

function textHead(word: string, pattern: Uint8Array | null, channel: Uint8Array): Uint8Array {
  const first = encoder.encode(`${word} `);
  return joinBytes([first, ...pattern === null ? [] : [pattern, SPACE], channel, SPACE]);
}

function jsonLines(
  pattern: Uint8Array | null,
  channel: Uint8Array,
  { bytes, starts, ends }: Run,
): Uint8Array<ArrayBuffer> {
  const of = pattern === null ? "" : `"pattern":${quotedBytes(pattern, false)},`;
  const head = `{"message":{"channel":${quotedBytes(channel, false)},${of}"data":`;
  const lines = starts.map((start, i) =>
    `${head}${quotedBytes(bytes.subarray(start, ends[i]), false)}}}\n`
  );
  return encoder.encode(lines.join(""));
}
