// A packed list of members and scores outside the store, for intermediate results.
import type { SortedSet } from "../store/store.ts";

const MEMBERS_START = 16;
const BYTES_START = 256;
/** Members are read in whole words, past their end. */
const SLACK_BYTES = 8;

export class ScoredMembers {
  count = 0;
  /** The concatenated members. `view` covers the same bytes. */
  bytes: Uint8Array<ArrayBuffer> = new Uint8Array(BYTES_START);
  view: DataView<ArrayBuffer> = new DataView(this.bytes.buffer);
  /** The end offset of each member. */
  #ends = new Int32Array(MEMBERS_START);
  #scores = new Float64Array(MEMBERS_START);

  clear(): void {
    this.count = 0;
  }

  add(from: Uint8Array, start: number, end: number, score: number): void {
    const { count } = this, at = this.startOf(count), to = at + end - start;
    if (count === this.#ends.length) {
      const ends = new Int32Array(count * 2), scores = new Float64Array(count * 2);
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
    for (let i = start, into = at; i < end; i++) bytes[into++] = from[i];
    this.#ends[count] = to;
    this.#scores[count] = score;
    this.count++;
  }

  /** Adds the current member of a sorted set. */
  addFound({ shard: { u8 }, place: { word, bytes }, score }: SortedSet): void {
    this.add(u8, word * 4, word * 4 + bytes, score);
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

  /** Whether a member equals these bytes. */
  isAt(index: number, u8: Uint8Array, start: number, end: number): boolean {
    const { bytes } = this;
    let at = this.startOf(index);
    if (this.#ends[index] - at !== end - start) return false;
    while (start < end) if (bytes[at++] !== u8[start++]) return false;
    return true;
  }

  setScore(index: number, score: number): void {
    this.#scores[index] = score;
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

  /** A sorted copy. */
  inOrder(): ScoredMembers {
    if (this.areInOrder()) return this;
    const order = Array.from({ length: this.count }, (_, i) => i), sorted = new ScoredMembers();
    for (const i of order.sort((a, b) => this.compare(a, b))) {
      sorted.add(this.bytes, this.startOf(i), this.#ends[i], this.#scores[i]);
    }
    return sorted;
  }

  /** The total length of the members. */
  get lengthBytes(): number {
    return this.startOf(this.count);
  }
}
