// Blocks: large values stored as chains of whole pages, which can be pinned and sent in place.
//
// A block is staged while one thread fills it, linked once a record refers to it, and dead if it is
// replaced while pinned. A dead block is freed with its last pin. Dead blocks, blocks being
// received and blocks of WAL records do not count as used memory; the account tracks them
// separately.
//
// Bytes are changed in place only under the lock, and only if the block is not pinned. Appending is
// always allowed, because each pin remembers its own length.
import { fillPieces, type PieceLocator, type PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { evacuateIfFragmented } from "./arena.ts";
import * as L from "../layout.ts";
import { addOwnPage, freeBlockPages, takeBlockPage, takeUnkeyedPage } from "./page.ts";
import { lockRead, unlockRead } from "../shard_lock.ts";
import type { Shard } from "../shard.ts";

/** Pages allocated per lock acquisition. */
const PAGES_PER_LOCK = 256;

/**
 * A cursor over a block's bytes, for which sequential access is cheap. Without a lock or a pin the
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

/** A block that is pinned while a reply is sent from it. */
export class PinnedBlock extends Block {
  #isReleased = false;

  /**
   * Unpins the block, and frees it if it is dead and this was its last pin. Idempotent. Takes the
   * shard's lock.
   */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    const { words, pages } = this.shard, meta = this.firstPage * L.PAGE_WORDS;
    lockRead(words);
    words[L.PINNED]--;
    if (--pages[meta + L.PAGE_PINS] === 0 && pages[meta + L.PAGE_SLOTS] === L.BLOCK_DEAD) {
      freeBlockPages(this.shard, this.firstPage);
    }
    unlockRead(words);
  }
}

/** Releases one of the WAL's pins, as `release()` does for a reader. Takes the shard's lock. */
export function releaseForWal(shard: Shard, firstPage: number): void {
  const { words, pages, account } = shard, meta = firstPage * L.PAGE_WORDS;
  lockRead(words);
  words[L.PINNED]--;
  const pins = --pages[meta + L.PAGE_PINS], walPins = --pages[meta + L.PAGE_WAL_PINS];
  if (walPins === 0) account.addUnwritten(-pages[meta + L.PAGE_LIVE] * L.PAGE_ACCOUNT_UNITS);
  if (walPins === 0 && pages[meta + L.PAGE_SLOTS] === L.BLOCK_DEAD) {
    if (pins === 0) {
      pages[meta + L.PAGE_SLOTS] = L.BLOCK_WAL_RECORD;
      freeBlockPages(shard, firstPage);
    } else {
      // Only readers hold the block now.
      const units = pages[meta + L.PAGE_LIVE] * L.PAGE_ACCOUNT_UNITS;
      account.addForClients(units);
      account.addForLog(-units);
    }
  }
  unlockRead(words);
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
    freeBlockPages(this.shard, this.firstPage);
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
        if (first >= 0 && base === null) freeBlockPages(shard, first);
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
  words[L.PAGES_USED] += count;
  unlockRead(words);
  return true;
}

/** Pins a block. Requires the lock. */
export function pinBlock(shard: Shard, firstPage: number, lengthBytes: number): PinnedBlock {
  shard.pages[firstPage * L.PAGE_WORDS + L.PAGE_PINS]++;
  shard.words[L.PINNED]++;
  return new PinnedBlock(shard, firstPage, lengthBytes);
}

/** Pins a block for the WAL, until `releaseForWal()`. Requires the lock. */
export function pinForWal(shard: Shard, firstPage: number): void {
  const { pages, account } = shard, meta = firstPage * L.PAGE_WORDS;
  pages[meta + L.PAGE_PINS]++;
  if (pages[meta + L.PAGE_WAL_PINS]++ === 0) {
    account.addUnwritten(pages[meta + L.PAGE_LIVE] * L.PAGE_ACCOUNT_UNITS);
  }
  shard.words[L.PINNED]++;
}

/** Returns whether the block is pinned. Requires the lock, which prevents new pins. */
export function isBlockPinned(shard: Shard, firstPage: number): boolean {
  return shard.pages[firstPage * L.PAGE_WORDS + L.PAGE_PINS] > 0;
}

/** Marks the block as owned by a record. Requires the lock. */
export function linkBlock(block: StagedBlock): void {
  block.isLinked = true;
  block.shard.pages[block.firstPage * L.PAGE_WORDS + L.PAGE_SLOTS] = L.BLOCK_LINKED;
}

/**
 * Appends to a linked block of `lengthBytes`. The caller holds the lock and stores the new length.
 * Returns false, with no visible change, if out of memory.
 */
export function appendToBlock(
  shard: Shard,
  firstPage: number,
  lengthBytes: number,
  bytes: Uint8Array,
): boolean {
  const meta = firstPage * L.PAGE_WORDS;
  const needed = Math.ceil((lengthBytes + bytes.length) / L.PAGE_BYTES);
  const bank = shard.banks.bankForBlock();
  if (shard.pages[meta + L.PAGE_LIVE] < needed) evacuateIfFragmented(shard);
  while (shard.pages[meta + L.PAGE_LIVE] < needed) {
    const page = takeBlockPage(shard, bank);
    // Pages already added stay in the chain, and the next append uses them.
    if (page < 0) return false;
    if (shard.pages[meta + L.PAGE_WAL_PINS] > 0) shard.account.addUnwritten(L.PAGE_ACCOUNT_UNITS);
    addToChain(shard, firstPage, shard.pages[meta + L.PAGE_LAST] - 1, page);
  }
  const target = new Block(shard, firstPage, lengthBytes + bytes.length);
  fillPieces(target, lengthBytes, bytes);
  return true;
}

function startChain(shard: Shard, page: number, state: number): number {
  const meta = page * L.PAGE_WORDS, pages = shard.pages;
  pages[meta + L.PAGE_KIND] = L.KIND_BLOCK;
  pages[meta + L.PAGE_LIVE] = 1;
  pages[meta + L.PAGE_SLOTS] = state;
  pages[meta + L.PAGE_NEXT] = 0;
  pages[meta + L.PAGE_PINS] = 0;
  pages[meta + L.PAGE_WAL_PINS] = 0;
  pages[meta + L.PAGE_LAST] = page + 1;
  addOwnPage(shard, page);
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

/** Returns the next page of a block. `page` must not be its last. */
function nextPage({ pages, pageMask }: Shard, page: number): number {
  return (pages[page * L.PAGE_WORDS + L.PAGE_NEXT] - 1) & pageMask;
}

/** Returns the byte offset of a page in its bank. */
function pageStart(bankMask: number, page: number): number {
  return L.ALIGN_BYTES + (page & bankMask) * L.PAGE_BYTES;
}
