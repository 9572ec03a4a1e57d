// Loads the keys of requests that arrived together on different connections, so that their cache
// misses overlap as those of a pipeline do. It only warms the CPU cache: a misparsed request costs
// only a useless load.
import type { KeyPrefetcher, Store } from "../../store/store.ts";
import type { ReadBuffer } from "./read_buffer.ts";

/** The most requests per round. The records of more would evict each other from the CPU cache. */
const REQUESTS_MAX = 64;
const KEY_BYTES_MAX = 256;
const ASTERISK = 0x2a, DOLLAR = 0x24, CR = 0x0d, ZERO = 0x30;
/** The longest header that is parsed here, without its CRLF: `*2` or `$123`. */
const HEADER_BYTES_MAX = 4;

/** The part of a connection's input that is read here. */
type Input = Pick<ReadBuffer, "bytes" | "view">;

export class KeyPrefetch {
  readonly #store: Pick<Store, "hash">;
  readonly #loader: Pick<KeyPrefetcher, "prefetchRecords">;
  readonly #inputs = new Array<Input | null>(REQUESTS_MAX).fill(null);
  readonly #lengths = new Int32Array(REQUESTS_MAX);
  readonly #databases = new Int32Array(REQUESTS_MAX);
  readonly #hashes = new Int32Array(REQUESTS_MAX);
  readonly #slots = new Int32Array(REQUESTS_MAX);
  readonly #order = Int32Array.from(this.#hashes.keys());
  #count = 0;
  /** The number in the header line that `#parseHeader()` parsed last. */
  #headerNumber = 0;

  constructor(store: Store) {
    this.#store = store;
    this.#loader = store.createPrefetcher(REQUESTS_MAX);
  }

  /** Notes input that starts with a request and is about to run. */
  add(input: Input, lengthBytes: number, database: number): void {
    if (this.#count === REQUESTS_MAX) return;
    this.#lengths[this.#count] = lengthBytes;
    this.#databases[this.#count] = database;
    this.#inputs[this.#count++] = input;
  }

  /** Loads the first key of each input that was added since the last call. */
  load(): void {
    const count = this.#count, inputs = this.#inputs;
    if (count === 0) return;
    let keys = 0;
    for (let i = 0; i < count; i++) {
      const input = inputs[i]!, start = this.#findFirstArgument(input.bytes, this.#lengths[i]);
      inputs[i] = null;
      if (start < 0) continue;
      const end = start + this.#headerNumber;
      this.#hashes[keys++] = this.#store.hash(input.view, start, end, this.#databases[i]);
    }
    this.#count = 0;
    if (keys > 1) this.#loader.prefetchRecords(this.#hashes, this.#slots, this.#order, keys);
  }

  /**
   * Returns the offset of the argument after the command name, and puts its length in
   * `#headerNumber`. Returns −1 if that argument is missing or long.
   */
  #findFirstArgument(bytes: Uint8Array, filled: number): number {
    let at = this.#parseHeader(bytes, 0, filled, ASTERISK);
    if (at < 0 || this.#headerNumber < 2) return -1;
    at = this.#parseHeader(bytes, at, filled, DOLLAR);
    if (at < 0) return -1;
    at = this.#parseHeader(bytes, at + this.#headerNumber + 2, filled, DOLLAR);
    return at < 0 || this.#headerNumber > KEY_BYTES_MAX || at + this.#headerNumber > filled
      ? -1
      : at;
  }

  /** The position after a line of `marker` and a short number, or −1. */
  #parseHeader(bytes: Uint8Array, start: number, filled: number, marker: number): number {
    if (start + HEADER_BYTES_MAX >= filled || bytes[start] !== marker) return -1;
    let number = 0;
    for (let at = start + 1; at <= start + HEADER_BYTES_MAX; at++) {
      if (bytes[at] === CR) {
        this.#headerNumber = number;
        return at + 2;
      }
      number = number * 10 + ((bytes[at] - ZERO) & 0xf);
    }
    return -1;
  }
}
