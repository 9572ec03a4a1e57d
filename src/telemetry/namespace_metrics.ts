// Each worker's hits and misses by namespace, which is the part of a key before its first `:`.
//
// The table has a fixed number of slots, and uses the Space-Saving algorithm (Metwally, Agrawal, El
// Abbadi 2005). A new name replaces the rarest one and inherits its count, so every name with more
// than 1/SLOTS of all lookups stays. A slot has a seqlock word, the name and its length, and
// float64 counters.
import { NAMESPACE_BYTES_MAX, NAMESPACE_SLOTS, NAMESPACES_REPORTED_MAX } from "../limits.ts";
import { readSequenced, writeSequenced } from "../runtime/seqlock.ts";

const VERSION = 0;
const NAME_BYTES = 1;
const WORDS_PER_SLOT = 2;
const HITS = 0;
const MISSES = 1;
/**
 * The cell with the slot's total lookups, including those of its earlier names. A new name takes
 * the slot with the lowest total.
 */
const TOTAL_LOOKUPS = 2;
/** The number of values computed under a lease, and their total time. */
const COMPUTED = 3;
const COMPUTE_MS = 4;
/** Reads that got a stale value, that got their value by waiting, and that are waiting now. */
const STALE_HITS = 5;
const COALESCED = 6;
const WAITERS = 7;
const CELLS_PER_SLOT = 8;
const READ_TRIES_MAX = 8;
const PROBES_MAX = 4;
const SPACE = 32;
const COLON = 58;

const WORDS_BYTES = NAMESPACE_SLOTS * WORDS_PER_SLOT * 4;
const NAMES_BYTES = NAMESPACE_SLOTS * NAMESPACE_BYTES_MAX;
const TABLE_BYTES = WORDS_BYTES + NAMES_BYTES + NAMESPACE_SLOTS * CELLS_PER_SLOT * 8;

export function createNamespaceMemory(workerCount: number): SharedArrayBuffer {
  return new SharedArrayBuffer(workerCount * TABLE_BYTES);
}

/**
 * Returns the length of the namespace of the key at `[start, end)`, or 0 if it has none. After a
 * control character the key is binary, as Feast's are, and a `:` is only a byte of some number.
 */
export function namespaceBytes(bytes: Uint8Array, start: number, end: number): number {
  const stop = Math.min(end, start + NAMESPACE_BYTES_MAX + 1);
  for (let at = start; at < stop && bytes[at] >= SPACE; at++) {
    if (bytes[at] === COLON) return at - start;
  }
  return 0;
}

class Table {
  readonly words: Int32Array;
  readonly names: Uint8Array;
  readonly cells: Float64Array;

  constructor(memory: SharedArrayBuffer, workerIndex: number) {
    const base = workerIndex * TABLE_BYTES;
    this.words = new Int32Array(memory, base, NAMESPACE_SLOTS * WORDS_PER_SLOT);
    this.names = new Uint8Array(memory, base + WORDS_BYTES, NAMES_BYTES);
    this.cells = new Float64Array(
      memory,
      base + WORDS_BYTES + NAMES_BYTES,
      NAMESPACE_SLOTS * CELLS_PER_SLOT,
    );
  }
}

/** One worker's table. */
export class WorkerNamespaceMetrics {
  readonly #table: Table;
  readonly #slotOf = new Map<number, number>();
  readonly #keyOf = new Int32Array(NAMESPACE_SLOTS);
  #used = 0;

  constructor(memory: SharedArrayBuffer, workerIndex: number) {
    this.#table = new Table(memory, workerIndex);
  }

  /** Counts lookups of a key. A key without `:` belongs to the namespace "". */
  note(bytes: Uint8Array, start: number, end: number, hits: number, misses: number): void {
    const count = namespaceBytes(bytes, start, end);
    const slot = this.#slot(bytes, start, count, hits + misses);
    const cells = this.#table.cells, at = slot * CELLS_PER_SLOT;
    cells[at + HITS] += hits;
    cells[at + MISSES] += misses;
    cells[at + TOTAL_LOOKUPS] += hits + misses;
  }

  /** Records the time that a client took to compute a key's value. */
  noteComputed(bytes: Uint8Array, start: number, end: number, ms: number): void {
    const count = namespaceBytes(bytes, start, end), { cells } = this.#table;
    const at = this.#slot(bytes, start, count, 1) * CELLS_PER_SLOT;
    cells[at + COMPUTED]++;
    cells[at + COMPUTE_MS] += ms;
  }

  noteStaleHit(key: Uint8Array): void {
    this.#add(key, STALE_HITS, 1);
  }

  noteCoalesced(key: Uint8Array): void {
    this.#add(key, COALESCED, 1);
  }

  noteWaiters(key: Uint8Array, change: 1 | -1): void {
    this.#add(key, WAITERS, change);
  }

