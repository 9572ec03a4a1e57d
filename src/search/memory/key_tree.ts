// An ordered map from byte strings to records: a crit-bit tree (Bernstein, 2004). It needs neither
// rehashing nor a hash seed, and it enumerates by prefix.
//
//   record   ... | key length | key bytes        at the offset `keyAt`
//   branch   left · right · position             referred to by its negated address
//
// A key is a sequence of 9-bit symbols: 256 + byte, and 0 past its end. A position is byte index ×
// 16 + bit index.
import type { IndexHeap } from "./index_heap.ts";

const POSITION_AT = 2, BRANCH_WORDS = 3;
const NO_DIFFERENCE = -1;

/** Returns the number of words that a key takes in a record, including its length field. */
export function keyWords(key: Uint8Array): number {
  return 1 + (key.length + 3 >> 2);
}

export class KeyTree {
  readonly #words: Int32Array;

  /** `root` is the address of the word that refers to the root. */
  constructor(readonly heap: IndexHeap, readonly root: number, readonly keyAt: number) {
    this.#words = heap.words;
  }

  /** The record with this key, or 0. */
  find(key: Uint8Array): number {
    const record = this.#words[this.#linkTo(key)];
    return record !== 0 && this.#firstDifference(record, key) === NO_DIFFERENCE ? record : 0;
  }

  /** A copy of a record's key. */
  keyOf(record: number): Uint8Array<ArrayBuffer> {
    const key = new Uint8Array(this.#words[record + this.keyAt]);
    for (let i = 0; i < key.length; i++) key[i] = this.#byteAt(record, i);
    return key;
  }

  /** Writes the key into the record and inserts it, replacing any record with the same key. */
  put(record: number, key: Uint8Array): void {
    const words = this.#words, start = record + this.keyAt + 1;
    words[start - 1] = key.length;
    for (let i = 0; i < key.length; i++) {
      words[start + (i >> 2)] = (i & 3 ? words[start + (i >> 2)] : 0) | key[i] << (i & 3) * 8;
    }
    let link = this.#linkTo(key);
    const position = words[link] === 0 ? NO_DIFFERENCE : this.#firstDifference(words[link], key);
    if (position === NO_DIFFERENCE) return void (words[link] = record);
    link = this.#linkTo(key, position);
    const branch = this.heap.allocate(BRANCH_WORDS), side = sideOf(key, position);
    words[branch + POSITION_AT] = position;
    words[branch + side] = record;
    words[branch + 1 - side] = words[link];
    words[link] = -branch;
  }

  /** Removes a record, which must be in the tree. The record is not freed. */
  remove(record: number): void {
    const words = this.#words, key = this.keyOf(record);
    let parentLink = 0, link = this.root;
    while (words[link] < 0) {
      parentLink = link;
      link = -words[link] + sideOf(key, words[POSITION_AT - words[link]]);
    }
    if (parentLink === 0) return void (words[link] = 0);
    const branch = -words[parentLink];
    words[parentLink] = words[link === branch ? branch + 1 : branch];
    this.heap.free(branch);
  }

  /**
   * Visits the records whose keys start with `prefix`, in order, from the key `from` on. If `visit`
   * returns false, it stops and returns the key to continue from. Otherwise it returns null.
   */
  scan(
    prefix: Uint8Array,
    from: Uint8Array,
    visit: (record: number) => boolean,
  ): Uint8Array | null {
    const words = this.#words, stack = this.#seek(from);
    for (let node; (node = stack.pop()) !== undefined;) {
      for (; node < 0; node = words[-node]) stack.push(words[1 - node]);
      const difference = this.#firstDifference(node, prefix);
      if (difference !== NO_DIFFERENCE && difference >> 4 < prefix.length) break;
      if (visit(node)) continue;
      const key = this.keyOf(node), next = new Uint8Array(key.length + 1);
      next.set(key);
      return next;
    }
    return null;
  }

  /** Returns a stack of subtrees that together hold all keys ≥ `key`, with the lowest on top. */
  #seek(key: Uint8Array): number[] {
    const words = this.#words, stack: number[] = [], nearest = words[this.#linkTo(key)];
    if (nearest === 0) return stack;
    const position = this.#firstDifference(nearest, key);
    let node = words[this.root];
    while (node < 0 && (position === NO_DIFFERENCE || words[POSITION_AT - node] < position)) {
      const side = sideOf(key, words[POSITION_AT - node]);
      if (side === 0) stack.push(words[1 - node]);
      node = words[side - node];
    }
    if (position === NO_DIFFERENCE || sideOf(key, position) === 0) stack.push(node);
    return stack;
  }

  /**
   * Follows the key's path to a record, or to a branch at or beyond `positionMax`. Returns the
   * address of the word that points to that node.
   */
  #linkTo(key: Uint8Array, positionMax = 2 ** 31): number {
    const words = this.#words;
    let link = this.root;
    for (let node; (node = words[link]) < 0 && words[POSITION_AT - node] < positionMax;) {
      link = sideOf(key, words[POSITION_AT - node]) - node;
    }
    return link;
  }

  /** The first position at which a record's key differs from this one. */
  #firstDifference(record: number, key: Uint8Array): number {
    const length = this.#words[record + this.keyAt], common = Math.min(length, key.length);
    for (let i = 0; i < common; i++) {
      const bits = this.#byteAt(record, i) ^ key[i];
      if (bits !== 0) return i * 16 + Math.clz32(bits) - 23;
    }
    return length === key.length ? NO_DIFFERENCE : common * 16;
  }

  #byteAt(record: number, index: number): number {
    return this.#words[record + this.keyAt + 1 + (index >> 2)] >>> (index & 3) * 8 & 255;
  }
}

function sideOf(key: Uint8Array, position: number): number {
  const index = position >> 4;
  return index < key.length ? (256 | key[index]) >> 8 - (position & 15) & 1 : 0;
}
