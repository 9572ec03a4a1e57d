// Translates a RESP3 reply from another worker into the client's protocol.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";

const CR = 13;
const MINUS = 45;
const LETTER_T = 116;
/** The `txt:` of a verbatim string. */
const FORMAT_BYTES = 4;
const decoder = new TextDecoder();

/** Copies the reply that starts at `start`. */
export function copyReply(bytes: Uint8Array, start: number, reply: ReplyWriter): void {
  new ReplyCopier(bytes, start, reply).copy();
}

class ReplyCopier {
  readonly #bytes: Uint8Array;
  readonly #reply: ReplyWriter;
  #at: number;

  constructor(bytes: Uint8Array, start: number, reply: ReplyWriter) {
    this.#bytes = bytes;
    this.#at = start;
    this.#reply = reply;
  }

  copy(): void {
    const reply = this.#reply, type = String.fromCharCode(this.#bytes[this.#at++]);
    switch (type) {
      case "$": {
        const start = this.#body(this.#number());
        return reply.bulk(this.#bytes, start, this.#at - 2);
      }
      case ":": {
        const text = this.#line(), number = Number(text);
        return Number.isSafeInteger(number)
          ? reply.integer(number)
          : reply.bigInteger(BigInt(text));
      }
      case "_":
        this.#line();
        return reply.nil();
      case "*":
        return this.#several(this.#number(), (count) => reply.array(count));
      case "~":
        return this.#several(this.#number(), (count) => reply.set(count));
      case "%": {
        const count = this.#number();
        return this.#several(count * 2, () => reply.map(count));
      }
      case "+": {
        const text = this.#line();
        return text === "OK" ? reply.ok() : reply.status(text);
      }
      case "-":
        return reply.error(this.#line());
      case ",": {
        const text = this.#line();
        return reply.double(text === "inf" ? Infinity : text === "-inf" ? -Infinity : Number(text));
      }
      case "#":
        return reply.boolean(this.#line().charCodeAt(0) === LETTER_T);
      case "(":
        return reply.bigNumber(this.#line());
      case "=": {
        const start = this.#body(this.#number());
        const text = this.#bytes.subarray(start + FORMAT_BYTES, this.#at - 2);
        return reply.verbatim(decoder.decode(text));
      }
      default:
        throw new Error(`a reply that begins with ${JSON.stringify(type)}`);
    }
  }

  #several(count: number, begin: (count: number) => void): void {
    begin(count);
    for (let i = 0; i < count; i++) this.copy();
  }

  /** Skips `count` bytes and their CRLF, and returns where they start. */
  #body(count: number): number {
    const start = this.#at;
    this.#at += count + 2;
    return start;
  }

  #number(): number {
    const bytes = this.#bytes, isNegative = bytes[this.#at] === MINUS;
    if (isNegative) this.#at++;
    let value = 0;
    for (; bytes[this.#at] !== CR; this.#at++) value = value * 10 + bytes[this.#at] - 48;
    this.#at += 2;
    return isNegative ? -value : value;
  }

  #line(): string {
    const start = this.#at, end = this.#bytes.indexOf(CR, start);
    this.#at = end + 2;
    return decoder.decode(this.#bytes.subarray(start, end));
  }
}
