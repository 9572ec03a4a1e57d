// The ReplyWriter for the plain text protocol, which is meant for nc and for people.
import { encodeLossless } from "../bytes/lossless_utf8.ts";
import type { PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { formatDouble } from "../bytes/double_format.ts";
import { INTEGER_BYTES_MAX, writeBigInteger, writeInteger } from "../bytes/number_format.ts";
import { UNKNOWN_COMMAND } from "./error_replies.ts";
import type { ReplyBuffer, ValueSource } from "./reply_buffer.ts";
import { clampLength, copyBytes, copyLineText, copyWords, PIECE_BYTES_MAX } from "./reply_copy.ts";
import type { ReplyWriter } from "./reply_writer.ts";

const SPACE = 32;
const LF = 10;
/** Space for a leading blank, a trailing LF, and 4-byte stores past the end. */
const FRAME_BYTES_MAX = 8;
const GENERIC_CODE = "ERR ";

/** How misses and errors are worded. Each dialect imitates an existing text-protocol server. */
interface TextDialect {
  readonly miss: string;
  readonly error: string;
  /** Whether an error includes its message. */
  readonly includesMessage: boolean;
}

export const TEXT_DIALECTS = {
  "mem-kv": { miss: "(nil)", error: "ERROR", includesMessage: true },
  hld: { miss: "NOTFOUND", error: "ERROR", includesMessage: false },
} as const satisfies Readonly<Record<string, TextDialect>>;

/**
 * Writes one line per reply, with array elements separated by spaces. Nested arrays are flattened,
 * so a single counter of remaining elements suffices.
 */
export class TextWriter implements ReplyWriter {
  /** The number of elements remaining on this line, or 0 outside an array. */
  #pending = 0;
  /** Whether the line already has an element. */
  #started = false;
  #markPending = 0;
  #markStarted = false;

  constructor(
    readonly out: ReplyBuffer,
    readonly dialect: TextDialect = TEXT_DIALECTS["mem-kv"],
  ) {}

  createDetached(): TextWriter {
    return new TextWriter(this.out.createDetached(), this.dialect);
  }

  attach({ out }: ReplyWriter): void {
    // Remove the LF, because the line may continue.
    out.position--;
    this.#begin(0);
    this.out.takeOver(out);
    this.#end();
  }

  mark(): void {
    this.out.mark();
    this.#markPending = this.#pending;
    this.#markStarted = this.#started;
  }

  rewind(): void {
    this.out.rewind();
    this.#pending = this.#markPending;
    this.#started = this.#markStarted;
  }

  ok(): void {
    this.#text("OK");
  }

  status(text: string): void {
    this.#text(text);
  }

  error(text: string): void {
    this.out.errors.push(text);
    const { error, includesMessage } = this.dialect;
    if (!includesMessage) this.#text(error);
    else if (text.startsWith(UNKNOWN_COMMAND)) this.#text(`${error}: Unknown command`);
    else {
      const why = text.startsWith(GENERIC_CODE) ? text.slice(GENERIC_CODE.length) : text;
      this.#begin(0);
      copyLineText(this.out, `${error}: `, 0);
      copyLineText(this.out, why, 1);
      this.#end();
    }
  }

  integer(value: number): void {
    const out = this.out;
    this.#begin(INTEGER_BYTES_MAX);
    out.position = writeInteger(out.bytes, out.position, value);
    this.#end();
  }

  bigInteger(value: bigint): void {
    const out = this.out;
    this.#begin(INTEGER_BYTES_MAX);
    out.position = writeBigInteger(out.bytes, out.position, value);
    this.#end();
  }

  bulk(bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    this.#begin(length > PIECE_BYTES_MAX ? 0 : length);
    copyBytes(this.out, bytes, start, end);
    this.#end();
  }

  bulkText(text: string): void {
    const bytes = encodeLossless(text);
    this.bulk(bytes, 0, bytes.length);
  }

  bulkWords(
    words: Int32Array,
    bytes: Uint8Array,
    start: number,
    lengthBytes: number,
    memory?: DataView,
  ): void {
    const length = clampLength(words, start, lengthBytes);
    this.#begin(length > PIECE_BYTES_MAX ? 0 : length);
    copyWords(this.out, words, bytes, start, length, memory);
    this.#end();
  }

  bulkPieces(from: PiecewiseBytes, start: number, end: number): void {
    this.#begin(0);
    this.out.writePieces(from, start, end);
    this.#end();
  }

  bulkSource(source: ValueSource): void {
    this.#begin(0);
    if (source.lengthBytes === 0) source.release();
    else this.out.pushSource(source);
    this.#end();
  }

  nil(): void {
    this.#text(this.dialect.miss);
  }

  nilArray(): void {
    this.nil();
  }

  array(count: number): void {
    if (count > 0) {
      // A nested array replaces one element of its parent.
      this.#pending = this.#pending === 0 ? count : this.#pending + count - 1;
    } else if (this.#pending > 1) this.#pending--;
    else this.#endLine();
  }

  push(count: number): void {
    this.array(count);
  }

  continueArray(count: number): void {
    this.#pending = count;
    this.#started = count > 0;
  }

  map(count: number): void {
    this.array(count * 2);
  }

  set(count: number): void {
    this.array(count);
  }

  pairs(count: number): void {
    this.array(count * 2);
  }

  pair(): void {}

  double(value: number): void {
    this.#text(formatDouble(value));
  }

  decimal(digits: string): void {
    this.#text(digits);
  }

  boolean(value: boolean): void {
    this.integer(value ? 1 : 0);
  }

  bigNumber(digits: string): void {
    this.#text(digits);
  }

  verbatim(text: string): void {
    this.bulkText(text);
  }

  useVersion(_version: number): void {}

  #text(text: string): void {
    this.#begin(0);
    copyLineText(this.out, text, 1);
    this.#end();
  }

  /** Ensures space for an element, and writes the separator before it. */
  #begin(lengthBytes: number): void {
    const out = this.out;
    out.ensure(lengthBytes + FRAME_BYTES_MAX);
    if (this.#started) out.bytes[out.position++] = SPACE;
  }

  #end(): void {
    if (this.#pending > 1) {
      this.#pending--;
      this.#started = true;
    } else this.#endLine();
  }

  #endLine(): void {
    const out = this.out;
    this.#pending = 0;
    this.#started = false;
    out.ensure(1);
    out.bytes[out.position++] = LF;
  }
}
