// Returns free memory to the operating system, and asks for huge pages where memory is densely
// used.
//
// Memory is released only after it has been free for some seconds, so a cache that is refilled
// keeps it. A page is claimed in its bank's bitmap first, which keeps every shard from taking it
// meanwhile; pinned pages are never free. A reader without a lock may then see zeros, which is one
// more kind of torn read.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { lockRead, unlockRead } from "../shard_lock.ts";
import type { Banks } from "./bank.ts";

/** The operating system calls that are needed here. See `MemoryAdvice`. */
export interface PageAdvice {
  release(bytes: Uint8Array): void;
  useHugePages(bytes: Uint8Array, isOn: boolean): void;
  trimAllocator(): void;
}

const CHECK_MS = 1000;
/** Memory is released once this many consecutive checks have found spare memory. */
const CHECKS_BEFORE_RELEASE = 5;
/** Work is done in slices of about this length, with a pause after each. */
const SLICE_MS = 0.5, PAUSE_MS = 2;
/**
 * How much free memory stays resident for reuse, in the banks and likewise in the indexes: this
 * fraction of their used memory, but at least this size.
 */
const SPARE_BYTES_MIN = 4 * 2 ** 20, SPARE_FRACTION = 1 / 8;
/**
 * The size of one step of releasing: in pages for a bank, and in bytes per lock acquisition for an
 * index.
 */
const STEP_PAGES = 32, STEP_BYTES = 2 * 2 ** 20;
/**
 * Pages at the start of a bank that never use huge pages. A huge page wastes up to 2 MiB, and a
 * small cache uses only these pages.
 */
const PAGES_WITHOUT_HUGE = 256;

export class PageRelease {
  readonly #shards: readonly Shard[];
  readonly #banks: Banks;
  readonly #advice: PageAdvice;
  /** For each bank, the first page for which huge pages are requested. */
  readonly #hugeFrom: number[] = [];
  #checks = 0;
  #work: Generator<void> | null = null;

  /** Create only one per process. */
  constructor(shards: readonly Shard[], advice: PageAdvice) {
    this.#shards = shards;
    this.#banks = shards[0].banks;
    this.#advice = advice;
    for (let bank = 0; bank < this.#banks.count; bank++) {
      this.#useHugePages(bank, PAGES_WITHOUT_HUGE);
    }
  }

  /** Does a slice of work, if there is any. Returns the delay until the next call, in ms. */
  run(): number {
    this.#work ??= this.#check();
    if (this.#work === null) return CHECK_MS;
    for (const untilMs = performance.now() + SLICE_MS; this.#work.next().done !== true;) {
      if (performance.now() >= untilMs) return PAUSE_MS;
    }
    this.#work = null;
    return CHECK_MS;
  }

  /** Releases the spare pages without the usual delay, for memory that is taken outside the banks. */
  *releaseSpare(): Generator<void> {
    for (let bank = 0; bank < this.#banks.count; bank++) {
      if (this.#sparePages(bank) > 0) yield* this.#releaseBank(bank);
    }
  }

  #check(): Generator<void> | null {
    const banks = this.#banks;
    let hasSpare = this.#hasIdleIndex();
    for (let bank = 0; bank < banks.count; bank++) {
      hasSpare ||= this.#sparePages(bank) > 0;
      const hugeFrom = this.#hugeFrom[bank];
      if (hugeFrom > PAGES_WITHOUT_HUGE && banks.usedOf(bank) >= hugeFrom * (1 - SPARE_FRACTION)) {
        this.#useHugePages(bank, PAGES_WITHOUT_HUGE);
      }
    }
    this.#checks = hasSpare ? this.#checks + 1 : 0;
    if (this.#checks < CHECKS_BEFORE_RELEASE) return null;
    this.#checks = 0;
    return this.#releaseAll();
  }

  *#releaseAll(): Generator<void> {
    yield* this.releaseSpare();
    if (this.#hasIdleIndex()) {
      for (const shard of this.#shards) {
        yield* this.#releaseIndex(shard);
      }
    }
    this.#advice.trimAllocator();
  }

  /** Returns the number of free resident pages beyond the bank's reserve. */
  #sparePages(bank: number): number {
    const used = this.#banks.usedOf(bank);
    return this.#banks.residentOf(bank) - used -
      Math.max(SPARE_BYTES_MIN / L.PAGE_BYTES / this.#banks.homeCount, used * SPARE_FRACTION);
  }

  /**
   * Releases a bank's spare pages from the top down, since the lowest free pages are reused first.
   */
  *#releaseBank(bank: number): Generator<void> {
    const banks = this.#banks, first = bank << banks.pageShift;
    // Turn huge pages off first, or the kernel would refill the released holes to make huge pages.
    this.#useHugePages(bank, banks.pageMask + 1);
    let end = banks.touchedOf(bank);
    for (; end > 0 && this.#sparePages(bank) > 0; end -= STEP_PAGES) {
      // Overlap by one page, so that the OS page on the boundary of two steps is released too.
      this.#releaseFree(first + Math.max(0, end - STEP_PAGES), first + end + 1);
      yield;
    }
    let top = banks.touchedOf(bank);
    while (top > 0 && !banks.isTaken(first + top - 1)) top--;
    this.#useHugePages(bank, Math.max(PAGES_WITHOUT_HUGE, top));
  }

