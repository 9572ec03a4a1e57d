// The nodes of a graph file without their links, and the nodes in memory that match them. A saved
// node is known by its rank in the file.
import { GENERATION_BITS } from "../vectors/vector_node.ts";
import { SAVED } from "./graph_file.ts";

/** Clients can make digests collide. A node beyond this many probes is linked again instead. */
const PROBES_MAX: number = 64;

export class SavedNodes {
  /** By rank: the address of the matching node, or 0. */
  readonly matches: Int32Array;
  /** By rank: the words that precede the node's links. */
  readonly #headers: Int32Array;
  /** Ranks plus 1, by id and in a hash table of the digests. */
  readonly #byId: Int32Array;
  readonly #byDigest: Int32Array;

  constructor(readonly count: number, idsEnd: number) {
    this.matches = new Int32Array(count);
    this.#headers = new Int32Array(count * SAVED.lists);
    this.#byId = new Int32Array(idsEnd);
    this.#byDigest = new Int32Array(count * 2 + PROBES_MAX);
  }

  add(rank: number, words: Int32Array, at: number): void {
    for (let i: number = 0; i < SAVED.lists; i++) {
      this.#headers[rank * SAVED.lists + i] = words[at + i];
    }
    this.#byId[words[at + SAVED.tag] >> GENERATION_BITS] = rank + 1;
    const home: number = this.#homeOf(words[at + SAVED.keyDigest], words[at + SAVED.vectorDigest]);
    for (let slot: number = home; slot < home + PROBES_MAX; slot++) {
      if (this.#byDigest[slot] !== 0) continue;
      this.#byDigest[slot] = rank + 1;
      return;
    }
  }

  /** Returns the rank of a node with these digests that has no match yet, or −1. */
  findUnmatched(keyDigest: number, vectorDigest: number): number {
    const home: number = this.#homeOf(keyDigest, vectorDigest);
    for (let slot: number = home; slot < home + PROBES_MAX && this.#byDigest[slot] !== 0; slot++) {
      const rank: number = this.#byDigest[slot] - 1;
      const isSame: boolean = this.#word(rank, SAVED.keyDigest) === keyDigest &&
        this.#word(rank, SAVED.vectorDigest) === vectorDigest;
      if (isSame && this.matches[rank] === 0) return rank;
    }
    return -1;
  }

  levelCountOf(rank: number): number {
    return this.#word(rank, SAVED.levelCount);
  }

  /** Returns the address of the node that matches a saved tag, or 0 if none does on that level. */
  matchOf(tag: number, level: number): number {
    const id: number = tag >> GENERATION_BITS;
    const rank: number = id < this.#byId.length ? this.#byId[id] - 1 : -1;
    if (rank < 0 || this.#word(rank, SAVED.tag) !== tag) return 0;
    return level < this.levelCountOf(rank) ? this.matches[rank] : 0;
  }

  #word(rank: number, offset: number): number {
    return this.#headers[rank * SAVED.lists + offset];
  }

  #homeOf(keyDigest: number, vectorDigest: number): number {
    return (Math.imul(keyDigest, 0x9e3779b1) + vectorDigest >>> 1) % (this.count * 2);
  }
}
