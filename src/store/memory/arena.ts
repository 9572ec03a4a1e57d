// The memory of a shard's records: a slab allocator over 64 KiB pages that move between size classes.
//
// A page belongs to one class and goes back to its bank with its last record. Pages with room are in their class's
// list. When deletions left too many holes, records of a sparse page are moved into
// the holes of others of their class, a few at the end of each change, until the page is free.
// The caller holds the shard's lock for changes in every function here.
import * as L from "../layout.ts";
import { addToList, dropBlock, giveSlabPage, removeFromList, takeSlabPage } from "./page.ts";
import type { Shard } from "../shard.ts";
import { beginMutation, endMutation } from "../mutation.ts";

/** Slot sizes in units: steps of 8 bytes up to 128, then about 12 % apart, the large ones parts of a page. */
export const CLASS_UNITS: Int32Array = classSizes();
/** Size class for a number of units. */
const CLASS_OF_UNITS: Uint8Array = classTable(CLASS_UNITS);
/**
 * A shard with few pages cannot have one that is half empty for each class: with 16 of them a cache of 64 MiB took 1.4 to 1.7 times
 * the bytes of its values. There a free slot that is up to a quarter longer comes before a new page.
 */
const FEW_PAGES = 512;
const NEARBY_TIMES = 1.25;
/** Records move when holes are more than this part of the slab pages. */
const HOLES_PART = 1 / 8;
/** Pages that are looked at for one to empty: each is a cache miss. */
const SEARCH_PAGES = 64;
const PAGES_RANKED_MAX = 1024;

export function classOfUnits(units: number): number {
  return CLASS_OF_UNITS[units];
}

/**
 * Gives a slot of at least `units` (at most a page); 0 if the account or the arena has no room. The account's limit
 * does not count where the slot is needed to let memory go (`isForced`).
 */
export function allocateSlot(shard: Shard, units: number, isForced = false): number {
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
  const sizeClass = CLASS_OF_UNITS[units], size = CLASS_UNITS[sizeClass];
  const words = shard.words, pages = shard.pages;
  let page = words[L.CLASS_HEADS + sizeClass] - 1;
  if (page < 0) {
    if (words[L.SLAB_PAGES] < FEW_PAGES) {
      const nearby = slotNearby(shard, sizeClass);
      if (nearby !== 0) return nearby;
    }
    closeHoles(shard);
    page = takeSlabPage(shard, isForced);
    if (page < 0) return 0;
    const meta = page * L.PAGE_WORDS;
    pages[meta + L.PAGE_KIND] = sizeClass + 1;
    pages[meta + L.PAGE_LIVE] = 0;
    pages[meta + L.PAGE_SLOTS] = 0;
    pages[meta + L.PAGE_FILLED] = 0;
    words[L.SLAB_PAGES]++;
    link(shard, page, sizeClass);
  }
  const meta = page * L.PAGE_WORDS;
  let ref = pages[meta + L.PAGE_SLOTS];
  if (ref !== 0) {
    pages[meta + L.PAGE_SLOTS] = shard.i32[ref * 2 + 1];
    words[L.FREE_SLOT_UNITS] -= size;
  } else {
    ref = startOfPage(shard, page) + pages[meta + L.PAGE_FILLED];
    pages[meta + L.PAGE_FILLED] += size;
  }
  pages[meta + L.PAGE_LIVE]++;
  if (isFull(pages, meta, size)) unlink(shard, page, sizeClass);
  return ref;
}

/** Gives a free slot of one of the next classes, 0 if none is nearby. */
function slotNearby(shard: Shard, sizeClass: number): number {
  const most = CLASS_UNITS[sizeClass] * NEARBY_TIMES;
  for (let each = sizeClass + 1; CLASS_UNITS[each] <= most; each++) {
    if (shard.words[L.CLASS_HEADS + each] !== 0) return allocateSlot(shard, CLASS_UNITS[each]);
  }
  return 0;
}

