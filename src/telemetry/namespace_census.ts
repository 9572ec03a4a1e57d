// Keys and bytes by namespace, estimated from a rotating sample of keys and published in shared
// memory.
import { NAMESPACES_REPORTED_MAX } from "../limits.ts";
import { readSequenced, writeSequenced } from "../runtime/seqlock.ts";

/** The most namespaces whose size estimates are carried over from one second to the next. */
const CENSUS_NAMESPACES_MAX = 512;
/**
 * Shared memory for the estimates: NAMESPACES_REPORTED_MAX names, mostly short, with their numbers.
 */
export const SHARED_CENSUS_BYTES = 32_760;

export interface NamespaceSize {
  readonly name: string;
  readonly keys: number;
  readonly bytes: number;
  /** Whether all keys were counted, and their total has not changed since. */
  readonly isExact?: boolean;
}

/** The decay of earlier samples' weight. About the last 20 samples count. */
const DECAY_FACTOR = 0.95;
/** A namespace whose weight falls below this is forgotten. */
const WEIGHT_MIN = 0.05;

export class NamespaceEstimate {
  #seen = new Map<string, { entries: number; bytes: number }>();
  #sampled = 0;

  /** Decays the earlier samples, or discards them. */
  begin(discards: boolean): void {
    if (discards) this.#seen.clear();
    this.#sampled = discards ? 0 : this.#sampled * DECAY_FACTOR;
    for (const [name, each] of this.#seen) {
      each.entries *= DECAY_FACTOR;
      each.bytes *= DECAY_FACTOR;
      if (each.entries < WEIGHT_MIN) this.#seen.delete(name);
    }
  }

  /** Adds one sampled key. */
  add(name: string, bytes: number): void {
    this.#sampled++;
    const each = this.#seen.get(name);
    if (each !== undefined) {
      each.entries++;
      each.bytes += bytes;
    } else if (this.#seen.size < CENSUS_NAMESPACES_MAX) this.#seen.set(name, { entries: 1, bytes });
  }

  /** Returns the namespaces with the most keys first, scaled to a total of `keys`. */
  top(keys: number = this.#sampled): NamespaceSize[] {
    const scale = this.#sampled === 0 ? 0 : keys / this.#sampled;
    return [...this.#seen]
      .map(([name, { entries, bytes }]) => ({
        name,
        keys: Math.round(entries * scale),
        bytes: Math.round(bytes * scale),
      }))
      .sort((a, b) => b.keys - a.keys)
      .slice(0, NAMESPACES_REPORTED_MAX);
  }
}

const SEQUENCE = 0;
const LENGTH = 1;
const WORDS_BYTES = 8;
const READ_TRIES_MAX = 8;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function createCensusMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(WORDS_BYTES + SHARED_CENSUS_BYTES);
}

/** The published namespace sizes. One thread writes them and any may read, under a seqlock. */
export class SharedCensus {
  readonly #words: Int32Array;
  readonly #text: Uint8Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory, 0, 2);
    this.#text = new Uint8Array(memory, WORDS_BYTES);
  }

  write(sizes: readonly NamespaceSize[]): void {
    // Names with many escapes may not fit, so the smallest namespaces are dropped.
    let reported = sizes, bytes = encoder.encode(JSON.stringify(reported));
    while (bytes.length > SHARED_CENSUS_BYTES) {
      reported = reported.slice(0, Math.floor(reported.length / 2));
      bytes = encoder.encode(JSON.stringify(reported));
    }
    writeSequenced(this.#words, SEQUENCE, () => {
      this.#words[LENGTH] = bytes.length;
      this.#text.set(bytes);
    });
  }

  read(): NamespaceSize[] {
    const copy = () => this.#text.slice(0, this.#words[LENGTH]);
    const read = readSequenced(this.#words, SEQUENCE, READ_TRIES_MAX, copy);
    return read === null || read.sequence === 0 ? [] : JSON.parse(decoder.decode(read.value));
  }
}
