// The positions of the target and the headers in a request's head, as llhttp reports them.
import { NO_BYTES } from "../messages/body_source.ts";
import { OK, REFUSED, withoutTrailingBlanks } from "../messages/llhttp.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { REQUEST_HEAD_BYTES_MAX, REQUEST_HEADERS_MAX } from "../resources/proxy_limits.ts";

const OFFSETS_PER_HEADER = 4;

/** Most heads arrive in one read, so all connections can take turns with one object. */
let spare: HeadSpans | null = null;

/** Offsets count from the head's first byte. Any part may arrive in several pieces. */
export class HeadSpans {
  targetStart = 0;
  targetEnd = 0;
  /** The start and end of each header's name, and of its value. */
  readonly #offsets = new Int32Array(OFFSETS_PER_HEADER * (REQUEST_HEADERS_MAX + 1));
  #count = 0;
  hasRequestLine = false;
  keepsAlive = false;
  /** The bytes of earlier inputs. */
  bytes: Uint8Array = NO_BYTES;
  lengthBytes = 0;

  static take(): HeadSpans {
    const spans = spare ?? new HeadSpans();
    spare = null;
    return spans;
  }

  static release(spans: HeadSpans): void {
    spans.targetEnd = 0;
    spans.#count = 0;
    spans.hasRequestLine = false;
    spans.bytes = NO_BYTES;
    spans.lengthBytes = 0;
    spare = spans;
  }

  onTarget(start: number, size: number): number {
    if (this.targetEnd === 0) this.targetStart = start;
    this.targetEnd = start + size;
    return OK;
  }

  onName(start: number, size: number): number {
    const offsets = this.#offsets;
    const isContinued = this.#count > 0 && offsets[this.#count - 3] === start;
    if (!isContinued) {
      offsets[this.#count] = start;
      offsets[this.#count + 2] = 0;
      offsets[this.#count + 3] = 0;
      this.#count += OFFSETS_PER_HEADER;
    }
    offsets[this.#count - 3] = start + size;
    return this.hasTooManyHeaders ? REFUSED : OK;
  }

  onValue(start: number, size: number): number {
    const offsets = this.#offsets;
    if (offsets[this.#count - 1] === 0) offsets[this.#count - 2] = start;
    offsets[this.#count - 1] = start + size;
    return OK;
  }

  get hasTooManyHeaders(): boolean {
    return this.#count > OFFSETS_PER_HEADER * REQUEST_HEADERS_MAX;
  }

  keep(input: Uint8Array): void {
    const end = this.lengthBytes + input.length;
    if (end > this.bytes.length) {
      const grown = new Uint8Array(Math.min(2 * end, REQUEST_HEAD_BYTES_MAX));
      grown.set(this.bytes);
      this.bytes = grown;
    }
    this.bytes.set(input, this.lengthBytes);
    this.lengthBytes = end;
  }

  linesOf(text: string): Header[] {
    const offsets = this.#offsets;
    const lines: Header[] = [];
    for (let i = 0; i < this.#count; i += OFFSETS_PER_HEADER) {
      const name = text.slice(offsets[i], offsets[i + 1]).toLowerCase();
      lines.push([name, withoutTrailingBlanks(text.slice(offsets[i + 2], offsets[i + 3]))]);
    }
    return lines;
  }
}
