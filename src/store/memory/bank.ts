// Banks: the page allocator that shards share.
//
// A bank is a range of 64 KiB pages, reserved once. Each page has one owner at a time. Pages are
// allocated from an atomic bitmap without a lock, lowest first, so resident memory never exceeds
// the peak of all shards together. A lock-free reader may still see a page that now belongs to
// another shard. That is safe: freeing the page was a write to the old shard, so the reader's
// validation fails.
//
// Page numbers run through all banks. The first banks are home banks, and each shard keeps its
// records in one of them. Blocks and remote slots (`remote_slot.ts`) go to the emptiest home bank,
// so the banks fill evenly however large a key is. The other banks are used once the home banks are
// nearly full, as when `maxmemory` was raised and clients and the WAL hold many values.
import { createSharedBytes, openSharedMemory, type SharedBytes } from "../../bytes/shared_copy.ts";
import * as L from "../layout.ts";
import { readVariable } from "../../runtime/environment.ts";
import { powerOfTwo, REMOTE_PARTS_VARIABLE } from "../store_plan.ts";

/** The shared memory of all banks. It can be posted to another thread. */
export interface BankMemory {
  readonly arenas: readonly SharedBytes[];
  /** The descriptors of all pages. */
  readonly pages: SharedArrayBuffer;
  /** For each bank, three counters and a bitmap of allocated pages. */
  readonly taken: SharedArrayBuffer;
  /** The number of home banks, which hold the shards' records. */
  readonly homeCount: number;
  /** For tests: whether all payloads go to the last two banks. */
  readonly forcesRemote: boolean;
}

// Word offsets in a bank's part of `taken`. The bitmap starts in a separate cache line.
/** The number of pages in use. */
const USED_PAGES_AT = 0;
/** One above the highest page that was ever in use. */
const HIGH_WATER_AT = 1;
/** The number of free pages below the high-water mark that were returned to the system. */
const RELEASED_PAGES_AT = 2;
const LINE_WORDS = 16;
const BITMAP_AT = LINE_WORDS;
/**
 * The fill level of a home bank above which blocks go to other banks. The rest is left for records,
 * which cannot use another bank.
 */
const HOME_BLOCKS_FRACTION = 3 / 4;
/**
 * Payloads are remote while the home bank exceeds the emptiest by this fraction of a bank. A remote
 * payload costs another cache miss, which only keys of tens of megabytes should cause.
 */
const IMBALANCE_FRACTION_MAX = 1 / 16;

/**
 * Reserves `bankCount` banks of `bankBytes`, a power of two of at most 1 GiB. `isQuick` is passed
 * to `createSharedBytes()`. Throws RangeError if address space runs out.
 */
export function createBankMemory(
  bankBytes: number,
  bankCount: number,
  homeCount: number,
  isQuick = false,
): BankMemory {
  const forcesRemote = readVariable(REMOTE_PARTS_VARIABLE) === "yes";
  if (forcesRemote) bankCount += 2;
  const pageCount = bankBytes / L.PAGE_BYTES, words = takenWords(pageCount);
  const taken = new SharedArrayBuffer(L.ALIGN_BYTES + words * bankCount * 4);
  // Mark the last page of each bank as taken, so that it is never used. References start at 6
  // (ARENA_BASE_UNITS), so those at the end of that page would exceed the reference mask.
  const last = pageCount - 1, bits = new Int32Array(taken, L.ALIGN_BYTES);
  for (let bank = 0; bank < bankCount; bank++) {
    bits[bank * words + BITMAP_AT + (last >>> 5)] = 1 << (last & 31);
  }
  return {
    arenas: createSharedBytes(
      bankCount,
      L.ALIGN_BYTES + bankBytes + L.ARENA_SLACK_BYTES,
      isQuick,
    ),
    // One descriptor per masked page number, plus one that a torn block may read past the end.
    pages: new SharedArrayBuffer(
      L.ALIGN_BYTES + (pageCount * powerOfTwo(bankCount) + 1) * L.PAGE_WORDS * 4,
    ),
    taken,
    homeCount,
    forcesRemote,
  };
}

function takenWords(pageCount: number): number {
  return BITMAP_AT + Math.ceil(pageCount / 32 / LINE_WORDS) * LINE_WORDS;
}

