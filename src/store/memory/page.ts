// A shard's pages: allocating them from a bank, charging them to the account, and freeing them.
//
// The caller holds the shard's lock.
import * as L from "../layout.ts";
import { assertLocked } from "../lock_checks.ts";
import type { Shard } from "../shard.ts";
import { beginMutation, endMutation } from "../mutation.ts";

/** Allocates a slab page in `bank`. Returns −1 if the account or the bank is full. */
export function takeSlabPage(shard: Shard, bank: number, isForced: boolean): number {
  assertLocked(shard);
  if (isForced) shard.account.force(L.PAGE_ACCOUNT_UNITS);
  else if (!charge(shard)) return -1;
  const page = recordChargedPage(shard, shard.banks.take(bank));
  if (page >= 0) addOwnPage(shard, page);
  return page;
}

/** Allocates a page for a key's block, preferably in `bank`. Returns −1 if out of memory. */
export function takeBlockPage(shard: Shard, bank: number): number {
  assertLocked(shard);
  return charge(shard) ? recordChargedPage(shard, shard.banks.takeForBlock(bank)) : -1;
}

/** Allocates a page for a block without a key. The caller accounts for it. */
export function takeUnkeyedPage(shard: Shard, bank: number): number {
  assertLocked(shard);
  const page = setOwner(shard, shard.banks.takeForBlock(bank));
  if (page >= 0) shard.words[L.PAGES_UNKEYED]++;
  return page;
}

function charge(shard: Shard): boolean {
  if (shard.grantedUnits === 0) return shard.account.take(L.PAGE_ACCOUNT_UNITS);
  shard.grantedUnits -= L.PAGE_ACCOUNT_UNITS;
  return true;
}

function recordChargedPage(shard: Shard, page: number): number {
  if (page < 0) shard.account.give(L.PAGE_ACCOUNT_UNITS);
  else Atomics.add(shard.words, L.PAGES_USED, 1);
  return setOwner(shard, page);
}

function setOwner({ pages, number }: Shard, page: number): number {
  if (page >= 0) pages[page * L.PAGE_WORDS + L.PAGE_OWNER] = number + 1;
  return page;
}

export function freeSlabPage(shard: Shard, page: number): void {
  removeOwnPage(shard, page);
  returnToBank(shard, page);
  Atomics.sub(shard.words, L.PAGES_USED, 1);
  // A grant covers the growth of a write, which must be able to reuse the pages that it frees.
  if (shard.grantedUnits > 0) shard.grantedUnits += L.PAGE_ACCOUNT_UNITS;
  else shard.account.give(L.PAGE_ACCOUNT_UNITS);
}

/**
 * Returns a page to its bank. The descriptor is cleared first, because another shard may take the
 * page as soon as it is free.
 */
export function returnToBank({ banks, pages }: Shard, page: number): void {
  pages[page * L.PAGE_WORDS + L.PAGE_KIND] = 0;
  pages[page * L.PAGE_WORDS + L.PAGE_OWNER] = 0;
  banks.give(page);
}

/**
 * Reserves `pages` in the account for the next write, so that no other thread can take them.
 * Returns false if they are not available. `endGrant()` returns the unused remainder.
 */
export function grantPages(shard: Shard, pages: number): boolean {
  endGrant(shard);
  const units = pages * L.PAGE_ACCOUNT_UNITS;
  if (!shard.account.take(units)) return false;
  shard.grantedUnits = units;
  return true;
}

export function endGrant(shard: Shard): void {
  if (shard.grantedUnits > 0) shard.account.give(shard.grantedUnits);
  shard.grantedUnits = 0;
}

// ---- page lists --------------------------------------------------------------------------------
// The header word `head` holds the first page + 1. In a page's descriptor, word `links` refers to
// the next page, and the following word to the previous one. The first page's previous page is the
// last, so a list can be traversed from either end.

