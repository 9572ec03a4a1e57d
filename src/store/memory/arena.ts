// The slab allocator for a shard's records, over 64 KiB pages.
//
// A page holds slots of one size class, and returns to its bank when its last slot is freed. Each
// class has a list of its pages with free slots. When deletions leave too many free slots, a sparse
// page is evacuated: after each write, a few of its records move to other pages of the class, until
// it is empty. Pages outside the home bank hold remote slots (`remote_slot.ts`), and have their own
// lists. The caller holds the shard's write lock.
import * as L from "../layout.ts";
import { assertLocked, assertWriteLocked } from "../lock_checks.ts";
import { addToList, dropBlock, freeSlabPage, removeFromList, takeSlabPage } from "./page.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { beginMutation, endMutation } from "../mutation.ts";
import { ANCHOR_UNITS, anchorOf, linkRemoteSlot } from "./remote_slot.ts";
import { clearWords, copyWords } from "./word_ranges.ts";

/**
 * Slot sizes in 8-byte units. They are 8 bytes apart up to 128 bytes, then 8 to 13 % apart. The
 * large ones divide a page evenly.
 */
export const CLASS_UNITS: Int32Array = classSizes();
/** The size class for each size in units. */
const CLASS_OF_UNITS: Uint8Array = classTable(CLASS_UNITS);
/**
 * A shard with fewer pages than this uses a free slot that is up to a quarter too large, rather
 * than take a new page. A small shard cannot afford a half-empty page per size class: with 16
 * shards, a 64 MiB cache took 1.4 to 1.7 times the size of its values.
 */
export const SMALL_SHARD_PAGES = 512;
export const NEARBY_SIZE_FACTOR = 1.25;
/** From this many pages on, the excess is also at most this many units, because it then adds up. */
const TINY_SHARD_PAGES = 32;
const NEARBY_EXCESS_UNITS_MAX = 64;
/** Compaction starts when free slots exceed this fraction of the slab pages. */
const FRAGMENTED_FRACTION = 1 / 8;
/** The `fillMax` with which any page that has a free slot may be evacuated. */
export const ANY_FILL = 1;
/** Pages examined when choosing one to evacuate. Each costs a cache miss. */
const PAGES_SEARCHED_MAX = 64;
const PAGES_RANKED_MAX = 1024;
/** The lists of pages with free slots: one for each size class at home, then the remote ones. */
const LIST_COUNT = 2 * L.CLASSES_MAX;

export function classOfUnits(units: number): number {
  return CLASS_OF_UNITS[units];
}

/**
 * Allocates a slot of at least `units`, up to a page. Returns 0 if the account or the arena is
 * full. `isForced` ignores the account's limit, for a change that will lead to memory being freed.
 */
export function allocateSlot(shard: Shard, units: number, isForced = false): number {
  assertLocked(shard);
  // A smaller slot would let the caller overwrite the records that follow it.
  if (!(units > 0 && units <= L.PAGE_UNITS)) {
    throw new RangeError(`Cannot allocate a slot: ${units} units, at most ${L.PAGE_UNITS}`);
  }
  beginMutation();
  const ref = takeSlot(shard, units, isForced);
  endMutation();
  return ref;
}

function takeSlot(shard: Shard, units: number, isForced: boolean): number {
  const sizeClass = CLASS_OF_UNITS[units], { words, home } = shard;
  let page = words[L.CLASS_HEADS + sizeClass] - 1;
  if (page < 0) {
    if (words[L.SLAB_PAGES] < SMALL_SHARD_PAGES) {
      const nearby = allocateNearbySlot(shard, sizeClass);
      if (nearby !== 0) return nearby;
    }
    page = addPage(home, sizeClass, isForced);
    if (page < 0) return 0;
  }
  return takeFromPage(home, page, sizeClass);
}