/** One thread's views of all banks. They are created once and shared by its shards. */
export class Banks {
  readonly homeCount: number;
  readonly count: number;
  /**
   * One view per bank, repeated up to a power of two so that a masked torn page number always finds
   * a view.
   */
  readonly i32: readonly Int32Array<SharedArrayBuffer>[];
  readonly f64: readonly Float64Array<SharedArrayBuffer>[];
  readonly u8: readonly Uint8Array<SharedArrayBuffer>[];
  readonly views: readonly DataView<SharedArrayBuffer>[];
  readonly pages: Int32Array<SharedArrayBuffer>;
  /**
   * The low `pageShift` bits of a page number are its index in the bank; the rest select the bank.
   */
  readonly pageShift: number;
  readonly pageMask: number;
  readonly #taken: Int32Array<SharedArrayBuffer>;
  readonly #words: number;
  readonly #forcesRemote: boolean;

  constructor(memory: BankMemory) {
    const arenas = Array.from({ length: powerOfTwo(memory.arenas.length) }, (_, bank) => {
      const { memory: shared, start, length } = memory.arenas[bank % memory.arenas.length];
      return { buffer: openSharedMemory(shared), start, length };
    });
    this.count = memory.arenas.length;
    this.homeCount = memory.homeCount;
    this.#forcesRemote = memory.forcesRemote;
    this.i32 = arenas.map(({ buffer, start, length }) => new Int32Array(buffer, start, length / 4));
    this.f64 = arenas.map(({ buffer, start, length }) =>
      new Float64Array(buffer, start, length / 8)
    );
    this.u8 = arenas.map(({ buffer, start, length }) => new Uint8Array(buffer, start, length));
    this.views = arenas.map(({ buffer, start, length }) => new DataView(buffer, start, length));
    this.pages = new Int32Array(memory.pages, L.ALIGN_BYTES);
    const arenaBytes = arenas[0].length - L.ALIGN_BYTES - L.ARENA_SLACK_BYTES;
    this.pageShift = Math.log2(arenaBytes / L.PAGE_BYTES);
    this.pageMask = (1 << this.pageShift) - 1;
    this.#taken = new Int32Array(memory.taken, L.ALIGN_BYTES);
    this.#words = takenWords(1 << this.pageShift);
  }

  /** Allocates the lowest free page of a bank. Returns −1 if it is full. */
  take(bank: number): number {
    const taken = this.#taken, header = bank * this.#words;
    const end = header + BITMAP_AT + (1 << this.pageShift >>> 5);
    // Plain loads find a candidate word: at most a few hundred, or 0.3 µs per 64 KiB page. The
    // atomic OR decides whether the page was really free.
    for (let at = header + BITMAP_AT; at < end; at++) {
      for (let word = taken[at]; word !== -1;) {
        const bit = ~word & (word + 1), before = Atomics.or(taken, at, bit);
        if ((before & bit) === 0) return this.#countAllocation(bank, header, at, bit);
        word = before | bit;
      }
    }
    return -1;
  }