/**
 * Gives a slot that is free already, of any size from `least` to `most` units, the nearest above `units` first; 0 if
 * there is none. For what can do with another size where no page is to be had for its own.
 */
export function reuseSlot(shard: Shard, units: number, least: number, most: number): number {
  const heads = shard.words, wanted = CLASS_OF_UNITS[units];
  for (let each = wanted; each < CLASS_UNITS.length && CLASS_UNITS[each] <= most; each++) {
    if (heads[L.CLASS_HEADS + each] !== 0) return allocateSlot(shard, CLASS_UNITS[each]);
  }
  for (let each = wanted - 1; each >= 0 && CLASS_UNITS[each] >= least; each--) {
    if (heads[L.CLASS_HEADS + each] !== 0) return allocateSlot(shard, CLASS_UNITS[each]);
  }
  return 0;
}

/** How many slots of `least` to `most` units are free, counted up to `enough`; looks at that many pages at most. */
export function countFreeSlots(shard: Shard, least: number, most: number, enough: number): number {
  const { words, pages } = shard;
  let free = 0, seen = 0;
  for (let each = CLASS_OF_UNITS[least]; CLASS_UNITS[each] <= most; each++) {
    const slots = Math.floor(L.PAGE_UNITS / CLASS_UNITS[each]);
    for (let page = words[L.CLASS_HEADS + each] - 1; page >= 0 && free < enough;) {
      free += slots - pages[page * L.PAGE_WORDS + L.PAGE_LIVE];
      if (++seen > enough) return free;
      page = pages[page * L.PAGE_WORDS + L.PAGE_NEXT] - 1;
    }
  }
  return free;
}

/** Size of a slot that is in use. */
export function slotUnits(shard: Shard, ref: number): number {
  return CLASS_UNITS[shard.pages[pageOf(shard, ref) * L.PAGE_WORDS + L.PAGE_KIND] - 1];
}

/** Takes a slot back. */
export function freeSlot(shard: Shard, ref: number): void {
  beginMutation();
  const page = pageOf(shard, ref), meta = page * L.PAGE_WORDS;
  const words = shard.words, pages = shard.pages;
  const sizeClass = pages[meta + L.PAGE_KIND] - 1, size = CLASS_UNITS[sizeClass];
  const listed = !isFull(pages, meta, size) && words[L.EVACUATING] !== page + 1;
  shard.i32[ref * 2] = 0;
  shard.i32[ref * 2 + 1] = pages[meta + L.PAGE_SLOTS];
  pages[meta + L.PAGE_SLOTS] = ref;
  pages[meta + L.PAGE_LIVE]--;
  words[L.FREE_SLOT_UNITS] += size;
  if (pages[meta + L.PAGE_LIVE] === 0) {
    if (listed) unlink(shard, page, sizeClass);
    if (words[L.EVACUATING] === page + 1) words[L.EVACUATING] = 0;
    words[L.FREE_SLOT_UNITS] -= Math.trunc(pages[meta + L.PAGE_FILLED] / size) * size;
    words[L.SLAB_PAGES]--;
    giveSlabPage(shard, page);
  } else if (!listed && words[L.EVACUATING] !== page + 1) link(shard, page, sizeClass);
  endMutation();
}

/** The page of the shard's bank in which a slot lies. */
function pageOf(shard: Shard, ref: number): number {
  return shard.firstPage + ((ref - L.ARENA_BASE_UNITS) >>> 13);
}

/** The first unit of a page of the shard's bank. */
export function startOfPage(shard: Shard, page: number): number {
  return L.ARENA_BASE_UNITS + (page - shard.firstPage) * L.PAGE_UNITS;
}

/** Begins to empty a page if holes are many; for who takes pages. */
export function closeHoles(shard: Shard): void {
  if (shard.words[L.EVACUATING] === 0 && hasHoles(shard.words)) beginEvacuation(shard);
}

