// Builds a large hash or set from one effect, segment by segment. Each segment is allocated once,
// and none is split. The fields are brought into that order by a counting sort.
//
// Each pass is a function of its own, so that V8 compiles one small loop at a time.
import { accumulate } from "../bytes/prefix_sums.ts";
import type { Hash, KeyRange, Shard } from "../store/store.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import { ElementReader } from "../wal/encoding/element_reader.ts";
import { NO_EXPIRY } from "./collection_loader.ts";

export class HashBuilder {
  /** Keeps the loads that only prefetch from being optimised away. */
  prefetched: number = 0;
  readonly #fields: ElementReader;
  /** By field: its offset in `bytes`, its size in a segment, and its hash or later its segment. */
  readonly #offsets: Int32Array;
  readonly #sizes: Uint16Array;
  readonly #places: Int32Array;

  constructor(
    readonly hash: Hash,
    readonly effect: EffectReader,
    readonly bytes: Uint8Array,
    readonly view: DataView,
  ) {
    this.#fields = new ElementReader(bytes);
    this.#fields.begin(effect.elements!, effect.valueStart, effect.valueEnd);
    this.#offsets = new Int32Array(effect.elementCount);
    this.#sizes = new Uint16Array(effect.elementCount);
    this.#places = new Int32Array(effect.elementCount);
  }

  /** Stores the value under the key. Returns false, and changes nothing, if out of memory. */
  build(shard: Shard, key: KeyRange, stamp: number): boolean {
    const { hash, effect: { expiresAtMs, elementCount } } = this;
    if (!hash.prepare(shard, key, this.#measure(), expiresAtMs, NO_EXPIRY, elementCount)) {
      return false;
    }
    const starts: Int32Array = new Int32Array(hash.segmentCount + 1);
    const words: Int32Array = new Int32Array(hash.segmentCount);
    this.#count(starts, words);
    accumulate(starts);
    const sorted: Int32Array = this.#sort(starts);
    const isComplete: boolean = words.every((size, number) =>
      size === 0 ||
      hash.beginSegment(number, size) && this.#fill(sorted, starts[number], starts[number + 1])
    );
    if (isComplete) hash.link(key, stamp);
    else hash.discard();
    return isComplete;
  }

  /** Returns the size of all fields, in words. */
  #measure(): number {
    const { hash, view } = this;
    const fields: ElementReader = this.#fields;
    let words: number = 0;
    for (let i: number = 0; i < this.#offsets.length; i++) {
      this.#offsets[i] = fields.offset;
      fields.next();
      const { nameStart, nameEnd, valueStart, valueEnd, expiresAtMs } = fields;
      this.#sizes[i] = hash.wordsFor(nameEnd - nameStart, valueEnd - valueStart, expiresAtMs !== 0);
      this.#places[i] = hash.hashOfName(view, nameStart, nameEnd);
      words += this.#sizes[i];
    }
    return words;
  }

  #count(counts: Int32Array, words: Int32Array): void {
    const places: Int32Array = this.#places;
    for (let i: number = 0; i < places.length; i++) {
      const number: number = this.hash.segmentOf(places[i]);
      places[i] = number;
      counts[number]++;
      words[number] += this.#sizes[i];
    }
  }

  /** Returns the offsets by segment, and turns `ends` into starts. A repeated field stays last. */
  #sort(ends: Int32Array): Int32Array {
    const sorted: Int32Array = new Int32Array(this.#offsets.length);
    for (let i: number = sorted.length - 1; i >= 0; i--) {
      sorted[--ends[this.#places[i]]] = this.#offsets[i];
    }
    return sorted;
  }

  #fill(sorted: Int32Array, from: number, end: number): boolean {
    const { hash, bytes, view } = this;
    const fields: ElementReader = this.#fields;
    let loaded: number = 0;
    for (let i: number = from; i < end; i++) loaded ^= bytes[sorted[i]];
    this.prefetched = loaded;
    let isShort: boolean = true;
    for (let i: number = from; i < end; i++) {
      fields.offset = sorted[i];
      fields.next();
      const { nameStart, nameEnd, valueStart, valueEnd, expiresAtMs } = fields;
      isShort &&= expiresAtMs === 0 &&
        hash.appendShort(view, nameStart, nameEnd, valueStart, valueEnd);
      if (isShort) continue;
      if (hash.set(view, nameStart, nameEnd, bytes, view, valueStart, valueEnd, expiresAtMs) < 0) {
        return false;
      }
    }
    return true;
  }
}