/** Makes sure that a size class has a free slot. Returns false if out of memory. */
export function addPageFor(shard: Shard, sizeClass: number, isForced: boolean): boolean {
  assertLocked(shard);
  if (shard.words[L.CLASS_HEADS + sizeClass] !== 0) return true;
  beginMutation();
  const page = addPage(shard.home, sizeClass, isForced);
  endMutation();
  return page >= 0;
}

/** Adds an empty slab page to its list, and returns it, or −1 if out of memory. */
function addPage({ shard, number }: ShardBank, sizeClass: number, isForced: boolean): number {
  evacuateIfFragmented(shard);
  const page = takeSlabPage(shard, number, isForced);
  if (page < 0) return -1;
  const { words, pages } = shard, meta = page * L.PAGE_WORDS;
  pages[meta + L.PAGE_KIND] = sizeClass + 1;
  pages[meta + L.PAGE_LIVE] = 0;
  pages[meta + L.PAGE_SLOTS] = 0;
  pages[meta + L.PAGE_FILLED] = 0;
  words[L.SLAB_PAGES]++;
  link(shard, page, sizeClass);
  return page;
}

function takeFromPage(bank: ShardBank, page: number, sizeClass: number): number {
  const { shard } = bank, { words, pages } = shard;
  const meta = page * L.PAGE_WORDS, size = CLASS_UNITS[sizeClass];
  let ref = pages[meta + L.PAGE_SLOTS];
  if (ref !== 0) {
    pages[meta + L.PAGE_SLOTS] = bank.i32[ref * 2 + 1];
    words[L.FREE_SLOT_UNITS] -= size;
  } else {
    ref = startOfPage(shard, page) + pages[meta + L.PAGE_FILLED];
    pages[meta + L.PAGE_FILLED] += size;
  }
  pages[meta + L.PAGE_LIVE]++;
  if (isFull(pages, meta, size)) unlink(shard, page, sizeClass);
  return ref;
}

/**
 * Allocates a remote slot of at least `units`, and returns its anchor. Returns 0 if the home bank
 * is the better choice, or if out of memory.
 */
export function allocateRemoteSlot(shard: Shard, units: number): number {
  assertLocked(shard);
  const { words, banks, home } = shard, sizeClass = CLASS_OF_UNITS[units];
  if (units <= 2 * ANCHOR_UNITS || words[L.CLASS_HEADS + sizeClass] !== 0) return 0;
  let page = words[L.REMOTE_CLASS_HEADS + sizeClass] - 1, anchor = 0;
  const bank = page < 0 ? shard.bankAt(banks.bankForPayloads(home.number)) : bankOf(shard, page);
  if (bank === home) return 0;
  beginMutation();
  if (page < 0) page = addPage(bank, sizeClass, false);
  if (page >= 0) {
    const slot = takeFromPage(bank, page, sizeClass);
    // Forced, because a write reserves pages only for its payloads.
    anchor = takeSlot(shard, ANCHOR_UNITS, true);
    if (anchor === 0) freeSlotIn(bank, slot);
    else {
      shard.i32[anchor * 2] = L.TYPE_PART;
      linkRemoteSlot(anchor, bank, slot);
    }
  }
  endMutation();
  return anchor;
}

/** Allocates a free slot of a slightly larger class. Returns 0 if there is none. */
function allocateNearbySlot(shard: Shard, sizeClass: number): number {
  const units = CLASS_UNITS[sizeClass];
  const excessMax = shard.words[L.SLAB_PAGES] < TINY_SHARD_PAGES ? units : NEARBY_EXCESS_UNITS_MAX;
  const unitsMax = Math.min(units * NEARBY_SIZE_FACTOR, units + excessMax);
  for (let each = sizeClass + 1; CLASS_UNITS[each] <= unitsMax; each++) {
    if (shard.words[L.CLASS_HEADS + each] !== 0) return allocateSlot(shard, CLASS_UNITS[each]);
  }
  return 0;
}

