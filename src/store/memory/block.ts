// Values too large for a slot: chains of whole pages that stay as they are while anybody sends them.
//
// A block is staged (being filled by one thread), linked (a record refers to it) or dead (replaced, and freed
// with its last pin). Dead ones, those that a client is sending, and those that are the log's do not count as memory of
// the cache: the account has numbers of their own for them. Appending past its end is allowed at any time: who pinned it knows its own length. Bytes
// are changed in place only under the lock and while nobody has it pinned.
import { fillPieces, type PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { closeHoles } from "./arena.ts";
import * as L from "../layout.ts";
import { freeBlockPages, list, takeBlockPage, takePageAside } from "./page.ts";
import { lockReading, unlockReading } from "../shard_lock.ts";
import type { Shard } from "../shard.ts";

/** Pages taken under one hold of the lock. */
const PAGES_PER_HOLD = 256;

/**
 * The bytes of a block, piece by piece; sequential access is cheap. Without lock and pin all of it may be torn: each piece
 * then lies within the view and is not empty, and the caller finds out by the shard's sequence.
 */
export class Block implements PiecewiseBytes {
  #page: number;
  #pageStart = 0;
  /** After a short vectored read or write, access resumes a little way back. */
  #markPage: number;
  #markStart = 0;

  constructor(readonly shard: Shard, readonly firstPage: number, readonly lengthBytes: number) {
    this.#page = this.#markPage = firstPage;
  }

  /** The longest contiguous piece at `offset` (below the length), at most `bytesMax` bytes. */
  piece(offset: number, bytesMax: number): Uint8Array<SharedArrayBuffer> {
    if (offset < this.#pageStart) this.#rewind(offset);
    while (offset >= this.#pageStart + L.PAGE_BYTES) this.#next();
    const { banks } = this.shard;
    const start = pageStart(banks.pageMask, this.#page) + offset - this.#pageStart;
    const wanted = Math.min(bytesMax, this.lengthBytes - offset);
    let count = Math.min(wanted, this.#pageStart + L.PAGE_BYTES - offset);
    for (let page = this.#page; count < wanted; page++) {
      if (nextPage(this.shard, page) !== page + 1) break;
      count = Math.min(wanted, count + L.PAGE_BYTES);
    }
    return banks.u8[this.#page >>> banks.pageShift].subarray(start, start + count);
  }

  /** Goes back to a page at or before `offset`: the one reached by the last step back, if possible. */
  #rewind(offset: number): void {
    if (offset < this.#markStart) this.#markPage = this.firstPage, this.#markStart = 0;
    this.#page = this.#markPage;
    this.#pageStart = this.#markStart;
    while (offset >= this.#pageStart + L.PAGE_BYTES) this.#next();
    this.#markPage = this.#page;
    this.#markStart = this.#pageStart;
  }

  #next(): void {
    this.#page = nextPage(this.shard, this.#page);
    this.#pageStart += L.PAGE_BYTES;
  }
}

/** A block that a reply is being sent from; the pin was taken under the lock. */
export class PinnedBlock extends Block {
  #isReleased = false;

  /** Unpins the block, once, and frees it if it was replaced meanwhile. Takes the shard's lock. */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    const { words, pages } = this.shard, meta = this.firstPage * L.PAGE_WORDS;
    lockReading(words);
    words[L.PINNED]--;
    if (--pages[meta + L.PAGE_PINS] === 0 && pages[meta + L.PAGE_SLOTS] === L.BLOCK_DEAD) {
      freeBlockPages(this.shard, this.firstPage);
    }
    unlockReading(words);
  }
}

/** Ends one of the log's pins, as `release()` does for a reader's. Takes the shard's lock. */
export function releaseForLog(shard: Shard, firstPage: number): void {
  const { words, pages, account } = shard, meta = firstPage * L.PAGE_WORDS;
  lockReading(words);
  words[L.PINNED]--;
  const pins = --pages[meta + L.PAGE_PINS], logPins = --pages[meta + L.PAGE_LOG_PINS];
  if (logPins === 0) account.addUnwritten(-pages[meta + L.PAGE_LIVE] * L.PAGE_ACCOUNT_UNITS);
  if (logPins === 0 && pages[meta + L.PAGE_SLOTS] === L.BLOCK_DEAD) {
    if (pins === 0) {
      pages[meta + L.PAGE_SLOTS] = L.BLOCK_OF_LOG;
      freeBlockPages(shard, firstPage);
    } else {
      // From now on it is held for readers alone.
      const units = pages[meta + L.PAGE_LIVE] * L.PAGE_ACCOUNT_UNITS;
      account.addForClients(units);
      account.addForLog(-units);
    }
  }
  unlockReading(words);
}

/** A block that is being filled; it belongs to whoever holds this until a record refers to it. */
export class StagedBlock extends Block {
  isLinked = false;

  /** The same block for a new owner; this one has nothing more to free. */
  handOver(): StagedBlock {
    const taken = new StagedBlock(this.shard, this.firstPage, this.lengthBytes);
    this.isLinked = true;
    return taken;
  }

  /** Frees it unless it was linked. Takes the shard's lock. */
  discard(): void {
    if (this.isLinked) return;
    this.isLinked = true;
    lockReading(this.shard.words);
    freeBlockPages(this.shard, this.firstPage);
    unlockReading(this.shard.words);
  }
}

/**
 * Takes pages for `lengthBytes` (above 0), with the lock in small holds; null if there is no room. `state`: BLOCK_STAGED
 * where an entry will need it, else what it is for, and then the account's limit does not count.
 */
export function stageBlock(
  shard: Shard,
  lengthBytes: number,
  state: number = L.BLOCK_STAGED,
): StagedBlock | null {
  const { words, account } = shard, isAside = state !== L.BLOCK_STAGED;
  const count = Math.ceil(lengthBytes / L.PAGE_BYTES);
  let first = -1, last = -1;
  for (let taken = 0; taken < count;) {
    const bank = shard.banks.bankForBlock();
    lockReading(words);
    if (!isAside) closeHoles(shard);
    for (let i = 0; i < PAGES_PER_HOLD && taken < count; i++, taken++) {
      const page = isAside ? takePageAside(shard, bank) : takeBlockPage(shard, bank);
      if (page < 0) {
        if (first >= 0) freeBlockPages(shard, first);
        unlockReading(words);
        return null;
      }
      if (state === L.BLOCK_OF_LOG) account.addForLog(L.PAGE_ACCOUNT_UNITS);
      else if (isAside) account.addForClients(L.PAGE_ACCOUNT_UNITS);
      if (first < 0) first = startChain(shard, page, state);
      else addToChain(shard, first, last, page);
      last = page;
    }
    unlockReading(words);
  }
  return new StagedBlock(shard, first, lengthBytes);
}

/**
 * Makes a block that was received from a client the cache's, for the command that is to store it. `makeRoom()` is called,
 * with no lock held, as long as the account's limit does not allow it; where that gives false, so does this, and the
 * block stays its client's. Takes the shard's lock.
 */
export function chargeBlock({ shard, firstPage }: StagedBlock, makeRoom: () => boolean): boolean {
  const { words, pages, account } = shard, meta = firstPage * L.PAGE_WORDS;
  if (pages[meta + L.PAGE_SLOTS] !== L.BLOCK_RECEIVED) return true;
  const count = pages[meta + L.PAGE_LIVE], units = count * L.PAGE_ACCOUNT_UNITS;
  // First: its own memory must not be a reason to evict for it.
  account.addForClients(-units);
  while (!account.take(units)) {
    if (makeRoom()) continue;
    account.addForClients(units);
    return false;
  }
  lockReading(words);
  pages[meta + L.PAGE_SLOTS] = L.BLOCK_STAGED;
  words[L.PAGES_ASIDE] -= count;
  words[L.PAGES_USED] += count;
  unlockReading(words);
  return true;
}

/** Adds a pin; the caller holds the lock. */
export function pinBlock(shard: Shard, firstPage: number, lengthBytes: number): PinnedBlock {
  shard.pages[firstPage * L.PAGE_WORDS + L.PAGE_PINS]++;
  shard.words[L.PINNED]++;
  return new PinnedBlock(shard, firstPage, lengthBytes);
}

/** Adds a pin of the log, which ends with `releaseForLog()`; the caller holds the lock. */
export function pinForLog(shard: Shard, firstPage: number): void {
  const { pages, account } = shard, meta = firstPage * L.PAGE_WORDS;
  pages[meta + L.PAGE_PINS]++;
  if (pages[meta + L.PAGE_LOG_PINS]++ === 0) {
    account.addUnwritten(pages[meta + L.PAGE_LIVE] * L.PAGE_ACCOUNT_UNITS);
  }
  shard.words[L.PINNED]++;
}

/** Whether anybody has it pinned; the caller holds the lock, so nobody comes to pin it meanwhile. */
export function isBlockPinned(shard: Shard, firstPage: number): boolean {
  return shard.pages[firstPage * L.PAGE_WORDS + L.PAGE_PINS] > 0;
}

/** A record refers to it from now on; the caller holds the lock. */
export function linkBlock(block: StagedBlock): void {
  block.isLinked = true;
  block.shard.pages[block.firstPage * L.PAGE_WORDS + L.PAGE_SLOTS] = L.BLOCK_LINKED;
}

/**
 * Appends bytes to a linked block of `lengthBytes`; the caller holds the lock and records the new length.
 * False, and nothing changed that anybody sees, if there is no room.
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
  if (shard.pages[meta + L.PAGE_LIVE] < needed) closeHoles(shard);
  while (shard.pages[meta + L.PAGE_LIVE] < needed) {
    const page = takeBlockPage(shard, bank);
    // Pages already added stay as room at the end of the chain: the next append uses them.
    if (page < 0) return false;
    if (shard.pages[meta + L.PAGE_LOG_PINS] > 0) shard.account.addUnwritten(L.PAGE_ACCOUNT_UNITS);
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
  pages[meta + L.PAGE_LOG_PINS] = 0;
  pages[meta + L.PAGE_LAST] = page + 1;
  list(shard, page);
  return page;
}

function addToChain(shard: Shard, first: number, last: number, page: number): void {
  const pages = shard.pages;
  pages[page * L.PAGE_WORDS + L.PAGE_KIND] = L.KIND_BLOCK_MORE;
  pages[page * L.PAGE_WORDS + L.PAGE_NEXT] = 0;
  pages[last * L.PAGE_WORDS + L.PAGE_NEXT] = page + 1;
  pages[first * L.PAGE_WORDS + L.PAGE_LIVE]++;
  pages[first * L.PAGE_WORDS + L.PAGE_LAST] = page + 1;
}

/** Only where the chain goes on. */
function nextPage({ pages, pageMask }: Shard, page: number): number {
  return (pages[page * L.PAGE_WORDS + L.PAGE_NEXT] - 1) & pageMask;
}

/** First byte of a page in its bank. */
function pageStart(bankMask: number, page: number): number {
  return L.ALIGN_BYTES + (page & bankMask) * L.PAGE_BYTES;
}