/**
 * Moves at most `movesMax` records out of the page that is being emptied; `relink(from, to)` makes the index
 * refer to the new place. Gives the number of slots looked at, 0 when there is nothing to do.
 */
export function evacuate(
  shard: Shard,
  movesMax: number,
  relink: (shard: Shard, from: number, to: number) => void,
): number {
  const words = shard.words, pages = shard.pages, i32 = shard.i32;
  let seen = 0;
  for (let moves = 0; moves < movesMax && words[L.EVACUATING] !== 0;) {
    const page = words[L.EVACUATING] - 1, meta = page * L.PAGE_WORDS;
    const sizeClass = pages[meta + L.PAGE_KIND] - 1, size = CLASS_UNITS[sizeClass];
    const at = words[L.EVACUATE_AT];
    if (at >= pages[meta + L.PAGE_FILLED] || words[L.CLASS_HEADS + sizeClass] === 0) {
      // All slots seen, yet one was filled behind the cursor; or no other page of the class has room.
      words[L.EVACUATING] = 0;
      if (!isFull(pages, meta, size)) link(shard, page, sizeClass);
      break;
    }
    if (++seen > movesMax * 8) break;
    words[L.EVACUATE_AT] = at + size;
    const from = startOfPage(shard, page) + at;
    if (i32[from * 2] === 0) continue;
    const to = allocateSlot(shard, size);
    i32.copyWithin(to * 2, from * 2, (from + size) * 2);
    relink(shard, from, to);
    freeSlot(shard, from);
    words[L.RECORDS_MOVED]++;
    moves++;
  }
  return seen;
}

/**
 * Chooses a page to empty even if holes are few, because memory ran out; false if none is worth it. Looks at the next
 * pages with free slots, class by class.
 */
export function beginEvacuation(shard: Shard): boolean {
  const { words, pages } = shard, classCount = CLASS_UNITS.length;
  let best = -1, bestFill = 0.8, seen = 0, sizeClass = words[L.EVACUATE_SEARCH];
  for (let i = 0; i < classCount && seen < SEARCH_PAGES; i++) {
    if (++sizeClass >= classCount) sizeClass = 0;
    const head = words[L.CLASS_HEADS + sizeClass], size = CLASS_UNITS[sizeClass];
    // Another page of the class must have room.
    if (head === 0 || pages[(head - 1) * L.PAGE_WORDS + L.PAGE_NEXT] === 0) continue;
    let last = 0;
    for (let page = head; page !== 0 && seen < SEARCH_PAGES; seen++) {
      const meta = (page - 1) * L.PAGE_WORDS;
      const fill = (pages[meta + L.PAGE_LIVE] * size) / L.PAGE_UNITS;
      if (fill < bestFill) best = page - 1, bestFill = fill;
      last = page;
      page = pages[meta + L.PAGE_NEXT];
    }
    // What was looked at waits behind the others.
    beginListBehind(shard, last - 1, sizeClass);
  }
  words[L.EVACUATE_SEARCH] = sizeClass;
  if (best < 0) return false;
  unlink(shard, best, pages[best * L.PAGE_WORDS + L.PAGE_KIND] - 1);
  words[L.EVACUATING] = best + 1;
  words[L.EVACUATE_AT] = 0;
  return true;
}

/** The pages with free slots that have the least in use, at most `count`, of at most `PAGES_RANKED_MAX`. */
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

/** The slab pages that the shard has had for longest, at most `count`, of at most `PAGES_RANKED_MAX` pages and blocks. */
export function oldestPages({ words, pages }: Shard, count: number): number[] {
  const found: number[] = [], first = words[L.OWN_PAGES];
  for (let page = first, seen = 0; page !== 0 && seen < PAGES_RANKED_MAX; seen++) {
    page = pages[(page - 1) * L.PAGE_WORDS + L.PAGE_OWN_PREVIOUS];
    if (pages[(page - 1) * L.PAGE_WORDS + L.PAGE_KIND] > 0) found.push(page - 1);
    if (page === first || found.length === count) break;
  }
  return found;
}

