// The ReplyWriter that collects replies as JavaScript values, for callers that inspect them.
import { encodeLossless } from "../bytes/lossless_utf8.ts";
import { joinPieces, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { formatDouble } from "../bytes/double_format.ts";
import type { ReplyBuffer, ValueSource } from "./reply_buffer.ts";
import { clampLength } from "./reply_copy.ts";
import type { ReplyWriter } from "./reply_writer.ts";

/** An error reply. The text starts with the error code. */
export class ErrorValue {
  constructor(readonly text: string) {}
}

/** The header of an array or map. `elements` values follow it. */
export class ArrayHeader {
  constructor(readonly elements: number) {}
}

/** A value to be sent in place. Its consumer must release it. */
export class SourceValue {
  constructor(readonly source: ValueSource) {}
}

/** A string is a status reply, and a Uint8Array is a copy of a bulk string. */
export type ReplyValue =
  | string
  | number
  | bigint
  | Uint8Array<ArrayBuffer>
  | null
  | ErrorValue
  | ArrayHeader
  | SourceValue;

/**
 * Collects replies as a flat list, in which an array's elements follow its header. `out` is used
 * only to record error texts.
 */
export class ValueWriter implements ReplyWriter {
  values: ReplyValue[] = [];
  #markValues = 0;

  constructor(readonly out: ReplyBuffer) {}

  /** Returns the values and starts a new list. */
  take(): ReplyValue[] {
    const taken = this.values;
    this.values = [];
    return taken;
  }

  /** Discards everything written. */
  discard(): void {
    for (const value of this.take()) if (value instanceof SourceValue) value.source.release();
    this.out.discard();
  }

  mark(): void {
    this.out.mark();
    this.#markValues = this.values.length;
  }

  rewind(): void {
    this.out.rewind();
    while (this.values.length > this.#markValues) {
      const value = this.values.pop();
      if (value instanceof SourceValue) value.source.release();
    }
  }

  ok(): void {
    this.values.push("OK");
  }

  status(text: string): void {
    this.values.push(text);
  }

  error(text: string): void {
    this.out.errors.push(text);
    this.values.push(new ErrorValue(text));
  }

  integer(value: number): void {
    this.values.push(value);
  }

  bigInteger(value: bigint): void {
    this.values.push(value);
  }

  bulk(bytes: Uint8Array, start: number, end: number): void {
    this.values.push(bytes.slice(start, end) as Uint8Array<ArrayBuffer>);
  }

  bulkText(text: string): void {
    this.values.push(encodeLossless(text));
  }

  bulkWords(words: Int32Array, bytes: Uint8Array, start: number, lengthBytes: number): void {
    this.bulk(bytes, start, start + clampLength(words, start, lengthBytes));
  }

  bulkPieces(from: PiecewiseBytes, start: number, end: number): void {
    this.bulk(joinPieces(from, start, end - start), 0, end - start);
  }

  bulkSource(source: ValueSource): void {
    this.values.push(new SourceValue(source));
  }

  nil(): void {
    this.values.push(null);
  }

  nilArray(): void {
    this.values.push(null);
  }

  array(count: number): void {
    this.values.push(new ArrayHeader(count));
  }

  push(count: number): void {
    this.array(count);
  }

  map(count: number): void {
    this.values.push(new ArrayHeader(count * 2));
  }

  set(count: number): void {
    this.array(count);
  }

  pairs(count: number): void {
    this.values.push(new ArrayHeader(count * 2));
  }

  pair(): void {}

  double(value: number): void {
    this.bulkText(formatDouble(value));
  }

  decimal(digits: string): void {
    this.bulkText(digits);
  }

  boolean(value: boolean): void {
    this.integer(value ? 1 : 0);
  }

  bigNumber(digits: string): void {
    this.bulkText(digits);
  }

  verbatim(text: string): void {
    this.bulkText(text);
  }

  useVersion(_version: number): void {}
}
