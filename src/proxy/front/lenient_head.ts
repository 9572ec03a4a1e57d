// The two departures from strict HTTP/1 that scripts rely on: the methods `get` and `post`, and lines
// that end with a bare LF. llhttp stays strict, and gets a corrected copy.
import { ProxyError } from "../messages/proxy_error.ts";
import type { Http1Head } from "./http1_head.ts";

const LOWER_CASE_METHODS: readonly string[] = ["get", "post"];
const FRAMING_HEADERS: readonly string[] = ["content-length", "transfer-encoding"];
const BODILESS_INITIALS: readonly number[] = [..."GgH"].map((letter) => letter.charCodeAt(0));
const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;

/** Whether a byte at this offset of a head may belong to a method in lower case. */
export function mayBeLowerCaseMethod(byte: number, offset: number): boolean {
  return LOWER_CASE_METHODS.some((method) => method.charCodeAt(offset) === byte);
}

/** Whether a head with this first byte may be a GET or HEAD. */
export function mayHaveBareLf(firstByte: number): boolean {
  return BODILESS_INITIALS.includes(firstByte);
}

/** Returns a head's method in upper case. Throws a `ProxyError` for mixed case. */
export function methodOf(text: string): string {
  const sent = text.slice(0, text.indexOf(" "));
  const method = sent.toUpperCase();
  if (method === sent || LOWER_CASE_METHODS.includes(sent)) return method;
  throw new ProxyError("invalid", "the request's method must be in upper case");
}

/** The line ends of one GET or HEAD. */
export class LineEnds {
  #bareCount = 0;
  #strictCount = 0;
  #isLastBare = false;
  #lastByte = 0;

  /** Takes the next bytes, which have an LF only at their end. Adds the CR if it is missing. */
  corrected(part: Uint8Array): Uint8Array {
    const beforeLast = part.at(-2) ?? this.#lastByte;
    this.#lastByte = part.at(-1)!;
    if (this.#lastByte !== LINE_FEED) return part;
    this.#isLastBare = beforeLast !== CARRIAGE_RETURN;
    if (!this.#isLastBare) {
      this.#strictCount++;
      return part;
    }
    this.#bareCount++;
    const copy = new Uint8Array(part.length + 1);
    copy.set(part);
    copy.set([CARRIAGE_RETURN, LINE_FEED], part.length - 1);
    return copy;
  }

  /** After a bare LF no request may follow. Throws a `ProxyError` if a gateway could misread it. */
  checked(head: Http1Head): Http1Head {
    if (this.#bareCount === 0) return head;
    const isUniform = this.#strictCount === 0 || this.#bareCount === 1 && this.#isLastBare;
    const isFramed = head.lines.some(([name]) => FRAMING_HEADERS.includes(name));
    if (isUniform && !isFramed) return { ...head, keepsAlive: false };
    throw new ProxyError("invalid", "the request has a line that ends without CR");
  }
}
