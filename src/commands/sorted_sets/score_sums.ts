// Members of several sorted sets together, each with the score that it has come to so far; knows no command.
import type { Store } from "../../store/store.ts";
import { ScoredMembers } from "../../keyspace/scored_members.ts";

/** Entries of the table of hashes, a power of two; two words each. */
const TABLE_AT_START = 256;

export class ScoreSums {
  readonly members = new ScoredMembers();
  /** Hash of a member, and its number + 1. */
  #table = new Int32Array(TABLE_AT_START * 2);

  constructor(readonly store: Store) {}

  /** Adds a member with a score; gives the number of the one that is there already, and leaves it as it is, −1: there was none. */
  add(view: DataView, u8: Uint8Array, start: number, end: number, score: number): number {
    const hash = this.store.hash(view, start, end, 0), table = this.#table;
    const mask = table.length / 2 - 1, { members } = this;
    let entry = hash & mask;
    for (; table[entry * 2 + 1] !== 0; entry = (entry + 1) & mask) {
      const number = table[entry * 2 + 1] - 1;
      if (table[entry * 2] === hash && members.isAt(number, u8, start, end)) return number;
    }
    members.add(u8, start, end, score);
    table[entry * 2] = hash;
    table[entry * 2 + 1] = members.count;
    if (members.count * 2 > mask) this.#growTable();
    return -1;
  }

  #growTable(): void {
    const old = this.#table, table = new Int32Array(old.length * 2), mask = table.length / 2 - 1;
    for (let i = 0; i < old.length; i += 2) {
      if (old[i + 1] === 0) continue;
      let entry = old[i] & mask;
      while (table[entry * 2 + 1] !== 0) entry = (entry + 1) & mask;
      table[entry * 2] = old[i];
      table[entry * 2 + 1] = old[i + 1];
    }
    this.#table = table;
  }
}