/**
 * Allocates a free slot of `unitsMin` to `unitsMax` units without taking a new page, preferring the
 * smallest that holds `units`. Returns 0 if there is none. This is the fallback for callers that
 * can use another size.
 */
export function reuseSlot(shard: Shard, units: number, unitsMin: number, unitsMax: number): number {
  assertLocked(shard);
  if (!mayReuseSlots(shard)) return 0;
  const heads = shard.words, wanted = CLASS_OF_UNITS[units];
  for (let each = wanted; each < CLASS_UNITS.length && CLASS_UNITS[each] <= unitsMax; each++) {
    if (heads[L.CLASS_HEADS + each] !== 0) return allocateSlot(shard, CLASS_UNITS[each]);
  }
  for (let each = wanted - 1; each >= 0 && CLASS_UNITS[each] >= unitsMin; each--) {
    if (heads[L.CLASS_HEADS + each] !== 0) return allocateSlot(shard, CLASS_UNITS[each]);
  }
  return 0;
}

/**
 * Whether free slots of other sizes may be used. Beside a declared cache they may not, and a write
 * evicts instead. Other keys would settle in the victims' slots for good, and fill the memory up to
 * twice as early.
 */
function mayReuseSlots({ words }: Shard): boolean {
  return words[L.CACHE_KEYS] === 0 || words[L.CACHE_KEYS] === words[L.ENTRIES];
}

/** Counts the slots of `unitsMin` to `unitsMax` units for `reuseSlot()`, up to `countMax` slots or pages. */
export function countFreeSlots(
  shard: Shard,
  unitsMin: number,
  unitsMax: number,
  countMax: number,
): number {
  if (!mayReuseSlots(shard)) return 0;
  const { words, pages } = shard;
  let free = 0, seen = 0;
  for (let each = CLASS_OF_UNITS[unitsMin]; CLASS_UNITS[each] <= unitsMax; each++) {
    const slots = Math.floor(L.PAGE_UNITS / CLASS_UNITS[each]);
    for (let page = words[L.CLASS_HEADS + each] - 1; page >= 0 && free < countMax;) {
      free += slots - pages[page * L.PAGE_WORDS + L.PAGE_LIVE];
      if (++seen > countMax) return free;
      page = pages[page * L.PAGE_WORDS + L.PAGE_NEXT] - 1;
    }
  }
  return free;
}

/** Returns whether an arbitrary number is the reference of one of the shard's parts. */
export function isPartReference(shard: Shard, ref: number): boolean {
  if (ref < L.ARENA_BASE_UNITS || ref > shard.unitMask) return false;
  const { pages } = shard;
  const page = pageOf(shard.home, ref);
  const meta = page * L.PAGE_WORDS;
  const offset = ref - startOfPage(shard, page);
  return pages[meta + L.PAGE_OWNER] === shard.number + 1 && pages[meta + L.PAGE_KIND] > 0 &&
    offset < pages[meta + L.PAGE_FILLED] && offset % slotUnits(shard, ref) === 0 &&
    (shard.i32[ref * 2] & L.TYPE_MASK) === L.TYPE_PART;
}

/** Returns the size of an allocated slot. */
export function slotUnits(shard: Shard, ref: number): number {
  return slotUnitsIn(shard.home, ref);
}

export function slotUnitsIn(bank: ShardBank, ref: number): number {
  return CLASS_UNITS[bank.shard.pages[pageOf(bank, ref) * L.PAGE_WORDS + L.PAGE_KIND] - 1];
}

/** Frees a record's slot. A part needs `freePart()`. */
export function freeSlot(shard: Shard, ref: number): void {
  freeSlotIn(shard.home, ref);
}

