// A compact estimate of how often each key of a shard was accessed recently.
//
// It is a count-min sketch with conservative update (Cormode and Muthukrishnan, 2005; Estan and
// Varghese, 2002) and 4-bit counters, as in TinyLFU (Einziger, Friedman, Manes, ACM Transactions on
// Storage 13, 2017). A key has one counter in each of four rows, and its estimate is their minimum.
// All counters are halved after USES_PER_KEY_PER_HALVING accesses per key.
//
// Differences from the paper:
//   - A key's four rows share one cache line of 128 counters (as in the blocked Bloom filters of
//     Putze, Sanders and Singler, 2007), so an access costs one cache miss instead of four.
//   - There is no doorkeeper. A line serves ENTRIES_PER_BLOCK keys, including the rare ones.
//   - Counters are halved in slices. Estimates from a pending slice are halved when they are read.
//   - The sketch grows with the shard by appending a copy of itself, which preserves all estimates.
//
// Threads write without a lock. Each update is one aligned load and store, so a race loses one
// count, or undoes one halving of eight counters. Both only blur the estimate. A counter never
// overflows into its neighbour, because the increment applies to the loaded value, which was below
// 15. A torn hash counts for another key. This memory is never reused for anything else.

// Word offsets. Words that every access reads are in a rarely written cache line.
const BLOCK_MASK_AT = 12;
/** The number of the next block to halve, plus 1. It is 0 if no halving is in progress. */
const AGEING_CURSOR_AT = 13;
const USE_COUNT_AT = 28;
/** The head and tail counters of the admission window. See `admission_window.ts`. */
export const WINDOW_HEAD = 29;
export const WINDOW_TAIL = 30;
const BLOCKS_AT = 44;
const BLOCK_WORDS = 16;
const ROW_WORDS = 4;
const COUNT_MAX = 15;
const INITIAL_BLOCKS = 64;
/** Keys per block of 128 counters, which is 4 bytes per key. */
const ENTRIES_PER_BLOCK = 16;
/**
 * The maximum number of blocks, which is enough for 4 million keys per shard. More keys share
 * counters. The last doubling copies 8 MiB under the lock, in about 2 ms.
 */
const BLOCKS_MAX = 2 ** 18;
/** Counters are halved after this many accesses per key. The paper calls this ratio W / C. */
const USES_PER_KEY_PER_HALVING = 10;
/** Blocks halved per lock acquisition: 32 KiB, a few µs. */
const BLOCKS_HALVED_PER_LOCK = 512;
/** Threads report accesses in batches of this size, to save Atomics operations. */
const USES_PER_REPORT = 64;

/** One thread's view of the sketch, with the accesses that it has not yet reported. */
export interface SketchView {
  readonly sketch: Int32Array<SharedArrayBuffer>;
  readonly addressShift: number;
  unreportedUses: number;
}

/** Returns the most blocks that a shard's sketch may have. `arenaBytes` must be a power of two. */
export function sketchBlocksMax(arenaBytes: number): number {
  return Math.max(INITIAL_BLOCKS, Math.min(BLOCKS_MAX, arenaBytes / 1024));
}

/** Returns the offset of the word after the sketch's last block. */
export function sketchEnd(arenaBytes: number): number {
  return BLOCKS_AT + sketchBlocksMax(arenaBytes) * BLOCK_WORDS;
}

/** Empties the sketch and sizes it for `entries` keys. */
export function clearSketch(sketch: Int32Array, entries: number, blocksMax: number): void {
  const before = sketch[BLOCK_MASK_AT] + 1;
  let blocks = INITIAL_BLOCKS;
  while (blocks < blocksMax && blocks * ENTRIES_PER_BLOCK < entries) blocks *= 2;
  sketch.fill(0, BLOCKS_AT, BLOCKS_AT + Math.max(before, blocks) * BLOCK_WORDS);
  sketch[BLOCK_MASK_AT] = blocks - 1;
  sketch[AGEING_CURSOR_AT] = 0;
  Atomics.store(sketch, USE_COUNT_AT, 0);
}

/** Returns the sketch's resident size. */
export function sketchBytes(sketch: Int32Array): number {
  const blocks = sketch[BLOCK_MASK_AT] + 1;
  return blocks === 1 ? 0 : (BLOCKS_AT + blocks * BLOCK_WORDS) * 4;
}

