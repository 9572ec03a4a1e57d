// Blocks: large values stored as chains of whole pages, which can be pinned and sent in place.
//
// A block is staged while one thread fills it, and linked once a record refers to it. Blocks being
// received and blocks of WAL records do not count as used memory; the account tracks them
// separately.
//
// Bytes are changed only under the lock, and never in a pinned page (see `page_pins.ts`). Appending
// is always allowed, because each pin remembers its own length.
import { type PieceLocator, type PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { evacuateIfFragmented } from "./arena.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import {
  addOwnPage,
  dropBlock,
  nextPage,
  pageStart,
  takeBlockPage,
  takeUnkeyedPage,
} from "./page.ts";
import { lockRead, unlockRead } from "../shard_lock.ts";
import type { Shard } from "../shard.ts";

/** Pages allocated per lock acquisition. */
const PAGES_PER_LOCK = 256;

/**
 * A cursor over a block's bytes, for which sequential access is cheap. Without the lock, the
 * data may be torn. Each piece (contiguous byte range) is then still nonempty and within the view,
 * and the caller validates the seqlock.
 */
export class Block implements PiecewiseBytes, PieceLocator {
  start = 0;
  #page: number;
  #pageStart = 0;
  /**
   * The page that the last rewind reached. Rewinds start here if possible, because after a partial
   * vectored read or write, access resumes only a little way back.
   */
  #rewindPage: number;
  #rewindStart = 0;

  constructor(readonly shard: Shard, readonly firstPage: number, readonly lengthBytes: number) {
    this.#page = this.#rewindPage = firstPage;
  }

  get locator(): PieceLocator {
    return this;
  }