export function freeSlotIn(bank: ShardBank, ref: number): void {
  assertLocked(bank.shard);
  beginMutation();
  const { shard, i32 } = bank, page = pageOf(bank, ref), meta = page * L.PAGE_WORDS;
  const words = shard.words, pages = shard.pages;
  const sizeClass = pages[meta + L.PAGE_KIND] - 1, size = CLASS_UNITS[sizeClass];
  const isListed = !isFull(pages, meta, size) && words[L.EVACUATING] !== page + 1;
  i32[ref * 2] = 0;
  i32[ref * 2 + 1] = pages[meta + L.PAGE_SLOTS];
  pages[meta + L.PAGE_SLOTS] = ref;
  pages[meta + L.PAGE_LIVE]--;
  words[L.FREE_SLOT_UNITS] += size;
  if (pages[meta + L.PAGE_LIVE] === 0) {
    if (isListed) unlink(shard, page, sizeClass);
    if (words[L.EVACUATING] === page + 1) words[L.EVACUATING] = 0;
    words[L.FREE_SLOT_UNITS] -= Math.trunc(pages[meta + L.PAGE_FILLED] / size) * size;
    words[L.SLAB_PAGES]--;
    freeSlabPage(shard, page);
  } else if (!isListed && words[L.EVACUATING] !== page + 1) link(shard, page, sizeClass);
  endMutation();
}

/** Returns the page that contains a slot. */
function pageOf(bank: ShardBank, ref: number): number {
  return bank.firstPage + ((ref - L.ARENA_BASE_UNITS) >>> 13);
}

function bankOf(shard: Shard, page: number): ShardBank {
  return shard.bankAt(page >>> shard.banks.pageShift);
}

function isAtHome(shard: Shard, page: number): boolean {
  return page >>> shard.banks.pageShift === shard.home.number;
}

/** Returns the reference to the start of a page in its bank. */
export function startOfPage(shard: Shard, page: number): number {
  return L.ARENA_BASE_UNITS + (page & shard.banks.pageMask) * L.PAGE_UNITS;
}

/** Starts evacuating a page if the shard is fragmented. Called before a new page is taken. */
export function evacuateIfFragmented(shard: Shard): void {
  if (shard.words[L.EVACUATING] === 0 && hasManyFreeSlots(shard.words)) beginEvacuation(shard);
}

/**
 * Moves up to `movesMax` records out of the page that is being evacuated. `relink()` updates the
 * reference to each. Returns the number of slots examined, or 0 if there is nothing to do.
 */
export function evacuate(
  shard: Shard,
  movesMax: number,
  relink: (shard: Shard, from: number, to: number) => void,
): number {
  const words = shard.words, pages = shard.pages;
  let seen = 0;
  for (let moves = 0; moves < movesMax && words[L.EVACUATING] !== 0;) {
    const page = words[L.EVACUATING] - 1, meta = page * L.PAGE_WORDS;
    const sizeClass = pages[meta + L.PAGE_KIND] - 1, size = CLASS_UNITS[sizeClass];
    const at = words[L.EVACUATE_AT], target = words[listOf(shard, page, sizeClass)] - 1;
    if (at >= pages[meta + L.PAGE_FILLED] || target < 0) {
      // Give up: a slot before the cursor is in use, or the class has no other free slots.
      words[L.EVACUATING] = 0;
      if (!isFull(pages, meta, size)) link(shard, page, sizeClass);
      break;
    }
    if (++seen > movesMax * 8) break;
    words[L.EVACUATE_AT] = at + size;
    const bank = bankOf(shard, page), from = startOfPage(shard, page) + at;
    if (bank.i32[from * 2] === 0) continue;
    beginMutation();
    const toBank = bankOf(shard, target), to = takeFromPage(toBank, target, sizeClass);
    copyWords(bank, from * 2, size * 2, toBank, to * 2);
    if (bank === shard.home) relink(shard, from, to);
    else linkRemoteSlot(anchorOf(bank, from), toBank, to);
    freeSlotIn(bank, from);
    endMutation();
    shard.counts[L.RECORDS_MOVED]++;
    moves++;
  }
  return seen;
}