/** Counts an access to the key with this hash. Takes no lock. */
export function countUse(view: SketchView, hash: number): void {
  const { sketch } = view;
  const block = BLOCKS_AT + ((hash >>> view.addressShift) & sketch[BLOCK_MASK_AT]) * BLOCK_WORDS;
  const rows = rowBits(hash);
  const at0 = block + ((rows >>> 3) & 3), shift0 = (rows & 7) << 2;
  const at1 = block + ROW_WORDS + ((rows >>> 8) & 3), shift1 = ((rows >>> 5) & 7) << 2;
  const at2 = block + ROW_WORDS * 2 + ((rows >>> 13) & 3), shift2 = ((rows >>> 10) & 7) << 2;
  const at3 = block + ROW_WORDS * 3 + ((rows >>> 18) & 3), shift3 = ((rows >>> 15) & 7) << 2;
  const word0 = sketch[at0], word1 = sketch[at1], word2 = sketch[at2], word3 = sketch[at3];
  const count0 = (word0 >>> shift0) & COUNT_MAX, count1 = (word1 >>> shift1) & COUNT_MAX;
  const count2 = (word2 >>> shift2) & COUNT_MAX, count3 = (word3 >>> shift3) & COUNT_MAX;
  const least = Math.min(count0, count1, count2, count3);
  if (least < COUNT_MAX) {
    if (count0 === least) sketch[at0] = word0 + (1 << shift0);
    if (count1 === least) sketch[at1] = word1 + (1 << shift1);
    if (count2 === least) sketch[at2] = word2 + (1 << shift2);
    if (count3 === least) sketch[at3] = word3 + (1 << shift3);
  }
  if (++view.unreportedUses >= USES_PER_REPORT) {
    Atomics.add(sketch, USE_COUNT_AT, view.unreportedUses);
    view.unreportedUses = 0;
  }
}

/** Returns a key's recent access count, 0 to 15. It rarely underestimates. */
export function estimateUses(view: SketchView, hash: number): number {
  const { sketch } = view;
  const number = (hash >>> view.addressShift) & sketch[BLOCK_MASK_AT];
  const block = BLOCKS_AT + number * BLOCK_WORDS, rows = rowBits(hash);
  const least = Math.min(
    (sketch[block + ((rows >>> 3) & 3)] >>> ((rows & 7) << 2)) & COUNT_MAX,
    (sketch[block + ROW_WORDS + ((rows >>> 8) & 3)] >>> (((rows >>> 5) & 7) << 2)) & COUNT_MAX,
    (sketch[block + ROW_WORDS * 2 + ((rows >>> 13) & 3)] >>> (((rows >>> 10) & 7) << 2)) &
      COUNT_MAX,
    (sketch[block + ROW_WORDS * 3 + ((rows >>> 18) & 3)] >>> (((rows >>> 15) & 7) << 2)) &
      COUNT_MAX,
  );
  const ageing = sketch[AGEING_CURSOR_AT];
  return ageing !== 0 && number >= ageing - 1 ? least >>> 1 : least;
}

/** Whether `growOrAgeSketch()` has work. */
export function isSketchDue(sketch: Int32Array, entries: number, blocksMax: number): boolean {
  const blocks = sketch[BLOCK_MASK_AT] + 1;
  return sketch[AGEING_CURSOR_AT] !== 0 ||
    blocks < blocksMax && blocks * ENTRIES_PER_BLOCK < entries ||
    Atomics.load(sketch, USE_COUNT_AT) >= usesPerHalving(entries);
}

/**
 * Grows the sketch or halves a slice of its counters, if either is due. Requires the write lock.
 */
export function growOrAgeSketch(sketch: Int32Array, entries: number, blocksMax: number): void {
  const blocks = sketch[BLOCK_MASK_AT] + 1;
  if (sketch[AGEING_CURSOR_AT] === 0) {
    if (blocks < blocksMax && blocks * ENTRIES_PER_BLOCK < entries) {
      sketch.copyWithin(
        BLOCKS_AT + blocks * BLOCK_WORDS,
        BLOCKS_AT,
        BLOCKS_AT + blocks * BLOCK_WORDS,
      );
      Atomics.store(sketch, BLOCK_MASK_AT, blocks * 2 - 1);
      return;
    }
    const sample = usesPerHalving(entries);
    if (Atomics.load(sketch, USE_COUNT_AT) < sample) return;
    Atomics.store(sketch, USE_COUNT_AT, sample >>> 1);
    sketch[AGEING_CURSOR_AT] = 1;
  }
  const first = sketch[AGEING_CURSOR_AT] - 1,
    end = Math.min(blocks, first + BLOCKS_HALVED_PER_LOCK);
  const last = BLOCKS_AT + end * BLOCK_WORDS;
  for (let at = BLOCKS_AT + first * BLOCK_WORDS; at < last; at++) {
    sketch[at] = (sketch[at] >>> 1) & 0x77777777;
  }
  sketch[AGEING_CURSOR_AT] = end === blocks ? 0 : end + 1;
}

/** Returns the number of accesses after which counters are halved. */
function usesPerHalving(entries: number): number {
  return USES_PER_KEY_PER_HALVING * Math.max(entries, ENTRIES_PER_BLOCK);
}

/**
 * Returns four 5-bit counter indexes, one per row. The hash is mixed again, because the keys of one
 * block share many hash bits.
 */
function rowBits(hash: number): number {
  let mixed = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  mixed = Math.imul(mixed ^ (mixed >>> 12), 0x297a2d39);
  return mixed ^ (mixed >>> 15);
}