  get memory(): Uint8Array<SharedArrayBuffer> {
    const { banks } = this.shard;
    return banks.u8[this.#page >>> banks.pageShift];
  }

  /**
   * Returns the contiguous bytes at `offset`, up to `bytesMax` of them. `offset` must be within the
   * block.
   */
  piece(offset: number, bytesMax: number): Uint8Array<SharedArrayBuffer> {
    const count = this.seek(offset, bytesMax);
    return this.memory.subarray(this.start, this.start + count);
  }

  seek(offset: number, bytesMax: number): number {
    if (offset < this.#pageStart) this.#rewind(offset);
    else this.#advance(offset);
    this.start = pageStart(this.shard.banks.pageMask, this.#page) + offset - this.#pageStart;
    const wanted = Math.min(bytesMax, this.lengthBytes - offset);
    let count = Math.min(wanted, this.#pageStart + L.PAGE_BYTES - offset);
    for (let page = this.#page; count < wanted; page++) {
      if (nextPage(this.shard, page) !== page + 1) break;
      count = Math.min(wanted, count + L.PAGE_BYTES);
    }
    return count;
  }

  /** Moves back to the page of `offset`, starting from the last rewind's page if possible. */
  #rewind(offset: number): void {
    if (offset < this.#rewindStart) this.#rewindPage = this.firstPage, this.#rewindStart = 0;
    this.#page = this.#rewindPage;
    this.#pageStart = this.#rewindStart;
    this.#advance(offset);
    this.#rewindPage = this.#page;
    this.#rewindStart = this.#pageStart;
  }

  #advance(offset: number): void {
    const { shard } = this;
    let page = this.#page, start = this.#pageStart;
    for (; offset >= start + L.PAGE_BYTES; start += L.PAGE_BYTES) {
      // Most pages are consecutive. A predicted branch lets the loads of their links overlap.
      const next = nextPage(shard, page++);
      if (next !== page) page = next;
    }
    this.#page = page;
    this.#pageStart = start;
  }
}

/** A block that is being filled. The holder of this object owns it until a record refers to it. */
export class StagedBlock extends Block {
  isLinked = false;

  /** Transfers ownership to a new object. `discard()` on this one then does nothing. */
  handOver(): StagedBlock {
    const taken = new StagedBlock(this.shard, this.firstPage, this.lengthBytes);
    this.isLinked = true;
    return taken;
  }

  /** Frees the block unless it was linked. Takes the shard's lock. */
  discard(): void {
    if (this.isLinked) return;
    this.isLinked = true;
    lockRead(this.shard.words);
    dropBlock(this.shard, this.firstPage);
    unlockRead(this.shard.words);
  }
}

/**
 * Allocates a block of `lengthBytes` (above 0), releasing the lock between batches of pages.
 * Returns null if out of memory. `maxmemory` applies only to a block that is meant for a key, that
 * is, whose `state` is BLOCK_STAGED.
 *
 * If `base` is given, that block is extended to `lengthBytes`. It must have the same shard and
 * state, and remains valid after a failure.
 */
export function stageBlock(
  shard: Shard,
  lengthBytes: number,
  state: number = L.BLOCK_STAGED,
  base: StagedBlock | null = null,
): StagedBlock | null {
  const { words, pages, account } = shard, isUnkeyed = state !== L.BLOCK_STAGED;
  const count = Math.ceil(lengthBytes / L.PAGE_BYTES);
  let first = -1, last = -1, taken = 0;
  if (base !== null) {
    first = base.firstPage;
    last = pages[first * L.PAGE_WORDS + L.PAGE_LAST] - 1;
    taken = pages[first * L.PAGE_WORDS + L.PAGE_LIVE];
  }
  while (taken < count) {
    const bank = shard.banks.bankForBlock();
    lockRead(words);
    if (!isUnkeyed) evacuateIfFragmented(shard);
    for (let i = 0; i < PAGES_PER_LOCK && taken < count; i++, taken++) {
      const page = isUnkeyed ? takeUnkeyedPage(shard, bank) : takeBlockPage(shard, bank);
      if (page < 0) {
        if (first >= 0 && base === null) dropBlock(shard, first);
        unlockRead(words);
        return null;
      }
      if (state === L.BLOCK_WAL_RECORD) account.addForLog(L.PAGE_ACCOUNT_UNITS);
      else if (isUnkeyed) account.addForClients(L.PAGE_ACCOUNT_UNITS);
      if (first < 0) first = startChain(shard, page, state);
      else addToChain(shard, first, last, page);
      last = page;
    }
    unlockRead(words);
  }
  return new StagedBlock(shard, first, lengthBytes);
}

/**
 * Counts a received block as used memory, so that a command can store it. Calls `makeRoom()`,
 * without a lock, until the block fits the limit. Returns false if `makeRoom()` fails, and the
 * block then still belongs to its client. Takes the shard's lock.
 */
export function chargeBlock({ shard, firstPage }: StagedBlock, makeRoom: () => boolean): boolean {
  const { words, pages, account } = shard, meta = firstPage * L.PAGE_WORDS;
  if (pages[meta + L.PAGE_SLOTS] !== L.BLOCK_RECEIVED) return true;
  const count = pages[meta + L.PAGE_LIVE], units = count * L.PAGE_ACCOUNT_UNITS;
  // Subtract the block first, so that its own memory does not cause evictions.
  account.addForClients(-units);
  while (!account.take(units)) {
    if (makeRoom()) continue;
    account.addForClients(units);
    return false;
  }
  lockRead(words);
  pages[meta + L.PAGE_SLOTS] = L.BLOCK_STAGED;
  words[L.PAGES_UNKEYED] -= count;
  Atomics.add(words, L.PAGES_USED, count);
  unlockRead(words);
  return true;
}

/**
 * Marks the block as owned by a record of `shard`, whose lock is required. The block may have been
 * staged in another shard, because SELECT, SWAPDB or RENAME has run since.
 */
export function linkBlock(shard: Shard, block: StagedBlock): void {
  assertWriteLocked(shard);
  const { pages } = shard;
  const meta = block.firstPage * L.PAGE_WORDS;
  block.isLinked = true;
  pages[meta + L.PAGE_SLOTS] = L.BLOCK_LINKED;
  addOwnPage(shard, block.firstPage);
  if (block.shard === shard) return;
  Atomics.sub(block.shard.words, L.PAGES_USED, pages[meta + L.PAGE_LIVE]);
  Atomics.add(shard.words, L.PAGES_USED, pages[meta + L.PAGE_LIVE]);
  for (let page = block.firstPage; page >= 0; page = pages[page * L.PAGE_WORDS + L.PAGE_NEXT] - 1) {
    pages[page * L.PAGE_WORDS + L.PAGE_OWNER] = shard.number + 1;
  }
}

/**
 * Gives a linked block the pages for `lengthBytes`. Requires the lock. Returns false, with no visible
 * change, if out of memory.
 */
export function growBlock(shard: Shard, firstPage: number, lengthBytes: number): boolean {
  const meta = firstPage * L.PAGE_WORDS;
  const missing = Math.ceil(lengthBytes / L.PAGE_BYTES) - shard.pages[meta + L.PAGE_LIVE];
  if (missing <= 0) return true;
  if (!shard.account.reserve(missing * L.PAGE_ACCOUNT_UNITS - shard.grantedUnits)) return false;
  const bank = shard.banks.bankForBlock();
  evacuateIfFragmented(shard);
  for (let i = 0; i < missing; i++) {
    const page = takeBlockPage(shard, bank);
    if (page < 0) {
      // The address space is exhausted. The next growth uses the pages that were added.
      shard.account.endReserve();
      return false;
    }
    addToChain(shard, firstPage, shard.pages[meta + L.PAGE_LAST] - 1, page);
  }
  return true;
}

function startChain(shard: Shard, page: number, state: number): number {
  const meta = page * L.PAGE_WORDS, pages = shard.pages;
  pages[meta + L.PAGE_KIND] = L.KIND_BLOCK;
  pages[meta + L.PAGE_LIVE] = 1;
  pages[meta + L.PAGE_SLOTS] = state;
  pages[meta + L.PAGE_NEXT] = 0;
  pages[meta + L.PAGE_LAST] = page + 1;
  return page;
}

function addToChain(shard: Shard, first: number, last: number, page: number): void {
  const pages = shard.pages;
  pages[page * L.PAGE_WORDS + L.PAGE_KIND] = L.KIND_BLOCK_CONTINUATION;
  pages[page * L.PAGE_WORDS + L.PAGE_NEXT] = 0;
  pages[last * L.PAGE_WORDS + L.PAGE_NEXT] = page + 1;
  pages[first * L.PAGE_WORDS + L.PAGE_LIVE]++;
  pages[first * L.PAGE_WORDS + L.PAGE_LAST] = page + 1;
}