/**
 * Chooses a sparse page to evacuate, even if the shard is hardly fragmented. Returns false if none
 * is worth it. The search resumes where the last one ended, class by class. Only a page that is
 * less full than `fillMax` qualifies.
 */
export function beginEvacuation(shard: Shard, fillMax = 0.8): boolean {
  const { words, pages } = shard;
  let best = -1, bestFill = fillMax, seen = 0, list = words[L.EVACUATE_SEARCH];
  for (let i = 0; i < LIST_COUNT && seen < PAGES_SEARCHED_MAX; i++) {
    if (++list >= LIST_COUNT) list = 0;
    const head = words[L.CLASS_HEADS + list];
    // Skip a class unless it has two pages with free slots: one to empty, and one to move into.
    if (head === 0 || pages[(head - 1) * L.PAGE_WORDS + L.PAGE_NEXT] === 0) continue;
    const size = CLASS_UNITS[list % L.CLASSES_MAX];
    let last = 0;
    for (let page = head; page !== 0 && seen < PAGES_SEARCHED_MAX; seen++) {
      const meta = (page - 1) * L.PAGE_WORDS;
      const fill = (pages[meta + L.PAGE_LIVE] * size) / L.PAGE_UNITS;
      if (fill < bestFill) best = page - 1, bestFill = fill;
      last = page;
      page = pages[meta + L.PAGE_NEXT];
    }
    // Rotate the examined pages to the end of the list.
    rotateListAfter(shard, last - 1, list);
  }
  words[L.EVACUATE_SEARCH] = list;
  if (best < 0) return false;
  unlink(shard, best, pages[best * L.PAGE_WORDS + L.PAGE_KIND] - 1);
  words[L.EVACUATING] = best + 1;
  words[L.EVACUATE_AT] = 0;
  return true;
}

/** Returns up to `count` of the emptiest pages at home, examining at most `PAGES_RANKED_MAX`. */
export function emptiestPages({ words, pages }: Shard, count: number): number[] {
  const found: number[] = [];
  for (let sizeClass = 0; sizeClass < CLASS_UNITS.length; sizeClass++) {
    let page = words[L.CLASS_HEADS + sizeClass];
    for (; page !== 0 && found.length < PAGES_RANKED_MAX; page = nextOf(pages, page)) {
      found.push(page - 1);
    }
  }
  const used = (page: number) => {
    const meta = page * L.PAGE_WORDS;
    return pages[meta + L.PAGE_LIVE] * CLASS_UNITS[pages[meta + L.PAGE_KIND] - 1];
  };
  return found.sort((a, b) => used(a) - used(b)).slice(0, count);
}

/** Returns up to `count` of the oldest slab pages at home, examining at most `PAGES_RANKED_MAX`. */
export function oldestPages(shard: Shard, count: number): number[] {
  const { words, pages } = shard, found: number[] = [], first = words[L.OWN_PAGES];
  for (let page = first, seen = 0; page !== 0 && seen < PAGES_RANKED_MAX; seen++) {
    page = pages[(page - 1) * L.PAGE_WORDS + L.PAGE_OWN_PREVIOUS];
    const isSlab = pages[(page - 1) * L.PAGE_WORDS + L.PAGE_KIND] > 0;
    if (isSlab && isAtHome(shard, page - 1)) found.push(page - 1);
    if (page === first || found.length === count) break;
  }
  return found;
}

/** Frees all slab pages and linked blocks. Pinned pages and staged blocks remain. */
export function clearArena(shard: Shard): void {
  assertWriteLocked(shard);
  const { words, pages } = shard;
  clearWords(words, L.CLASS_HEADS, L.CLASS_HEADS + LIST_COUNT);
  words[L.FREE_SLOT_UNITS] = 0;
  words[L.SLAB_PAGES] = 0;
  words[L.EVACUATING] = 0;
  words[L.LAZY_FREE_HEAD] = 0;
  for (let page = words[L.OWN_PAGES] - 1; page >= 0;) {
    const meta = page * L.PAGE_WORDS, next = pages[meta + L.PAGE_OWN_NEXT] - 1;
    if (pages[meta + L.PAGE_KIND] > 0) freeSlabPage(shard, page);
    else dropBlock(shard, page);
    page = next;
  }
}