  #countAllocation(bank: number, header: number, at: number, bit: number): number {
    const taken = this.#taken, page = ((at - header - BITMAP_AT) << 5) + 31 - Math.clz32(bit);
    Atomics.add(taken, header + USED_PAGES_AT, 1);
    const released = ((bank << this.pageShift) + page) * L.PAGE_WORDS + L.PAGE_RELEASED;
    if (this.pages[released] !== 0) {
      this.pages[released] = 0;
      Atomics.sub(taken, header + RELEASED_PAGES_AT, 1);
    }
    for (let touched = taken[header + HIGH_WATER_AT]; touched <= page;) {
      const before = Atomics.compareExchange(taken, header + HIGH_WATER_AT, touched, page + 1);
      if (before === touched) break;
      touched = before;
    }
    return (bank << this.pageShift) + page;
  }

  /** Frees a page. Its descriptor must already be cleared. */
  give(page: number): void {
    const header = (page >>> this.pageShift) * this.#words, pageInBank = page & this.pageMask;
    Atomics.sub(this.#taken, header + USED_PAGES_AT, 1);
    Atomics.and(this.#taken, header + BITMAP_AT + (pageInBank >>> 5), ~(1 << (pageInBank & 31)));
  }

  /**
   * Takes a free page that has been used before, so that its memory can be returned to the
   * operating system. The page does not count as used. Returns false if it is not available. After
   * a success, the caller must call `freeReleased()`.
   */
  claim(page: number): boolean {
    const bank = page >>> this.pageShift,
      pageInBank = page & this.pageMask,
      bit = 1 << (pageInBank & 31);
    if (pageInBank >= this.touchedOf(bank)) return false;
    return (Atomics.or(this.#taken, bank * this.#words + BITMAP_AT + (pageInBank >>> 5), bit) &
      bit) ===
      0;
  }

  /** Frees a claimed page whose memory was returned to the operating system. */
  freeReleased(page: number): void {
    const header = (page >>> this.pageShift) * this.#words, pageInBank = page & this.pageMask;
    const released = page * L.PAGE_WORDS + L.PAGE_RELEASED;
    if (this.pages[released] === 0) Atomics.add(this.#taken, header + RELEASED_PAGES_AT, 1);
    this.pages[released] = 1;
    Atomics.and(this.#taken, header + BITMAP_AT + (pageInBank >>> 5), ~(1 << (pageInBank & 31)));
  }

  /** Returns the memory of consecutive pages of one bank. */
  bytesOf(page: number, count: number): Uint8Array {
    const start = L.ALIGN_BYTES + (page & this.pageMask) * L.PAGE_BYTES;
    return this.u8[page >>> this.pageShift].subarray(start, start + count * L.PAGE_BYTES);
  }

  /** Like `take()`, for a page of a block, which may be in another bank if this one is full. */
  takeForBlock(bank: number): number {
    const page = this.take(bank);
    return page < 0 && this.count > 1 ? this.take(this.bankForBlock()) : page;
  }

  /**
   * Chooses the bank for a block. This is the emptiest home bank, unless that bank is nearly full
   * and another bank is emptier.
   */
  bankForBlock(): number {
    const home = this.#emptiest(0, this.homeCount);
    if (this.count === this.homeCount) return home;
    if (this.usedOf(home) < (1 << this.pageShift) * HOME_BLOCKS_FRACTION) return home;
    const other = this.#emptiest(this.homeCount, this.count);
    return this.usedOf(other) < this.usedOf(home) ? other : home;
  }

  /** Chooses the bank for a page of payloads, for a shard with this home bank. */
  bankForPayloads(home: number): number {
    if (this.#forcesRemote) return this.#emptiest(this.count - 2, this.count);
    const other = this.bankForBlock(), margin = (1 << this.pageShift) * IMBALANCE_FRACTION_MAX;
    return this.usedOf(home) > this.usedOf(other) + margin || this.freeOf(home) < margin
      ? other
      : home;
  }

  #emptiest(from: number, end: number): number {
    let emptiest = from;
    for (let bank = from + 1; bank < end; bank++) {
      if (this.usedOf(bank) < this.usedOf(emptiest)) emptiest = bank;
    }
    return emptiest;
  }

  /** Returns the number of allocated pages. */
  usedOf(bank: number): number {
    return this.#taken[bank * this.#words + USED_PAGES_AT];
  }

  /** Returns the number of pages that can still be allocated. */
  freeOf(bank: number): number {
    return this.pageMask - this.usedOf(bank);
  }

  /** The sum of `freeOf()` over all banks. */
  get freePages(): number {
    let pages = 0;
    for (let bank = 0; bank < this.count; bank++) pages += this.freeOf(bank);
    return pages;
  }

  /** Returns the number of pages that have ever been allocated. */
  touchedOf(bank: number): number {
    return this.#taken[bank * this.#words + HIGH_WATER_AT];
  }

  /** Returns the number of resident pages, allocated or free. */
  residentOf(bank: number): number {
    return this.touchedOf(bank) - this.#taken[bank * this.#words + RELEASED_PAGES_AT];
  }

  isTaken(page: number): boolean {
    const pageInBank = page & this.pageMask;
    const at = (page >>> this.pageShift) * this.#words + BITMAP_AT + (pageInBank >>> 5);
    return (Atomics.load(this.#taken, at) & (1 << (pageInBank & 31))) !== 0;
  }
}
