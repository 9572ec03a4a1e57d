// A packed list of members and scores outside the store, for intermediate results.
import { NameReader, type SortedSet } from "../store/store.ts";

const MEMBERS_START = 16;
const BYTES_START = 256;
/** Padding, because members are read in whole words. */
const SLACK_BYTES = 8;
/** Longer members are copied faster by `set()` than by a loop. */
const LOOP_BYTES_MAX = 48;
/** `clear()` frees the buffer if it has grown beyond this size. */
const KEPT_BYTES_MAX = 1_048_576;

const names = new NameReader();

export class ScoredMembers {
  count = 0;
  /** The concatenated members. `view` covers the same bytes. */
  bytes: Uint8Array<ArrayBuffer> = new Uint8Array(BYTES_START);
  view: DataView<ArrayBuffer> = new DataView(this.bytes.buffer);
  /** The end offset of each member. */
  #ends = new Float64Array(MEMBERS_START);
  #scores = new Float64Array(MEMBERS_START);

  clear(): void {
    this.count = 0;
    if (this.bytes.length <= KEPT_BYTES_MAX) return;
    this.bytes = new Uint8Array(BYTES_START);
    this.view = new DataView(this.bytes.buffer);
  }

  add(from: Uint8Array, start: number, end: number, score: number): void {
    const { count } = this, at = this.startOf(count), to = at + end - start;
    if (count === this.#ends.length) {
      const ends = new Float64Array(count * 2), scores = new Float64Array(count * 2);
      ends.set(this.#ends);
      scores.set(this.#scores);
      this.#ends = ends;
      this.#scores = scores;
    }
    if (to + SLACK_BYTES > this.bytes.length) {
      const bytes = new Uint8Array((to + SLACK_BYTES) * 2);
      bytes.set(this.bytes.subarray(0, at));
      this.bytes = bytes;
      this.view = new DataView(bytes.buffer);
    }
    const { bytes } = this;
    if (end - start > LOOP_BYTES_MAX) bytes.set(from.subarray(start, end), at);
    else for (let i = start, into = at; i < end; i++) bytes[into++] = from[i];
    this.#ends[count] = to;
    this.#scores[count] = score;
    this.count++;
  }

  /** Adds the current member of a sorted set. */
  addFound({ shard, place, score }: SortedSet): void {
    const { u8 } = names.read(shard, place.word, place.bytes);
    this.add(u8, names.start, names.end, score);
  }

  viewOf(_index: number): DataView {
    return this.view;
  }

  startOf(index: number): number {
    return index === 0 ? 0 : this.#ends[index - 1];
  }

  endOf(index: number): number {
    return this.#ends[index];
  }

  scoreOf(index: number): number {
    return this.#scores[index];
  }

  /** Compares two members by score, then by bytes. */
  compare(a: number, b: number): number {
    const score = this.#scores[a], other = this.#scores[b];
    if (score !== other) return score < other ? -1 : 1;
    const { bytes } = this, endA = this.#ends[a], endB = this.#ends[b];
    let at = this.startOf(a), to = this.startOf(b);
    for (; at < endA && to < endB; at++, to++) {
      if (bytes[at] !== bytes[to]) return bytes[at] - bytes[to];
    }
    return endA - at - (endB - to);
  }

  areInOrder(): boolean {
    for (let i = 1; i < this.count; i++) if (this.compare(i - 1, i) >= 0) return false;
    return true;
  }

  /** The total length of the members. */
  get lengthBytes(): number {
    return this.startOf(this.count);
  }
}
