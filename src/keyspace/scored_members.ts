// A packed list of members and scores outside the store, for intermediate results.
import { grown } from "../bytes/grown_array.ts";
import { pooledFloats, pooledWords } from "../bytes/pooled_arrays.ts";
import { NameReader, type SortedSet, type Store } from "../store/store.ts";
import { PackedStrings } from "./packed_strings.ts";

const INITIAL_MEMBERS = 16;
const names = new NameReader();

export class ScoredMembers extends PackedStrings {
  #scores = pooledFloats(INITIAL_MEMBERS);

  add(from: Uint8Array, start: number, end: number, score: number): void {
    if (this.count === this.#scores.length) {
      this.#scores = grown(this.#scores, this.count * 2, pooledFloats);
    }
    this.#scores[this.count] = score;
    this.append(from, start, end);
  }

  /** Adds the current member of a sorted set. */
  addFound({ bank, location, score }: SortedSet): void {
    const { u8 } = names.read(bank, location.word, location.bytes);
    this.add(u8, names.start, names.end, score);
  }

  viewOf(_index: number): DataView {
    return this.view;
  }

  scoreOf(index: number): number {
    return this.#scores[index];
  }

  /** Compares two members by score, then by bytes. */
  compare(a: number, b: number): number {
    const score = this.#scores[a], other = this.#scores[b];
    return score === other ? this.compareBytes(a, b) : score < other ? -1 : 1;
  }

  /** Whether no member occurs twice. `store` provides the hash function. */
  areDistinct(store: Store): boolean {
    // An open-addressing table of indexes + 1, at most half full.
    const { view, count } = this, mask = -1 >>> Math.clz32(count | 1) - 1;
    const table = pooledWords(mask + 1);
    for (let i = 0; i < count; i++) {
      let slot = store.hash(view, this.startOf(i), this.endOf(i), 0) & mask;
      for (; table[slot] !== 0; slot = (slot + 1) & mask) {
        if (this.compareBytes(table[slot] - 1, i) === 0) return false;
      }
      table[slot] = i + 1;
    }
    return true;
  }

  areInOrder(): boolean {
    for (let i = 1; i < this.count; i++) if (this.compare(i - 1, i) >= 0) return false;
    return true;
  }
}

/** The limits of a list that `reuseScoredMembers()` keeps. */
const REUSED_MEMBERS_MAX = 256, REUSED_BYTES_MAX = 8192;
let spare: ScoredMembers | null = null;

/** Returns an empty list. Allocating one costs as much as a short command, so it may be reused. */
export function takeScoredMembers(): ScoredMembers {
  const members = spare ?? new ScoredMembers();
  spare = null;
  return members;
}

/** Keeps a list that is no longer needed for `takeScoredMembers()`, unless it has grown large. */
export function reuseScoredMembers(members: ScoredMembers): void {
  if (members.count > REUSED_MEMBERS_MAX || members.bytes.length > REUSED_BYTES_MAX) return;
  members.clear();
  spare = members;
}