  #releaseFree(from: number, end: number): void {
    const banks = this.#banks;
    for (let page = from; page < end; page++) {
      const start = page;
      while (page < end && banks.claim(page)) page++;
      if (page === start) continue;
      this.#advice.release(banks.bytesOf(start, page - start));
      for (let each = start; each < page; each++) banks.freeReleased(each);
    }
  }

  #useHugePages(bank: number, from: number): void {
    const banks = this.#banks, first = bank << banks.pageShift, count = banks.pageMask + 1;
    const small = Math.min(from, count);
    this.#hugeFrom[bank] = from;
    this.#advice.useHugePages(banks.bytesOf(first, small), false);
    if (small < count) this.#advice.useHugePages(banks.bytesOf(first + small, count - small), true);
  }

  #hasIdleIndex(): boolean {
    const { idleBytes } = this.#shards[0].account;
    if (idleBytes <= SPARE_BYTES_MIN) return false;
    const units = this.#shards.reduce((sum, { words }) => sum + words[L.INDEX_UNITS], 0);
    return idleBytes > units * L.ACCOUNT_UNIT_BYTES * SPARE_FRACTION;
  }

  /**
   * Releases the gap between the primary and the overflow buckets, and the unused expiry bounds.
   */
  *#releaseIndex(shard: Shard): Generator<void> {
    const { words, buckets, bounds } = shard;
    const bucketAt = (bucket: number) => (L.BUCKET_BASE + bucket * L.BUCKET_WORDS) * 4;
    yield* this.#releaseUnused(
      shard,
      buckets,
      () => [bucketAt(words[L.BUCKETS]), bucketAt(words[L.OVERFLOW_LOW])],
    );
    yield* this.#releaseUnused(
      shard,
      bounds,
      () => [words[L.BOUNDS_USED] * 8, shard.boundsFirst * 8],
    );
    lockRead(words);
    shard.account.addIdle(words[L.INDEX_UNITS] - words[L.INDEX_UNITS_PEAK]);
    words[L.INDEX_UNITS_PEAK] = words[L.INDEX_UNITS];
    unlockRead(words);
  }

  /**
   * Releases the byte range of `region` that `unused()` returns. The range is valid only under the
   * lock.
   */
  *#releaseUnused(
    { words }: Shard,
    region: ArrayBufferView,
    unused: () => [number, number],
  ): Generator<void> {
    const bytes = new Uint8Array(region.buffer, region.byteOffset, region.byteLength);
    for (let at = 0; at < bytes.length; at += STEP_BYTES) {
      lockRead(words);
      const [start, end] = unused();
      const from = Math.max(start, at), to = Math.min(end, at + STEP_BYTES + L.PAGE_BYTES);
      if (from < to) this.#advice.release(bytes.subarray(from, to));
      unlockRead(words);
      yield;
    }
  }
}
