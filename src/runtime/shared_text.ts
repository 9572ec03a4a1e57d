// A text in shared memory that any thread can read or replace.
//
//   lock · version · length of the text | text
//
// The version changes with the text, so a thread can cache what it has parsed.

import { loadAcquire } from "./seqlock.ts";

const LOCK = 0;
const VERSION = 1;
const LENGTH = 2;
const HEADER_BYTES = 64;
const WAIT_MS = 100;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** One thread's view. Zeroed memory holds the empty text, at version 0. */
export class SharedText {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;

  constructor(memory: SharedArrayBuffer, start: number, lengthBytes: number) {
    this.#words = new Int32Array(memory, start, HEADER_BYTES / 4);
    this.#bytes = new Uint8Array(memory, start + HEADER_BYTES, lengthBytes - HEADER_BYTES);
  }

  get version(): number {
    return loadAcquire(this.#words, VERSION);
  }

  read(): { readonly text: string; readonly version: number } {
    return this.#locked(() => ({ text: this.#text, version: this.version }));
  }

  /**
   * Atomically replaces the text with the result of `edit`, unless that is null. Returns false, and
   * changes nothing, if the result is too long.
   */
  change(edit: (text: string) => string | null): boolean {
    return this.#locked(() => {
      const text = edit(this.#text);
      if (text === null) return true;
      const bytes = encoder.encode(text);
      if (bytes.length > this.#bytes.length) return false;
      this.#bytes.set(bytes);
      this.#words[LENGTH] = bytes.length;
      Atomics.add(this.#words, VERSION, 1);
      return true;
    });
  }

  get #text(): string {
    return decoder.decode(this.#bytes.slice(0, this.#words[LENGTH]));
  }

  #locked<Result>(use: () => Result): Result {
    const words = this.#words;
    while (Atomics.compareExchange(words, LOCK, 0, 1) !== 0) Atomics.wait(words, LOCK, 1, WAIT_MS);
    try {
      return use();
    } finally {
      Atomics.store(words, LOCK, 0);
      Atomics.notify(words, LOCK, 1);
    }
  }
}
