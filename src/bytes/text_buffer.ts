// A reusable buffer for reports that consist of many labels and numbers, such as INFO.
//
// Concatenating strings takes several times as long, because the result must be flattened and then
// encoded.
import { grown } from "./grown_array.ts";
import { decodeLossless, encodeLossless } from "./lossless_utf8.ts";
import { INTEGER_BYTES_MAX, writeInteger } from "./number_format.ts";
import { copyShort } from "./short_copy.ts";

/** The largest capacity that `clear()` keeps. */
const KEPT_BYTES_MAX = 131_072;
/** The space after the text that `copyShort()` may access. */
const SLACK_BYTES = 4;
const CRLF = 0x0d0a;
const SPACE = 32;
const ZERO = 48;
const TILDE = 126;

/** A constant text that `createLabel()` has encoded. */
export interface Label {
  readonly start: number;
  readonly end: number;
}

export class TextBuffer {
  /** The text is `bytes[0..length)`, in UTF-8. Appending may replace the array. */
  bytes: Uint8Array<ArrayBuffer> = new Uint8Array(0);
  length = 0;
  #view: DataView = new DataView(this.bytes.buffer);
  #capacity = 0;

  /** A view of `bytes`. It is readable up to 3 bytes past the text. */
  get view(): DataView {
    return this.#view;
  }

  clear(): this {
    this.length = 0;
    if (this.#capacity > KEPT_BYTES_MAX) this.#resize(0);
    return this;
  }

  label({ start, end }: Label): this {
    this.#ensure(end - start);
    copyShort(labels.#view, start, end, this.#view, this.length);
    this.length += end - start;
    return this;
  }

  /** Appends a number as `String()` formats it. */
  number(value: number): this {
    if ((value | 0) !== value && !Number.isSafeInteger(value)) return this.text(`${value}`);
    this.#ensure(INTEGER_BYTES_MAX);
    if (value >= 0 && value < 10) this.bytes[this.length++] = ZERO + value;
    else this.length = writeInteger(this.bytes, this.length, value);
    return this;
  }

  /**
   * Appends a string. If it has anything but visible ASCII characters, it passes through `escape`
   * first.
   */
  text(text: string, escape?: (text: string) => string): this {
    const count = text.length;
    this.#ensure(count);
    const { bytes, length } = this;
    for (let i = 0; i < count; i++) {
      const code = text.charCodeAt(i);
      if (code <= SPACE || code > TILDE) {
        if (escape !== undefined) return this.text(escape(text));
        if (code > TILDE) return this.append(encodeLossless(text));
      }
      bytes[length + i] = code;
    }
    this.length = length + count;
    return this;
  }

  crlf(): this {
    this.#ensure(2);
    this.#view.setUint16(this.length, CRLF);
    this.length += 2;
    return this;
  }

  append(bytes: Uint8Array): this {
    this.#ensure(bytes.length);
    this.bytes.set(bytes, this.length);
    this.length += bytes.length;
    return this;
  }

  toString(): string {
    return decodeLossless(this.bytes.subarray(0, this.length));
  }

  #ensure(count: number): void {
    const needed = this.length + count + SLACK_BYTES;
    if (needed > this.#capacity) this.#resize(Math.max(needed, this.#capacity * 2));
  }

  #resize(capacity: number): void {
    this.bytes = grown(this.bytes.subarray(0, this.length), capacity);
    this.#view = new DataView(this.bytes.buffer);
    this.#capacity = capacity;
  }
}

const labels = new TextBuffer();

/** Encodes a constant for `TextBuffer.label()`. Labels are stored back to back, and never freed. */
export function createLabel(text: string): Label {
  const start = labels.length;
  return { start, end: labels.text(text).length };
}