  #add(key: Uint8Array, cell: number, change: number): void {
    const at = this.#slot(key, 0, namespaceBytes(key, 0, key.length), 1) * CELLS_PER_SLOT;
    const { cells } = this.#table;
    // Clamp at 0, because the namespace may have lost its slot since a waiter was counted.
    cells[at + cell] = Math.max(0, cells[at + cell] + change);
    cells[at + TOTAL_LOOKUPS]++;
  }

  reset(): void {
    for (let slot = 0; slot < this.#used; slot++) this.#clear(slot);
  }

  /** Clears the counters. */
  #clear(slot: number): void {
    const { cells } = this.#table, at = slot * CELLS_PER_SLOT;
    for (const cell of [HITS, MISSES, COMPUTED, COMPUTE_MS, STALE_HITS, COALESCED]) {
      cells[at + cell] = 0;
    }
  }

  #slot(bytes: Uint8Array, start: number, count: number, weight: number): number {
    let key = count;
    for (let i = 0; i < count; i++) key = Math.imul(key ^ bytes[start + i], 0x01000193);
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const slot = this.#slotOf.get(key);
      if (slot === undefined) return this.#allocateSlot(key, bytes, start, count);
      if (this.#isNamed(slot, bytes, start, count)) return slot;
      key = Math.imul(key ^ 0x9e3779b9, 0x85ebca6b);
    }
    // Names that were crafted to collide share a slot.
    return weight > 0 ? this.#slotOf.get(key) ?? 0 : 0;
  }

  #isNamed(slot: number, bytes: Uint8Array, start: number, count: number): boolean {
    const { words, names } = this.#table;
    if (words[slot * WORDS_PER_SLOT + NAME_BYTES] !== count) return false;
    const at = slot * NAMESPACE_BYTES_MAX;
    for (let i = 0; i < count; i++) if (names[at + i] !== bytes[start + i]) return false;
    return true;
  }

  /** Allocates a free slot, or that of the rarest name. */
  #allocateSlot(key: number, bytes: Uint8Array, start: number, count: number): number {
    const { words, names, cells } = this.#table;
    let slot = 0;
    if (this.#used < NAMESPACE_SLOTS) slot = this.#used++;
    else {
      for (let each = 1; each < NAMESPACE_SLOTS; each++) {
        if (
          cells[each * CELLS_PER_SLOT + TOTAL_LOOKUPS] <
          cells[slot * CELLS_PER_SLOT + TOTAL_LOOKUPS]
        ) slot = each;
      }
      this.#slotOf.delete(this.#keyOf[slot]);
    }
    this.#slotOf.set(key, slot);
    this.#keyOf[slot] = key;
    writeSequenced(words, slot * WORDS_PER_SLOT + VERSION, () => {
      words[slot * WORDS_PER_SLOT + NAME_BYTES] = count;
      names.set(bytes.subarray(start, start + count), slot * NAMESPACE_BYTES_MAX);
      this.#clear(slot);
      cells[slot * CELLS_PER_SLOT + WAITERS] = 0;
    });
    return slot;
  }
}

/**
 * The counters of one namespace. Hits and misses are estimates, because only some batches are
 * counted.
 */
export interface NamespaceLookups {
  readonly name: string;
  readonly hits: number;
  readonly misses: number;
  /** The mean time to compute a value under a lease, or 0 if none was. */
  readonly computeMs: number;
  /** The number of values computed under a lease. This count and those below are exact. */
  readonly computed: number;
  readonly staleHits: number;
  readonly coalesced: number;
  readonly waiters: number;
}

/** The tables of all workers. */
export class NamespaceMetrics {
  readonly #tables: readonly Table[];

  constructor(memory: SharedArrayBuffer, workerCount: number) {
    this.#tables = Array.from({ length: workerCount }, (_, i) => new Table(memory, i));
  }

  /** Returns the namespaces with the most lookups first. */
  top(): NamespaceLookups[] {
    const byName = new Map<string, Float64Array>();
    for (const table of this.#tables) {
      for (let slot = 0; slot < NAMESPACE_SLOTS; slot++) {
        // Slots are taken in order, and one that was never written has no version.
        if (table.words[slot * WORDS_PER_SLOT + VERSION] === 0) break;
        const name = nameAt(table, slot);
        if (name === null) continue;
        const cells = table.cells.subarray(slot * CELLS_PER_SLOT, (slot + 1) * CELLS_PER_SLOT);
        if (cells.every((value, cell) => value === 0 || cell === TOTAL_LOOKUPS)) continue;
        const sums = byName.get(name) ?? new Float64Array(CELLS_PER_SLOT);
        byName.set(name, sums.map((sum, cell) => sum + cells[cell]));
      }
    }
    return [...byName]
      .map(([name, sums]) => ({
        name,
        hits: sums[HITS],
        misses: sums[MISSES],
        computeMs: sums[COMPUTED] === 0 ? 0 : sums[COMPUTE_MS] / sums[COMPUTED],
        computed: sums[COMPUTED],
        staleHits: sums[STALE_HITS],
        coalesced: sums[COALESCED],
        waiters: sums[WAITERS],
      }))
      .sort((a, b) => b.hits + b.misses - a.hits - a.misses)
      .slice(0, NAMESPACES_REPORTED_MAX);
  }
}

const decoder = new TextDecoder();

/** Returns a slot's name, or null if the slot is unused or changes too often to be read. */
function nameAt({ words, names }: Table, slot: number): string | null {
  const at = slot * NAMESPACE_BYTES_MAX;
  const copy = () =>
    names.slice(at, at + Math.min(NAMESPACE_BYTES_MAX, words[slot * WORDS_PER_SLOT + NAME_BYTES]));
  const read = readSequenced(words, slot * WORDS_PER_SLOT + VERSION, READ_TRIES_MAX, copy);
  return read === null || read.sequence === 0 ? null : decoder.decode(read.value);
}
