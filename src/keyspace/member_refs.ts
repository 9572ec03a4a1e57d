// The result of a set or sorted-set operation, as references to the members of its sources.
//
// A member takes 24 bytes here, whatever its length. The references are valid until a source
// changes or its lock is released. Storing the result leaves the sources in place until the new
// value is complete. Only a thread's newest result is valid, because short ones share their arrays.
import { grown } from "../bytes/grown_array.ts";
import { pooledFloats, pooledWords } from "../bytes/pooled_arrays.ts";
import { comparePieces, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { createWordMemory, pooledWordMemory, type WordMemory } from "../bytes/word_memory.ts";
import {
  isOutsideName,
  type MemberSet,
  NameReader,
  outsideName,
  type ShardBank,
  type SortedSet,
  type Store,
  stubHash,
} from "../store/store.ts";
import type { KeyAccess } from "./key_access.ts";
import { replyName } from "./long_names.ts";

/**
 * The word offsets within a member's reference, and its size. MEMORY holds an index into
 * `#memories`, and HASH is set by `dropDuplicate()`.
 */
const MEMORY = 0, WORD = 1, BYTES = 2, HASH = 3, REF_WORDS = 4;
const CAPACITY_MIN = 64;
/** Integer sets store no text, so their members are copied into chunks of this size. */
const TEXT_CHUNK_WORDS = 256;
/**
 * The multiplier for Fibonacci hashing. Large sets are iterated in the order of their hashes' low
 * bits, so using those bits directly would cluster the members in the table.
 */
const SCATTER = 0x9e3779b1;
const EMPTY_MEMORY = createWordMemory(0);
const NO_TABLE = new Int32Array(0);
/** The arrays of a short result. Allocating them would take a fifth of its command's time. */
const sharedScores = new Float64Array(CAPACITY_MIN);
const sharedRefs = new Int32Array(CAPACITY_MIN * REF_WORDS);
const sharedTable = new Int32Array(CAPACITY_MIN * 2);

export class MemberRefs {
  count = 0;
  /** The total length of all members. */
  lengthBytes = 0;
  /** The member that `next()` has moved to is `bytes[start..end)`. */
  bytes: Uint8Array = EMPTY_MEMORY.u8;
  view: DataView = EMPTY_MEMORY.view;
  start = 0;
  end = 0;

  readonly #store: Store;
  readonly #memories: WordMemory[] = [];
  readonly #names = new NameReader();
  #refs: Int32Array;
  #scores: Float64Array;
  /** An open-addressing hash table of member numbers + 1. 0 marks an empty slot. */
  #table = NO_TABLE;
  /** Member numbers by rank. Null while the order is that of insertion. */
  #order: Int32Array | null = null;
  #text = EMPTY_MEMORY;
  #textWords = 0;
  #cursor = 0;

  /**
   * `expected` is the likely number of members. Unused capacity is never touched, so it takes no
   * physical memory.
   */
  constructor(store: Store, expected: number) {
    this.#store = store;
    const isShort = expected < CAPACITY_MIN;
    this.#scores = isShort ? sharedScores : pooledFloats(expected + 1);
    this.#refs = isShort ? sharedRefs : pooledWords((expected + 1) * REF_WORDS);
  }

  // ---- building ---------------------------------------------------------------------------------

  /** Appends the current member of a sorted set. */
  addFound({ bank, location }: SortedSet, score: number): void {
    this.#push(bank, location.word, location.bytes, score);
  }

  /** Appends the current member of a set. */
  addMember(set: MemberSet, score = 0): void {
    const bytes = set.end - set.start;
    if (!set.isIntegerSet) return this.#push(set.bank, set.nameWord, bytes, score);
    const words = (bytes + 3) >>> 2, from = set.memory.i32;
    if (this.#textWords + words >= this.#text.i32.length) {
      this.#text = pooledWordMemory(TEXT_CHUNK_WORDS);
      this.#textWords = 0;
    }
    this.#push(this.#text, this.#textWords, bytes, score);
    for (let i = 0; i < words; i++) this.#text.i32[this.#textWords++] = from[i];
  }

  #push(memory: WordMemory, word: number, bytes: number, score: number): void {
    const memories = this.#memories, number = this.count++, at = number * REF_WORDS;
    if (number === this.#scores.length) this.#grow();
    if (memories.length === 0 || memories[memories.length - 1] !== memory) memories.push(memory);
    const refs = this.#refs;
    refs[at + MEMORY] = memories.length - 1;
    refs[at + WORD] = word;
    refs[at + BYTES] = bytes;
    this.#scores[number] = score;
    this.lengthBytes += bytes;
  }

  #grow(): void {
    this.#scores = grown(this.#scores, this.#scores.length * 2, pooledFloats);
    this.#refs = grown(this.#refs, this.#scores.length * REF_WORDS, pooledWords);
    this.#table = NO_TABLE;
  }

  /**
   * Removes the last member if it equals an earlier one, and returns the earlier one's index.
   * Otherwise returns −1. Call it after every append or not at all, and only before `sort()`.
   */
  dropDuplicate(): number {
    const refs = this.#refs, last = this.count - 1, at = last * REF_WORDS;
    const { i32, view } = this.#memoryOf(last), word = refs[at + WORD], bytes = refs[at + BYTES];
    const hash = refs[at + HASH] = isOutsideName(bytes)
      ? stubHash(i32, word)
      : this.#store.hash(view, word * 4, word * 4 + bytes, 0);
    if (this.#table === NO_TABLE) this.#buildTable(last);
    const table = this.#table, mask = table.length - 1;
    let slot = slotOf(hash, mask);
    for (; table[slot] !== 0; slot = (slot + 1) & mask) {
      const other = table[slot] - 1;
      if (refs[other * REF_WORDS + HASH] !== hash || this.#compareNames(other, last) !== 0) {
        continue;
      }
      this.count--;
      this.lengthBytes -= bytes;
      return other;
    }
    table[slot] = last + 1;
    return -1;
  }

  /** Indexes the first `count` members. The table is sized to be at most two thirds full. */
  #buildTable(count: number): void {
    const table = this.#refs === sharedRefs
      ? sharedTable.fill(0)
      : pooledWords(1 << 32 - Math.clz32(Math.ceil(this.#scores.length * 1.5) - 1));
    const mask = table.length - 1;
    for (let number = 0; number < count; number++) {
      let slot = slotOf(this.#refs[number * REF_WORDS + HASH], mask);
      while (table[slot] !== 0) slot = (slot + 1) & mask;
      table[slot] = number + 1;
    }
    this.#table = table;
  }

  setScore(index: number, score: number): void {
    this.#scores[this.#numberAt(index)] = score;
  }

  // ---- ordering ---------------------------------------------------------------------------------

  /** Orders the members by score, then by their bytes. */
  sort(): this {
    this.#table = NO_TABLE;
    if (this.areInOrder()) return this;
    // A natural merge sort, because each source contributes a run that is mostly in order.
    const { count } = this, ends = pooledWords(count);
    let from = pooledWords(count), into = pooledWords(count), runs = 0;
    for (let i = 0; i < count; i++) {
      from[i] = i;
      if (i + 1 === count || this.#compare(i, i + 1) > 0) ends[runs++] = i + 1;
    }
    for (; runs > 1; runs = (runs + 1) >> 1, [from, into] = [into, from]) {
      for (let run = 0, start = 0; run < runs; run += 2) {
        const end = ends[Math.min(run + 1, runs - 1)];
        this.#merge(from, start, ends[run], end, into);
        start = ends[run >> 1] = end;
      }
    }
    this.#order = from;
    return this;
  }

  /** Merges the runs `[start, middle)` and `[middle, end)` of `from` into `into`. */
  #merge(from: Int32Array, start: number, middle: number, end: number, into: Int32Array): void {
    for (let at = start, left = start, right = middle; at < end; at++) {
      const isLeft = right === end || left < middle && this.#compare(from[left], from[right]) <= 0;
      into[at] = isLeft ? from[left++] : from[right++];
    }
  }

  areInOrder(): boolean {
    if (this.#order !== null) return true;
    for (let i = 1; i < this.count; i++) if (this.#compare(i - 1, i) >= 0) return false;
    return true;
  }

  #compare(a: number, b: number): number {
    const score = this.#scores[a], other = this.#scores[b];
    return score < other ? -1 : score > other ? 1 : this.#compareNames(a, b);
  }

  #compareNames(a: number, b: number): number {
    const refs = this.#refs, bytesA = refs[a * REF_WORDS + BYTES];
    const bytesB = refs[b * REF_WORDS + BYTES], shared = Math.min(bytesA, bytesB);
    if (isOutsideName(bytesA) || isOutsideName(bytesB)) {
      const first = this.#piecesOf(a), second = this.#piecesOf(b);
      const count = Math.min(first.lengthBytes, second.lengthBytes);
      return comparePieces(first, second, count) || bytesA - bytesB;
    }
    const first = this.#memoryOf(a).u8, second = this.#memoryOf(b).u8;
    const startA = refs[a * REF_WORDS + WORD] * 4, startB = refs[b * REF_WORDS + WORD] * 4;
    for (let i = 0; i < shared; i++) {
      const difference = first[startA + i] - second[startB + i];
      if (difference !== 0) return difference;
    }
    return bytesA - bytesB;
  }

  #piecesOf(number: number): PiecewiseBytes & { readonly lengthBytes: number } {
    const memory = this.#memoryOf(number), word = this.#refs[number * REF_WORDS + WORD];
    const lengthBytes = this.#refs[number * REF_WORDS + BYTES];
    if (isOutsideName(lengthBytes)) return outsideName(memory as ShardBank, word);
    const bytes = memory.u8.subarray(word * 4, word * 4 + lengthBytes);
    return { lengthBytes, piece: (offset, count) => bytes.subarray(offset, offset + count) };
  }

  // ---- reading ----------------------------------------------------------------------------------

  /**
   * Returns the view that holds member `index`, from `startOf()` to `endOf()`. It is valid until
   * the next call.
   */
  viewOf(index: number): DataView {
    return this.#read(index).view;
  }

  startOf(index: number): number {
    const at = this.#numberAt(index) * REF_WORDS;
    return isOutsideName(this.#refs[at + BYTES]) ? 0 : this.#refs[at + WORD] * 4;
  }

  endOf(index: number): number {
    return this.startOf(index) + this.#refs[this.#numberAt(index) * REF_WORDS + BYTES];
  }

  scoreOf(index: number): number {
    return this.#scores[this.#numberAt(index)];
  }

  reply(c: KeyAccess, index: number): void {
    const number = this.#numberAt(index), at = number * REF_WORDS, memory = this.#memoryOf(number);
    const word = this.#refs[at + WORD], bytes = this.#refs[at + BYTES];
    if (isOutsideName(bytes)) replyName(c, memory as ShardBank, word, bytes);
    else c.reply.bulkWords(memory.i32, memory.u8, word * 4, bytes);
  }

  rewind(): void {
    this.#cursor = 0;
  }

  /** Moves to the next member. Returns false at the end. */
  next(): boolean {
    if (this.#cursor === this.count) return false;
    const index = this.#cursor++, memory = this.#read(index);
    this.bytes = memory.u8;
    this.view = memory.view;
    this.start = this.startOf(index);
    this.end = this.endOf(index);
    return true;
  }

  #read(index: number): WordMemory {
    const number = this.#numberAt(index), at = number * REF_WORDS, memory = this.#memoryOf(number);
    const bytes = this.#refs[at + BYTES];
    if (!isOutsideName(bytes)) return memory;
    return this.#names.read(memory as ShardBank, this.#refs[at + WORD], bytes);
  }

  #numberAt(index: number): number {
    return this.#order === null ? index : this.#order[index];
  }

  /**
   * Returns the memory that holds a member. For a member that is stored outside its segment, this
   * is always the bank of its stub.
   */
  #memoryOf(number: number): WordMemory {
    return this.#memories[this.#refs[number * REF_WORDS + MEMORY]];
  }
}

function slotOf(hash: number, mask: number): number {
  return Math.imul(hash, SCATTER) >>> Math.clz32(mask);
}