/** Returns whether the shard has enough free slots to need compaction. Safe without a lock. */
export function isFragmented(shard: Shard): boolean {
  return hasManyFreeSlots(shard.words);
}

function hasManyFreeSlots(words: Int32Array): boolean {
  return words[L.FREE_SLOT_UNITS] > words[L.SLAB_PAGES] * L.PAGE_UNITS * FRAGMENTED_FRACTION;
}

function isFull(pages: Int32Array, meta: number, size: number): boolean {
  return pages[meta + L.PAGE_SLOTS] === 0 && pages[meta + L.PAGE_FILLED] + size > L.PAGE_UNITS;
}

// ---- a size class's list of pages with free slots -----------------------------------------------

function nextOf(pages: Int32Array, page: number): number {
  return pages[(page - 1) * L.PAGE_WORDS + L.PAGE_NEXT];
}

/** Returns the header word with the head of the list that a page belongs in. */
function listOf(shard: Shard, page: number, sizeClass: number): number {
  return (isAtHome(shard, page) ? L.CLASS_HEADS : L.REMOTE_CLASS_HEADS) + sizeClass;
}

function link(shard: Shard, page: number, sizeClass: number): void {
  addToList(shard, listOf(shard, page, sizeClass), L.PAGE_NEXT, page);
}

function unlink(shard: Shard, page: number, sizeClass: number): void {
  removeFromList(shard, listOf(shard, page, sizeClass), L.PAGE_NEXT, page);
}

/** Rotates a list so that `page` becomes its last page. */
function rotateListAfter({ words, pages }: Shard, page: number, list: number): void {
  const head = words[L.CLASS_HEADS + list], next = pages[page * L.PAGE_WORDS + L.PAGE_NEXT];
  if (next === 0) return;
  const last = pages[(head - 1) * L.PAGE_WORDS + L.PAGE_PREVIOUS];
  pages[(last - 1) * L.PAGE_WORDS + L.PAGE_NEXT] = head;
  pages[page * L.PAGE_WORDS + L.PAGE_NEXT] = 0;
  words[L.CLASS_HEADS + list] = next;
}

/**
 * Computes the slot sizes. Steps are finer up to 1 KiB, where 12 % steps wasted 8 % on a hash of 20
 * fields. From 1 to 8 KiB, each size divides a page evenly and is at most 1.13 times the previous
 * one.
 */
function classSizes(): Int32Array {
  const sizes: number[] = [];
  for (let units = 2; units <= 16; units++) sizes.push(units);
  for (let units = 18; units <= 128; units = Math.ceil(units * 1.08)) sizes.push(units);
  for (let units = sizes[sizes.length - 1]; units < L.PAGE_UNITS; sizes.push(units)) {
    const slots = Math.ceil(L.PAGE_UNITS / (units * 1.13));
    units = Math.floor(L.PAGE_UNITS / Math.min(slots, Math.floor(L.PAGE_UNITS / units) - 1));
  }
  // This further class saves 5 % on a feature store's rows of 200 fields.
  sizes.push(Math.floor(L.PAGE_UNITS / 18));
  return Int32Array.from(sizes).sort();
}

function classTable(sizes: Int32Array): Uint8Array {
  const table = new Uint8Array(L.PAGE_UNITS + 1);
  for (let units = 0, sizeClass = 0; units <= L.PAGE_UNITS; units++) {
    if (units > sizes[sizeClass]) sizeClass++;
    table[units] = sizeClass;
  }
  return table;
}
