// Pins on the pages of blocks, with which readers, snapshots and the WAL read a value without a lock.
//
// A pin lists its pages, so it does not depend on the block. An edit replaces each pinned page that
// it touches with a copy, and a deletion frees only the pages without pins. A pinned page that has
// left its block is an orphan, and is freed with its last pin.
import type { PieceLocator, PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import { blockPageOf, isBlock, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { lockRead, unlockRead } from "../shard_lock.ts";
import {
  addOwnPage,
  countOrphan,
  nextPage,
  pageStart,
  removeOwnPage,
  returnToBank,
  takeUnkeyedPage,
} from "./page.ts";

/**
 * Replaced pages cause no eviction up to this fraction of `maxmemory`, like the pages that Redis
 * copies after a fork. Further ones count as the memory of their holders.
 */
const REPLACED_FRACTION_MAX = 1 / 2;

/** Bytes in consecutive pages of one bank. `offsetBytes` is their start in the first page. */
export interface PageRun {
  readonly firstPage: number;
  readonly offsetBytes: number;
  readonly lengthBytes: number;
}

/** Returns the runs that hold bytes `[from, to)` of a block. Requires the lock. */
function runsOf(shard: Shard, blockPage: number, from: number, to: number): PageRun[] {
  const runs: PageRun[] = [];
  let page = blockPage;
  let pageEnd = L.PAGE_BYTES;
  for (; pageEnd <= from; pageEnd += L.PAGE_BYTES) page = nextPage(shard, page);
  for (let firstPage = page; from < to; pageEnd += L.PAGE_BYTES) {
    const next = nextPage(shard, page);
    if (pageEnd >= to || next !== page + 1) {
      const lengthBytes = Math.min(pageEnd, to) - from;
      runs.push({ firstPage, offsetBytes: from % L.PAGE_BYTES, lengthBytes });
      from += lengthBytes;
      firstPage = next;
    }
    page = next;
  }
  return runs;
}

/** Adds a pin to each page of a run, or removes one. Requires the lock. */
function countPins(shard: Shard, run: PageRun, change: 1 | -1, isForWal: boolean): void {
  const { pages, words } = shard;
  const end = run.firstPage + Math.ceil((run.offsetBytes + run.lengthBytes) / L.PAGE_BYTES);
  let unwrittenPages = 0;
  for (let page = run.firstPage; page < end; page++) {
    const meta = page * L.PAGE_WORDS;
    const isOrphan = pages[meta + L.PAGE_KIND] <= L.KIND_ORPHAN;
    if (isOrphan) countOrphan(shard, page, -1);
    pages[meta + L.PAGE_PINS] += change;
    if (isForWal) {
      const before = pages[meta + L.PAGE_WAL_PINS];
      pages[meta + L.PAGE_WAL_PINS] = before + change;
      if (before === 0 || before + change === 0) unwrittenPages += change;
    }
    if (!isOrphan) continue;
    if (pages[meta + L.PAGE_PINS] > 0) countOrphan(shard, page, 1);
    else {
      words[L.PAGES_UNKEYED]--;
      returnToBank(shard, page);
    }
  }
  if (unwrittenPages !== 0) shard.account.addUnwritten(unwrittenPages * L.PAGE_ACCOUNT_UNITS);
}

/** A range of a block as it was when it was pinned. Offsets count from the start of the range. */
export class PinnedBlock implements PiecewiseBytes, PieceLocator {
  start = 0;
  readonly lengthBytes: number;
  readonly #runs: readonly PageRun[];
  /** The run that `seek()` found last, and the offset at which it starts. */
  #index = 0;
  #runStart = 0;
  #isReleased = false;

  /** Pins bytes `[from, to)` of the block that starts at `blockPage`. Requires the lock. */
  constructor(readonly shard: Shard, blockPage: number, from: number, to: number) {
    this.lengthBytes = to - from;
    this.#runs = runsOf(shard, blockPage, from, to);
    for (const run of this.#runs) countPins(shard, run, 1, false);
    shard.words[L.PINNED]++;
  }

  get locator(): PieceLocator {
    return this;
  }

  get memory(): Uint8Array<SharedArrayBuffer> {
    const { banks } = this.shard;
    return banks.u8[this.#runs[this.#index].firstPage >>> banks.pageShift];
  }

  piece(offset: number, bytesMax: number): Uint8Array<SharedArrayBuffer> {
    const count = this.seek(offset, bytesMax);
    return this.memory.subarray(this.start, this.start + count);
  }

  seek(offset: number, bytesMax: number): number {
    const runs = this.#runs;
    if (offset >= this.lengthBytes) return 0;
    while (offset < this.#runStart) {
      this.#index--;
      this.#runStart -= runs[this.#index].lengthBytes;
    }
    while (offset >= this.#runStart + runs[this.#index].lengthBytes) {
      this.#runStart += runs[this.#index].lengthBytes;
      this.#index++;
    }
    const { firstPage, offsetBytes, lengthBytes } = runs[this.#index];
    const inRun = offset - this.#runStart;
    this.start = pageStart(this.shard.banks.pageMask, firstPage) + offsetBytes + inRun;
    return Math.min(bytesMax, lengthBytes - inRun);
  }

  /** Returns whether the string at `ref` is still exactly the pinned value. Requires the lock. */
  isValueOf(shard: Shard, ref: number): boolean {
    if (!isBlock(shard, ref) || valueBytesOf(shard, ref) !== this.lengthBytes) return false;
    return runsOf(shard, blockPageOf(shard, ref), 0, this.lengthBytes).every((run, i) =>
      run.firstPage === this.#runs[i].firstPage && run.lengthBytes === this.#runs[i].lengthBytes
    );
  }

  /** Unpins the pages. Idempotent. Takes the shard's lock. */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    const { shard } = this;
    lockRead(shard.words);
    for (const run of this.#runs) countPins(shard, run, -1, false);
    shard.words[L.PINNED]--;
    unlockRead(shard.words);
  }
}

/** Pins bytes `[from, to)` of a block. Each run needs `releaseForWal()`. Requires the lock. */
export function pinForWal(shard: Shard, blockPage: number, from: number, to: number): PageRun[] {
  const runs = runsOf(shard, blockPage, from, to);
  for (const run of runs) countPins(shard, run, 1, true);
  shard.words[L.PINNED] += runs.length;
  return runs;
}

/** Unpins a run that the WAL has written or dropped. Takes the shard's lock. */
export function releaseForWal(shard: Shard, run: PageRun): void {
  lockRead(shard.words);
  countPins(shard, run, -1, true);
  shard.words[L.PINNED]--;
  unlockRead(shard.words);
}

export function bytesOfRun({ banks }: Shard, run: PageRun): Uint8Array {
  const start = pageStart(banks.pageMask, run.firstPage) + run.offsetBytes;
  return banks.u8[run.firstPage >>> banks.pageShift].subarray(start, start + run.lengthBytes);
}

/**
 * Lets bytes `[from, to)` of the string at `ref` be changed in place, by replacing their pinned
 * pages with copies. Requires the write lock. Returns false if the address space is exhausted.
 */
export function copyPinnedPages(shard: Shard, ref: number, from: number, to: number): boolean {
  assertWriteLocked(shard);
  if (shard.words[L.PINNED] === 0 || !isBlock(shard, ref)) return true;
  const end = Math.min(to, valueBytesOf(shard, ref));
  if (from >= end) return true;
  let previous = -1;
  let page = blockPageOf(shard, ref);
  for (let start = 0; start < end; start += L.PAGE_BYTES) {
    if (start + L.PAGE_BYTES > from && shard.pages[page * L.PAGE_WORDS + L.PAGE_PINS] > 0) {
      page = replacePage(shard, ref, previous, page);
      if (page < 0) return false;
    }
    previous = page;
    page = nextPage(shard, page);
  }
  return true;
}

/** Returns the copy of page `old`, which follows `previous` (−1 for none), or −1 if none is free. */
function replacePage(shard: Shard, ref: number, previous: number, old: number): number {
  const { pages, banks, account } = shard;
  // The two pages exchange their roles, so the copy is already paid for.
  const copy = takeUnkeyedPage(shard, banks.bankForBlock());
  if (copy < 0) return -1;
  banks.bytesOf(copy, 1).set(banks.bytesOf(old, 1));
  for (const word of [L.PAGE_KIND, L.PAGE_LIVE, L.PAGE_SLOTS, L.PAGE_NEXT, L.PAGE_LAST]) {
    pages[copy * L.PAGE_WORDS + word] = pages[old * L.PAGE_WORDS + word];
  }
  if (previous >= 0) pages[previous * L.PAGE_WORDS + L.PAGE_NEXT] = copy + 1;
  else {
    removeOwnPage(shard, old);
    addOwnPage(shard, copy);
    shard.i32[valueStartOf(shard, ref) >>> 2] = copy + 1;
  }
  const lastAt = blockPageOf(shard, ref) * L.PAGE_WORDS + L.PAGE_LAST;
  if (pages[lastAt] === old + 1) pages[lastAt] = copy + 1;
  const isTolerated = account.replacedBytes < account.limitBytes * REPLACED_FRACTION_MAX;
  pages[old * L.PAGE_WORDS + L.PAGE_KIND] = isTolerated ? L.KIND_REPLACED : L.KIND_ORPHAN;
  countOrphan(shard, old, 1);
  return copy;
}
