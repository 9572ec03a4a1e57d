// The latest requests of the model proxy, in a ring that all workers write and any thread reads.
//
//   slot   ticket, or 0 while it is written (i32) · length of the text (i32) · time and duration
//          (f64) · status and ending (f64) · outcome, reason, path and model, as lines of UTF-16
import { afterMark, loadAfterReads } from "../runtime/seqlock.ts";

export const OUTCOMES = ["hit", "collapsed", "partial", "miss", "bypass", "error"] as const;
const ENDINGS = ["whole", "broken", "abandoned"] as const;
/** A response is broken by the upstream or the proxy, and abandoned by its client. */
export type Ending = typeof ENDINGS[number];

/** What is shown and logged of a request. It has no query, header value or prompt. */
export interface ProxyRequest {
  /** Unix time at which the request arrived. */
  readonly atMs: number;
  /** The time until the last byte of the response was sent, or the client left. */
  readonly durationMs: number;
  readonly status: number;
  readonly outcome: typeof OUTCOMES[number];
  readonly ending: Ending;
  /** A reason of proxy_reasons.ts, the name of an error, or nothing. */
  readonly reason: string;
  readonly path: string;
  readonly model: string;
}

const SLOTS = 32, SLOT_BYTES = 1024, TEXT_AT = 40;
/** The longest of a slot's four texts. */
export const REQUEST_TEXT_LENGTH_MAX = 120;
const LAST_TICKET = SLOTS * SLOT_BYTES / 4;

export function createRequestMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(SLOTS * SLOT_BYTES + 8);
}

export class ProxyRequests {
  readonly #words: Int32Array;
  readonly #floats: Float64Array;
  readonly #units: Uint16Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
    this.#floats = new Float64Array(memory);
    this.#units = new Uint16Array(memory);
  }

  add({ atMs, durationMs, status, ending, outcome, reason, path, model }: ProxyRequest): void {
    const words = this.#words, ticket = Atomics.add(words, LAST_TICKET, 1) + 1;
    const slot = (ticket & SLOTS - 1) * SLOT_BYTES, start = (slot + TEXT_AT) / 2;
    Atomics.store(words, slot / 4, 0);
    afterMark(words, slot / 4);
    this.#floats[slot / 8 + 1] = atMs;
    this.#floats[slot / 8 + 2] = durationMs;
    this.#floats[slot / 8 + 3] = status;
    this.#floats[slot / 8 + 4] = ENDINGS.indexOf(ending);
    let at = start;
    for (const text of [outcome, reason, path, model]) {
      const length = Math.min(text.length, REQUEST_TEXT_LENGTH_MAX);
      for (let i = 0; i < length; i++) this.#units[at++] = text.charCodeAt(i);
      this.#units[at++] = 10;
    }
    words[slot / 4 + 1] = at - start;
    Atomics.store(words, slot / 4, ticket);
  }

  /** Returns the requests that ended last, newest first. Skips those that are being replaced. */
  latest(): ProxyRequest[] {
    const words = this.#words, last = Atomics.load(words, LAST_TICKET), found: ProxyRequest[] = [];
    for (let age = 0; age < SLOTS; age++) {
      const slot = (last - age & SLOTS - 1) * SLOT_BYTES, ticket = Atomics.load(words, slot / 4);
      if (ticket === 0) continue;
      const start = (slot + TEXT_AT) / 2;
      const units = this.#units.subarray(start, start + words[slot / 4 + 1]);
      const [outcome, reason, path, model] = String.fromCharCode(...units).split("\n");
      const [atMs, durationMs, status, endingIndex] = this.#floats.subarray(slot / 8 + 1);
      const ending = ENDINGS[endingIndex];
      if (loadAfterReads(words, slot / 4) !== ticket) continue;
      found.push(
        { atMs, durationMs, status, ending, outcome, reason, path, model } as ProxyRequest,
      );
    }
    return found;
  }
}