/** Frees every slab page and every linked block; what is pinned or being filled stays with its owner. */
export function clearArena(shard: Shard): void {
  const { words, pages } = shard;
  words.fill(0, L.CLASS_HEADS, L.CLASS_HEADS + CLASS_UNITS.length);
  words[L.FREE_SLOT_UNITS] = 0;
  words[L.SLAB_PAGES] = 0;
  words[L.EVACUATING] = 0;
  words[L.REMNANTS] = 0;
  for (let page = words[L.OWN_PAGES] - 1; page >= 0;) {
    const meta = page * L.PAGE_WORDS, next = pages[meta + L.PAGE_OWN_NEXT] - 1;
    if (pages[meta + L.PAGE_KIND] > 0) giveSlabPage(shard, page);
    else if (pages[meta + L.PAGE_SLOTS] === L.BLOCK_LINKED) dropBlock(shard, page);
    page = next;
  }
}

/** Whether holes are so many that records should move; without lock. */
export function isFragmented(shard: Shard): boolean {
  return hasHoles(shard.words);
}

function hasHoles(words: Int32Array): boolean {
  return words[L.FREE_SLOT_UNITS] > words[L.SLAB_PAGES] * L.PAGE_UNITS * HOLES_PART;
}

function isFull(pages: Int32Array, meta: number, size: number): boolean {
  return pages[meta + L.PAGE_SLOTS] === 0 && pages[meta + L.PAGE_FILLED] + size > L.PAGE_UNITS;
}

// A class's list of pages with free slots.

function nextOf(pages: Int32Array, page: number): number {
  return pages[(page - 1) * L.PAGE_WORDS + L.PAGE_NEXT];
}

function link(shard: Shard, page: number, sizeClass: number): void {
  addToList(shard, L.CLASS_HEADS + sizeClass, L.PAGE_NEXT, page);
}

function unlink(shard: Shard, page: number, sizeClass: number): void {
  removeFromList(shard, L.CLASS_HEADS + sizeClass, L.PAGE_NEXT, page);
}

/** Makes the page behind `page` the first of its class's list, and `page` the last. */
function beginListBehind({ words, pages }: Shard, page: number, sizeClass: number): void {
  const head = words[L.CLASS_HEADS + sizeClass], next = pages[page * L.PAGE_WORDS + L.PAGE_NEXT];
  if (next === 0) return;
  const last = pages[(head - 1) * L.PAGE_WORDS + L.PAGE_PREVIOUS];
  pages[(last - 1) * L.PAGE_WORDS + L.PAGE_NEXT] = head;
  pages[page * L.PAGE_WORDS + L.PAGE_NEXT] = 0;
  words[L.CLASS_HEADS + sizeClass] = next;
}

/**
 * Finer where hashes and short values are: a step of 12 % there cost a hash of 20 fields 8 %. From 1 to 8 KiB a slot is a
 * part of the page, and at most 1.13 times as long as the one before.
 */
function classSizes(): Int32Array {
  const sizes: number[] = [];
  for (let units = 2; units <= 16; units++) sizes.push(units);
  for (let units = 18; units <= 128; units = Math.ceil(units * 1.08)) sizes.push(units);
  for (let units = sizes[sizes.length - 1]; units < L.PAGE_UNITS; sizes.push(units)) {
    const slots = Math.ceil(L.PAGE_UNITS / (units * 1.13));
    units = Math.floor(L.PAGE_UNITS / Math.min(slots, Math.floor(L.PAGE_UNITS / units) - 1));
  }
  return Int32Array.from(sizes);
}

function classTable(sizes: Int32Array): Uint8Array {
  const table = new Uint8Array(L.PAGE_UNITS + 1);
  for (let units = 0, sizeClass = 0; units <= L.PAGE_UNITS; units++) {
    if (units > sizes[sizeClass]) sizeClass++;
    table[units] = sizeClass;
  }
  return table;
}