export function addToList(
  { words, pages }: Shard,
  head: number,
  links: number,
  page: number,
): void {
  const at = page * L.PAGE_WORDS + links, first = words[head];
  pages[at] = first;
  if (first === 0) pages[at + 1] = page + 1;
  else {
    const before = (first - 1) * L.PAGE_WORDS + links + 1;
    pages[at + 1] = pages[before];
    pages[before] = page + 1;
  }
  words[head] = page + 1;
}

export function removeFromList(
  { words, pages }: Shard,
  head: number,
  links: number,
  page: number,
): void {
  const at = page * L.PAGE_WORDS + links,
    first = words[head],
    next = pages[at],
    previous = pages[at + 1];
  if (first === page + 1) words[head] = next;
  else pages[(previous - 1) * L.PAGE_WORDS + links] = next;
  const follower = next !== 0 ? next : first === page + 1 ? 0 : first;
  if (follower !== 0) pages[(follower - 1) * L.PAGE_WORDS + links + 1] = previous;
}

/** Adds a slab page, or a linked block's first page, to the shard's list of its pages. */
export function addOwnPage(shard: Shard, page: number): void {
  addToList(shard, L.OWN_PAGES, L.PAGE_OWN_NEXT, page);
}

export function removeOwnPage(shard: Shard, page: number): void {
  removeFromList(shard, L.OWN_PAGES, L.PAGE_OWN_NEXT, page);
}

// ---- freeing blocks -----------------------------------------------------------------------------

/** Frees a block that nothing refers to any more. Its pinned pages become orphans. */
export function dropBlock(shard: Shard, firstPage: number): void {
  assertLocked(shard);
  beginMutation();
  const { pages, words, account } = shard, meta = firstPage * L.PAGE_WORDS;
  if (pages[meta + L.PAGE_KIND] !== L.KIND_BLOCK) {
    throw new Error(
      `page ${firstPage} of shard ${shard.number} begins no block, and was to be freed`,
    );
  }
  const state = pages[meta + L.PAGE_SLOTS], count = pages[meta + L.PAGE_LIVE];
  const units = count * L.PAGE_ACCOUNT_UNITS;
  if (state === L.BLOCK_LINKED) removeOwnPage(shard, firstPage);
  for (let page = firstPage; page >= 0;) {
    const next = pages[page * L.PAGE_WORDS + L.PAGE_NEXT] - 1;
    if (pages[page * L.PAGE_WORDS + L.PAGE_PINS] === 0) returnToBank(shard, page);
    else {
      pages[page * L.PAGE_WORDS + L.PAGE_KIND] = L.KIND_ORPHAN;
      words[L.PAGES_UNKEYED]++;
      countOrphan(shard, page, 1);
    }
    page = next;
  }
  if (state === L.BLOCK_STAGED || state === L.BLOCK_LINKED) {
    Atomics.sub(words, L.PAGES_USED, count);
    account.give(units);
  } else {
    words[L.PAGES_UNKEYED] -= count;
    if (state === L.BLOCK_WAL_RECORD) account.addForLog(-units);
    else account.addForClients(-units);
  }
  endMutation();
}

/**
 * Adds an orphan to the account of its holder, or removes it. It does not count as used memory,
 * because evicting keys could not free it.
 */
export function countOrphan({ pages, account }: Shard, page: number, sign: 1 | -1): void {
  const meta = page * L.PAGE_WORDS;
  const units = sign * L.PAGE_ACCOUNT_UNITS;
  if (pages[meta + L.PAGE_KIND] === L.KIND_REPLACED) account.addReplaced(units);
  else if (pages[meta + L.PAGE_WAL_PINS] > 0) account.addForLog(units);
  else account.addForClients(units);
}

/** Returns the next page of a block. `page` must not be its last. Safe without a lock. */
export function nextPage({ pages, pageMask }: Shard, page: number): number {
  return (pages[page * L.PAGE_WORDS + L.PAGE_NEXT] - 1) & pageMask;
}

/** Returns the byte offset of a page in its bank. */
export function pageStart(bankMask: number, page: number): number {
  return L.ALIGN_BYTES + (page & bankMask) * L.PAGE_BYTES;
}
