// Reads the parts of a complete RESP reply that this server wrote. It does not validate them.

const CR = 13;
const MINUS = 45;
const ZERO = 48;
/**
 * The longest integer that is parsed digit by digit. A longer one would accumulate rounding errors.
 */
const EXACT_DIGITS_MAX = 15;
const decoder = new TextDecoder();

export class ReplyCursor {
  constructor(public bytes: Uint8Array, public at: number = 0) {}

  /** Reads the byte that starts a value. */
  type(): number {
    return this.bytes[this.at++];
  }

  /** Reads an integer and its CRLF. Beyond 2^53, the result is the nearest double. */
  number(): number {
    const { bytes } = this, isNegative = bytes[this.at] === MINUS;
    const first = isNegative ? this.at + 1 : this.at;
    let at = first, value = 0;
    for (; at < bytes.length && bytes[at] !== CR; at++) value = value * 10 + bytes[at] - ZERO;
    this.at = at + 2;
    if (at - first > EXACT_DIGITS_MAX) value = Number(decoder.decode(bytes.slice(first, at)));
    return isNegative ? -value : value;
  }

  /** Skips `count` bytes and their CRLF. Returns where they start. */
  skip(count: number): number {
    const start = this.at;
    this.at += count + 2;
    return start;
  }

  /**
   * Skips the rest of the line, and returns its start offset. The line then ends two bytes before
   * `at`.
   */
  skipLine(): number {
    let end = this.at;
    while (end < this.bytes.length && this.bytes[end] !== CR) end++;
    return this.skip(end - this.at);
  }

  /** Returns a copy of the rest of the line. */
  line(): Uint8Array {
    return this.bytes.slice(this.skipLine(), this.at - 2);
  }

  text(): string {
    return decoder.decode(this.line());
  }

  double(): number {
    const text = this.text();
    return text === "inf" ? Infinity : text === "-inf" ? -Infinity : Number(text);
  }
}
