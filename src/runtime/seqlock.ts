// The seqlock protocol, and the memory barriers that lock-free readers need on a weakly ordered
// processor such as arm64.
//
// x86-64 keeps loads in order and stores in order, so there every barrier below is compiled away.
// On arm64, V8 emits a load-acquire (LDAR) for `Atomics.load` and a store-release (STLR) for
// `Atomics.store`, which order accesses as follows:
//
//   nothing after a load-acquire moves before it
//   nothing before a store-release moves after it
//   a load-acquire never moves before an earlier store-release, so the pair is a full barrier
//
// A read-modify-write is a load-acquire and a store-release. Without Arm's LSE extension the two
// are separate instructions, and later plain accesses may pass the store.
//
// tests/unit/runtime/memory_order_test.ts enumerates the orders that these rules allow for every
// user of this module.
import { platform } from "./platform.ts";

const IS_WEAK = platform.isWeaklyOrdered;

/**
 * A word in the middle of a thread-local buffer, so that storing to it moves no cache line between
 * cores.
 */
const SCRATCH_WORD = 32;
const scratch = new Int32Array(new SharedArrayBuffer(2 * SCRATCH_WORD * 4));

/**
 * Loads a word that publishes other data. Later loads see all stores that preceded the store to
 * this word.
 */
export function loadAcquire(words: Int32Array, index: number): number {
  return IS_WEAK ? Atomics.load(words, index) : words[index];
}

/**
 * A barrier that keeps later accesses from moving before the read-modify-write that marks a
 * sequence as changing. Call it right after that operation.
 */
export function afterMark(words: Int32Array, index: number): void {
  if (IS_WEAK) Atomics.load(words, index);
}

/**
 * Loads a sequence number after all earlier loads have completed. This is the check at the end of
 * an optimistic read.
 */
export function loadAfterReads(words: Int32Array, index: number): number {
  if (IS_WEAK) Atomics.store(scratch, SCRATCH_WORD, 0);
  // An atomic load is needed on x86-64 too, because the compiler merges and moves plain loads.
  return Atomics.load(words, index);
}

/**
 * Loads a float64, for which Atomics has no operation, in program order with the accesses around
 * it.
 */
export function loadFloat(cells: Float64Array, index: number): number {
  if (IS_WEAK) fullBarrier();
  const value = cells[index];
  if (IS_WEAK) fullBarrier();
  return value;
}

/** Stores a float64 in program order with the accesses around it. */
export function storeFloat(cells: Float64Array, index: number, value: number): void {
  if (IS_WEAK) fullBarrier();
  cells[index] = value;
  if (IS_WEAK) fullBarrier();
}

function fullBarrier(): void {
  Atomics.store(scratch, SCRATCH_WORD, 0);
  Atomics.load(scratch, SCRATCH_WORD);
}

/** Runs `write` while the sequence at `index` is odd. Only one thread may write. */
export function writeSequenced(words: Int32Array, index: number, write: () => void): void {
  Atomics.add(words, index, 1);
  afterMark(words, index);
  write();
  Atomics.add(words, index, 1);
}

/**
 * Runs `copy` until no `writeSequenced()` overlapped it, and returns its result with the sequence
 * (0: never written). Null after `triesMax` attempts. `copy` may see torn data, so it must only
 * copy.
 */
export function readSequenced<T>(
  words: Int32Array,
  index: number,
  triesMax: number,
  copy: () => T,
): { readonly value: T; readonly sequence: number } | null {
  for (let tries = 0; tries < triesMax; tries++) {
    const sequence = Atomics.load(words, index);
    if ((sequence & 1) !== 0) continue;
    const value = copy();
    if (loadAfterReads(words, index) === sequence) return { value, sequence };
  }
  return null;
}
