// A compact list of names copied from the store, such as scanned keys or set members.
//
// Names are packed into chunks. Each is stored as one word with its length in bytes, followed by
// the name padded to whole words. A position combines a chunk number and a word offset.
import { pooledWords } from "../bytes/pooled_arrays.ts";
import { createWordMemory, pooledWordMemory, type WordMemory } from "../bytes/word_memory.ts";
import type { Store } from "../store/store.ts";

const CHUNK_BITS = 16;
const CHUNK_WORDS = 1 << CHUNK_BITS;
/**
 * The size of the first chunk. It is small because most lists are short; later chunks are larger.
 */
const FIRST_CHUNK_WORDS = 128;
const KEPT_CHUNK_WORDS_MAX = 512;
/** Padding after the last name, because names are read up to 3 bytes past their end. */
const SLACK_WORDS = 1;
/** The initial size of the hash table, a power of two. Each entry has two words. */
const INITIAL_TABLE_SIZE = 64;
/**
 * 2^32 divided by the golden ratio. Large sets are iterated in the order of their hashes' low bits.
 * Without scattering, those would fill the table from one end and make probe sequences very long.
 */
const SCATTER = 0x9e3779b1;

const EMPTY_MEMORY = createWordMemory(0), NO_TABLE = new Int32Array(0);

interface Chunk extends WordMemory {
  filled: number;
}

export class NameList {
  count = 0;
  /** The memory used by the names and their lengths. */
  usedBytes = 0;
  /** The name that `next()` found: bytes `[start, end)` of `memory`. `start` is a multiple of 4. */
  memory: WordMemory = EMPTY_MEMORY;
  start = 0;
  end = 0;

  readonly #store: Store;
  readonly #chunks: Chunk[] = [];
  /** A hash table of the names from `add()`. Each entry is a hash and a position + 1. */
  #table = NO_TABLE;
  #tableCount = 0;
  /** The position of the iterator. */
  #chunk = 0;
  #next = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  /**
   * Adds a name unless it is a duplicate, and returns whether it was added. `start` is a multiple
   * of 4.
   */
  add(memory: WordMemory, start: number, nameBytes: number): boolean {
    if (this.#table === NO_TABLE) this.#table = pooledWords(INITIAL_TABLE_SIZE * 2);
    const hash = this.#store.hash(memory.view, start, start + nameBytes, 0), table = this.#table;
    const mask = table.length / 2 - 1;
    let entry = Math.imul(hash, SCATTER) >>> Math.clz32(mask);
    for (; table[entry * 2 + 1] !== 0; entry = (entry + 1) & mask) {
      if (table[entry * 2] !== hash) continue;
      if (this.#equalsAt(table[entry * 2 + 1] - 1, memory.u8, start, nameBytes)) return false;
    }
    table[entry * 2] = hash;
    table[entry * 2 + 1] = this.push(memory, start, nameBytes) + 1;
    if (++this.#tableCount * 2 > mask) this.#growTable();
    return true;
  }

  /** Adds a name without checking for duplicates, and returns its position. */
  push(memory: WordMemory, start: number, nameBytes: number): number {
    const words = (nameBytes + 3) >> 2, from = start >> 2, { i32 } = memory;
    let chunk = this.#chunks[this.#chunks.length - 1];
    if (chunk === undefined || chunk.filled + 1 + words + SLACK_WORDS > chunk.i32.length) {
      chunk = this.#addChunk(words + 1 + SLACK_WORDS);
    }
    const at = chunk.filled, to = chunk.i32;
    to[at] = nameBytes;
    for (let i = 0; i < words; i++) to[at + 1 + i] = i32[from + i];
    chunk.filled = at + 1 + words;
    this.count++;
    this.usedBytes += 4 + words * 4;
    return ((this.#chunks.length - 1) << CHUNK_BITS) + at;
  }

  /** Empties the list for reuse. It keeps at most one small chunk. */
  clear(): void {
    const chunks = this.#chunks;
    while (chunks.length > 0 && chunks.at(-1)!.i32.length > KEPT_CHUNK_WORDS_MAX) chunks.pop();
    if (chunks.length > 1) chunks.splice(0, chunks.length - 1);
    if (chunks.length > 0) chunks[0].filled = 0;
    this.count = this.usedBytes = this.#tableCount = 0;
    this.#table = NO_TABLE;
    this.memory = EMPTY_MEMORY;
  }

  /** Restarts the iterator. */
  rewind(): void {
    this.#chunk = 0;
    this.#next = 0;
  }

  /** Advances in insertion order. Returns false at the end. */
  next(): boolean {
    while (this.#chunk < this.#chunks.length) {
      const chunk = this.#chunks[this.#chunk], at = this.#next;
      if (at < chunk.filled) {
        this.memory = chunk;
        this.start = at * 4 + 4;
        this.end = this.start + chunk.i32[at];
        this.#next = at + 1 + ((chunk.i32[at] + 3) >> 2);
        return true;
      }
      this.#chunk++;
      this.#next = 0;
    }
    return false;
  }

  get bytes(): Uint8Array {
    return this.memory.u8;
  }

  get view(): DataView {
    return this.memory.view;
  }

  #equalsAt(position: number, u8: Uint8Array, start: number, nameBytes: number): boolean {
    const chunk = this.#chunks[position >>> CHUNK_BITS], at = position & (CHUNK_WORDS - 1);
    if (chunk.i32[at] !== nameBytes) return false;
    for (let i = 0; i < nameBytes; i++) {
      if (chunk.u8[at * 4 + 4 + i] !== u8[start + i]) return false;
    }
    return true;
  }

  #addChunk(wordsMin: number): Chunk {
    const lastWords = this.#chunks.at(-1)?.i32.length ?? FIRST_CHUNK_WORDS / 4;
    const memory = pooledWordMemory(Math.max(Math.min(CHUNK_WORDS, lastWords * 4), wordsMin));
    const chunk = { i32: memory.i32, u8: memory.u8, view: memory.view, filled: 0 };
    this.#chunks.push(chunk);
    return chunk;
  }

  #growTable(): void {
    const old = this.#table, table = pooledWords(old.length * 2), mask = table.length / 2 - 1;
    for (let i = 0; i < old.length; i += 2) {
      if (old[i + 1] === 0) continue;
      let entry = Math.imul(old[i], SCATTER) >>> Math.clz32(mask);
      while (table[entry * 2 + 1] !== 0) entry = (entry + 1) & mask;
      table[entry * 2] = old[i];
      table[entry * 2 + 1] = old[i + 1];
    }
    this.#table = table;
  }
}
