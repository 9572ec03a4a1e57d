// The last head of a connection. An SDK repeats it with only another Content-Length, so what has
// been derived from it can serve again. llhttp still checks every head.
import { keepClassOf } from "../../runtime/kept_classes.ts";
import type { Http1Head } from "./http1_head.ts";

const LENGTH_LINE = /\r\ncontent-length: (\d+)/i;
const DIGITS = /^\d{1,15}$/;

export class RecentHead {
  /** The text around the digits of Content-Length. */
  readonly #before: string;
  readonly #after: string;
  readonly #head: Http1Head;

  /** Returns null for a head without a length. */
  static of(text: string, head: Http1Head): RecentHead | null {
    const match = LENGTH_LINE.exec(text);
    if (match === null) return null;
    const end = match.index + match[0].length;
    return new RecentHead(text.slice(0, end - match[1].length), text.slice(end), head);
  }

  private constructor(before: string, after: string, head: Http1Head) {
    this.#before = before;
    this.#after = after;
    this.#head = head;
    keepClassOf(this);
  }

  /** Returns the meaning of a head, or null if more than its length differs. */
  match(text: string): Http1Head | null {
    const start = this.#before.length;
    const end = text.length - this.#after.length;
    if (end <= start) return null;
    if (text.slice(0, start) !== this.#before || text.slice(end) !== this.#after) return null;
    const digits = text.slice(start, end);
    if (!DIGITS.test(digits)) return null;
    const { method, url, lines, forwarded, version, keepsAlive, expectsContinue } = this.#head;
    const lengthBytes = Number(digits);
    return {
      method,
      url,
      lines,
      forwarded,
      lengthBytes,
      version,
      keepsAlive,
      expectsContinue,
      encodings: this.#head.encodings,
    };
  }
}
