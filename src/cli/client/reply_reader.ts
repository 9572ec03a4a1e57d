// A zero-copy RESP2 reader. It yields one part at a time: a scalar, or the header of an array.
import { parseInteger } from "../../bytes/number_format.ts";

const BUFFER_BYTES = 262_144;
const NEWLINE = 10;
const NULL_TEXT = 95;
const decoder = new TextDecoder();

/** Kinds of parts, by their first byte. */
export const STATUS = 43;
export const ERROR = 45;
export const INTEGER = 58;
const BULK = 36;
export const LIST = 42;

export interface ByteSource {
  /** Resolves to the number of bytes read, or null at the end. */
  read(into: Uint8Array): Promise<number | null>;
}

export class ReplyReader {
  /** The read buffer. `more()` may move its contents or replace it. */
  bytes = new Uint8Array(0);
  /** The current part's kind, and the offsets of its text in `bytes`. */
  kind = 0;
  start = 0;
  end = 0;
  /** An integer's value, or the length of a string or array; -1 for a null. */
  number = 0;
  #at = 0;
  #filled = 0;
  /** The next part needs at least this many bytes from `#at`. */
  #neededBytes = 0;

  /** `name` identifies the server in messages. */
  constructor(readonly name: string) {}

  /**
   * Advances to the next part. Returns false if `more()` is needed first. Throws on invalid RESP.
   */
  next(): boolean {
    const { bytes } = this, filled = this.#filled, from = this.#at;
    let at = from;
    while (at < filled && bytes[at] !== NEWLINE) at++;
    if (at === filled) return this.#needMore(filled - from + 1);
    const kind = bytes[from];
    let start = from + 1, end = at - 1;
    if (kind === BULK || kind === INTEGER || kind === LIST) {
      this.number = parseInteger(bytes, start, end);
      // An integer beyond 2^53 is rounded.
      if (kind === INTEGER && this.number !== this.number) {
        this.number = Number(decoder.decode(bytes.subarray(start, end)));
      }
      if (this.number !== this.number) this.#fail();
      if (kind === BULK && this.number >= 0) {
        start = at + 1;
        end = start + this.number;
        if (end + 2 > filled) return this.#needMore(end + 2 - from);
        at = end + 1;
      }
    } else if (kind !== STATUS && kind !== ERROR && kind !== NULL_TEXT) this.#fail();
    this.kind = kind;
    this.start = start;
    this.end = end;
    this.#at = at + 1;
    return true;
  }

  /** Discards buffered bytes, for a new connection. */
  clear(): void {
    this.#at = this.#filled = 0;
  }

  /** Whether the current part is a null. */
  get isNull(): boolean {
    const { kind } = this;
    return kind === NULL_TEXT || (kind === BULK || kind === LIST) && this.number < 0;
  }

  /** The text of the current part. */
  text(): string {
    return decoder.decode(this.bytes.subarray(this.start, this.end));
  }

  /** Reads until the next part may be complete. Returns false if the connection has ended. */
  async more(source: ByteSource): Promise<boolean> {
    const needed = this.#neededBytes, old = this.bytes;
    if (needed > old.byteLength) this.bytes = new Uint8Array(needed + BUFFER_BYTES);
    this.bytes.set(old.subarray(this.#at, this.#filled));
    this.#filled -= this.#at;
    this.#at = 0;
    while (this.#filled < needed) {
      const count = await source.read(this.bytes.subarray(this.#filled));
      if (count === null) return false;
      this.#filled += count;
    }
    return true;
  }

  #needMore(needed: number): false {
    this.#neededBytes = needed;
    return false;
  }

  #fail(): never {
    throw new Error(`${this.name} did not reply in the Redis protocol`);
  }
}
