// The invariants of an idle store's shared memory, checked word by word.
//
// It decodes the layout itself, and compares its own counts with the store's counters. It shares
// only the size classes and the hash function with the code that it checks.
import { Buffer } from "node:buffer";
import { DATABASE_COUNT } from "../../../src/limits.ts";
import { CLASS_UNITS, classOfUnits } from "../../../src/store/memory/arena.ts";
import { DISK_REFERENCE_BYTES } from "../../../src/store/string/disk_reference.ts";
import {
  evictionClassOf,
  isCacheClass,
  isLastingClass,
  PROTECTED_KEY,
} from "../../../src/config/eviction_classes.ts";
import { nextMarkedBucket } from "../../../src/store/buckets/bucket_marks.ts";
import { needsRecount } from "../../../src/store/eviction/evictable_keys.ts";
import { keyBytesOf, keyStartOf } from "../../../src/store/record.ts";
import * as L from "../../../src/store/layout.ts";
import type { Banks } from "../../../src/store/memory/bank.ts";
import type { Shard, ShardBank, Store } from "../../../src/store/store.ts";
import { lazyFreeStep } from "../../../src/store/memory/value_memory.ts";
import { checkHash, earlier } from "./hash_invariants.ts";
import { beginRowChecks, checkSchemas, isPackedRow } from "./row_invariants.ts";
import { checkSet } from "./set_invariants.ts";
import { checkList } from "./list_invariants.ts";
import { checkSortedSet } from "./sorted_set_invariants.ts";
import { checkStream } from "./stream_invariants.ts";
import { checkString } from "./string_invariants.ts";

/** A breakdown of the bytes of all arenas, including pages that were never used. */
export interface StoreCensus {
  entries: number;
  /** Fields of all hashes, and elements of other values. */
  fields: number;
  /** Slots that hold a record, whole slots. */
  liveSlotBytes: number;
  freeSlotBytes: number;
  /** The part of slab pages that was never handed out. */
  unfilledBytes: number;
  blockBytes: number;
  freePageBytes: number;
  untouchedBytes: number;
  slabPages: number;
  remoteSlots: number;
  stagedBlocks: number;
  orphanPages: number;
  replacedBytes: number;
  /** Blocks that only the WAL holds, and those that only clients hold. */
  logBytes: number;
  clientBytes: number;
  /** Blocks that the WAL has yet to write, including those that keys refer to. */
  unwrittenBytes: number;
  chainBucketsMax: number;
  indexBytes: number;
}

/** The check for each type with parts outside its record. Tests register their own types here. */
export const VALUE_CHECKS: Map<number, typeof checkHash> = new Map([
  [L.TYPE_STRING, checkString],
  [L.TYPE_HASH, checkHash],
  [L.TYPE_SET, checkSet],
  [L.TYPE_SORTED_SET, checkSortedSet],
  [L.TYPE_LIST, checkList],
  [L.TYPE_STREAM, checkStream],
  [L.TYPE_JSON, checkString],
]);

/**
 * Returns the store's census. Throws an error with the shard, location and numbers of any
 * violation.
 */
export function checkInvariants(store: Store): StoreCensus {
  const census: StoreCensus = {
    entries: 0,
    fields: 0,
    liveSlotBytes: 0,
    freeSlotBytes: 0,
    unfilledBytes: 0,
    blockBytes: 0,
    freePageBytes: 0,
    untouchedBytes: 0,
    slabPages: 0,
    remoteSlots: 0,
    stagedBlocks: 0,
    orphanPages: 0,
    replacedBytes: 0,
    logBytes: 0,
    clientBytes: 0,
    unwrittenBytes: 0,
    chainBucketsMax: 0,
    indexBytes: 0,
  };
  let units = 0;
  // Finish lazy freeing first, so that every slot must have an owner.
  for (const shard of store.shards.filter(({ words }) => words[L.LAZY_FREE_HEAD] !== 0)) {
    store.lockWrite(shard);
    while (lazyFreeStep(shard, 1000) > 0);
    store.unlockWrite(shard);
  }
  beginRowChecks();
  const pages = new PageCheck(store.shards[0].banks);
  for (const shard of store.shards) {
    new ShardCheck(store, shard, census, pages).run();
    units += shard.words[L.PAGES_USED] * L.PAGE_ACCOUNT_UNITS + shard.words[L.INDEX_UNITS];
  }
  units += checkSchemas(store);
  const arenaBytes = pages.checkAll(census);
  const found = census.liveSlotBytes + census.freeSlotBytes + census.unfilledBytes +
    census.blockBytes + census.freePageBytes + census.untouchedBytes;
  if (found !== arenaBytes) throw new Error(`bytes of the arenas: ${arenaBytes}, found ${found}`);
  const { logBytes, clientBytes } = store.account;
  if (logBytes !== census.logBytes || clientBytes !== census.clientBytes) {
    throw new Error(
      `the account says ${logBytes} bytes for the log and ${clientBytes} for clients, found ` +
        `${census.logBytes} and ${census.clientBytes}`,
    );
  }
  if (store.account.replacedBytes !== census.replacedBytes) {
    throw new Error(`${store.account.replacedBytes} replaced bytes, found ${census.replacedBytes}`);
  }
  if (store.account.unwrittenBytes !== census.unwrittenBytes) {
    throw new Error(
      `the account says ${store.account.unwrittenBytes} bytes are to be written, found ${census.unwrittenBytes}`,
    );
  }
  const idle = store.shards.reduce(
    (sum, { words }) => sum + words[L.INDEX_UNITS_PEAK] - words[L.INDEX_UNITS],
    0,
  );
  if (store.account.idleBytes !== idle * L.ACCOUNT_UNIT_BYTES) {
    throw new Error(`the account says ${store.account.idleBytes} idle bytes, found ${idle} units`);
  }
  if (store.account.usedBytes !== units * L.ACCOUNT_UNIT_BYTES) {
    throw new Error(
      `the account says ${store.account.usedBytes} bytes, shards use ${
        units * L.ACCOUNT_UNIT_BYTES
      }`,
    );
  }
  return census;
}

/** The uses of a page. Each page has one use and one shard. */
const FREE = 0, SLAB = 1, BLOCK = 2;

/** All pages of all banks, whatever shards have them. */
class PageCheck {
  readonly #banks: Banks;
  /** The use found for each page. */
  readonly kinds: Uint8Array;
  /**
   * By bank and unit of the arena: 1 where a live record begins, 2 once an index entry refers to
   * it.
   */
  readonly records: readonly Uint8Array[];

  constructor(banks: Banks) {
    this.#banks = banks;
    this.kinds = new Uint8Array(banks.count << banks.pageShift);
    this.records = Array.from({ length: banks.count }, (_, bank) => {
      const touched = banks.touchedOf(bank);
      return new Uint8Array(touched * L.PAGE_UNITS + L.ARENA_BASE_UNITS);
    });
  }

  own(page: number, kind: number, shard: number, where: string): void {
    const fail = (what: string) => {
      throw new Error(`shard ${shard}: ${where}: page ${page} ${what}`);
    };
    if (!(page >= 0 && page < this.kinds.length)) fail(`of ${this.kinds.length}`);
    if (this.kinds[page] !== FREE) fail("is elsewhere, too");
    if (!this.#banks.isTaken(page)) fail("is in use, and free in its bank");
    const owner = this.#banks.pages[page * L.PAGE_WORDS + L.PAGE_OWNER] - 1;
    if (owner !== shard) fail(`says that it is shard ${owner}'s`);
    this.kinds[page] = kind;
  }

  /** Call once all shards have claimed their pages. Returns the bytes of all usable pages. */
  checkAll(census: StoreCensus): number {
    const { count, pageShift, pages } = this.#banks, perBank = 1 << pageShift;
    for (let bank = 0; bank < count; bank++) {
      const touched = this.#banks.touchedOf(bank);
      let used = 0;
      // A bank's last page is not usable.
      for (let own = 0; own < perBank - 1; own++) {
        const page = (bank << pageShift) + own;
        if (this.kinds[page] !== FREE) {
          if (own >= touched) throw new Error(`page ${page} is in use beyond ${touched} touched`);
          used++;
          continue;
        }
        const kind = pages[page * L.PAGE_WORDS + L.PAGE_KIND];
        if (this.#banks.isTaken(page)) throw new Error(`page ${page} of kind ${kind} is lost`);
        if (kind !== 0) throw new Error(`kind of free page ${page}: ${kind}`);
        if (pages[page * L.PAGE_WORDS + L.PAGE_OWNER] !== 0) {
          throw new Error(`free page ${page} has an owner`);
        }
      }
      if (this.#banks.usedOf(bank) !== used) {
        throw new Error(`pages used of bank ${bank}: ${this.#banks.usedOf(bank)}, found ${used}`);
      }
      census.freePageBytes += (touched - used) * L.PAGE_BYTES;
      census.untouchedBytes += (perBank - 1 - touched) * L.PAGE_BYTES;
    }
    return (perBank - 1) * count * L.PAGE_BYTES;
  }
}

const ZERO_WORDS = 16_384, ZEROS = new Uint8Array(ZERO_WORDS * 4);

class ShardCheck {
  readonly #words: Int32Array;
  readonly #pages: Int32Array;
  readonly #kinds: Uint8Array;
  readonly #records: Uint8Array;
  readonly #slabs: number[] = [];
  /** Linked blocks, and whether a record refers to them. */
  readonly #blocks = new Map<number, boolean>();
  #anchors = 0;
  #flushed = 0;
  #lasting = 0;
  #protected = 0;
  #cached = 0;
  #remoteSlots = 0;
  #onDisk = 0;
  #onDiskBytes = 0;
  #compressed = 0;
  #compressedUnits = 0;
  readonly #view: DataView;

  constructor(
    readonly store: Store,
    readonly shard: Shard,
    readonly census: StoreCensus,
    readonly pages: PageCheck,
  ) {
    this.#words = shard.words;
    this.#pages = shard.pages;
    this.#kinds = pages.kinds;
    this.#records = pages.records[shard.home.number];
    this.#view = shard.view;
  }

  run(): void {
    this.#same("lock", this.#words[L.LOCK] & 3, 0);
    this.#same("waiters", this.#words[L.WAITERS], 0);
    this.#checkPages();
    this.#same("anchors of remote slots", this.#anchors, this.#remoteSlots);
    this.census.remoteSlots += this.#remoteSlots;
    this.#checkClassLists();
    this.#checkIndex();
    for (const [page, isReferred] of this.#blocks) {
      if (!isReferred) this.#fail(`no record refers to the linked block of page ${page}`);
    }
    for (const page of this.#slabs) {
      if (this.#bankOf(page) !== this.shard.home) continue;
      const start = this.#startOf(page), end = start + L.PAGE_UNITS;
      const unit = this.#records.subarray(start, end).indexOf(1);
      if (unit >= 0) this.#fail(`no index entry refers to record ${start + unit}`);
    }
  }

  #fail(what: string): never {
    throw new Error(`shard ${this.shard.number}: ${what}`);
  }

  #same(what: string, stored: number, found: number): void {
    if (stored !== found) this.#fail(`${what}: ${stored} stored, ${found} found`);
  }

  #meta(page: number, field: number): number {
    return this.#pages[page * L.PAGE_WORDS + field];
  }

  #own(page: number, kind: number, where: string): void {
    this.pages.own(page, kind, this.shard.number, where);
  }

  #bankOf(page: number): ShardBank {
    return this.shard.bankAt(page >>> this.shard.banks.pageShift);
  }

  /** First unit of a page in its bank. */
  #startOf(page: number): number {
    return L.ARENA_BASE_UNITS + (page & this.shard.banks.pageMask) * L.PAGE_UNITS;
  }

  /** Follows the shard's list of slab pages and blocks. */
  #checkPages(): void {
    const first = this.#words[L.OWN_PAGES];
    let freeUnits = 0, pins = 0, count = 0, previous = 0;
    for (let next = first; next !== 0;) {
      const page = next - 1, kind = this.#meta(page, L.PAGE_KIND);
      const before = this.#meta(page, L.PAGE_OWN_PREVIOUS);
      if (next !== first) this.#same(`page ${page}: the one before it`, before, previous);
      if (kind > 0) {
        freeUnits += this.#checkSlab(page, kind - 1);
        this.#slabs.push(page);
        count++;
      } else if (kind === L.KIND_BLOCK) {
        this.#same(`state of block ${page}`, this.#meta(page, L.PAGE_SLOTS), L.BLOCK_LINKED);
        pins += this.#checkBlock(page);
        count += this.#meta(page, L.PAGE_LIVE);
      } else this.#fail(`its page ${page} is of kind ${kind}`);
      previous = next;
      next = this.#meta(page, L.PAGE_OWN_NEXT);
    }
    if (first !== 0) {
      this.#same("the last page", this.#meta(first - 1, L.PAGE_OWN_PREVIOUS), previous);
    }
    for (let page = 0; page < this.#kinds.length; page++) {
      if (this.#meta(page, L.PAGE_OWNER) !== this.shard.number + 1) continue;
      const kind = this.#meta(page, L.PAGE_KIND);
      if (kind <= L.KIND_ORPHAN) {
        pins += this.#checkOrphan(page, kind);
        count++;
      } else if (kind === L.KIND_BLOCK && this.#meta(page, L.PAGE_SLOTS) !== L.BLOCK_LINKED) {
        this.#checkBlock(page);
        count += this.#meta(page, L.PAGE_LIVE);
      }
    }
    this.#same("pages used", this.#words[L.PAGES_USED] + this.#words[L.PAGES_UNKEYED], count);
    this.#same("slab pages", this.#words[L.SLAB_PAGES], this.#slabs.length);
    this.#same("free slot units", this.#words[L.FREE_SLOT_UNITS], freeUnits);
    this.#same("pinned", Math.sign(this.#words[L.PINNED]), Math.sign(pins));
    this.#same("on disk", this.#words[L.DISK_VALUES], this.#onDisk);
    this.#same(
      "bytes on disk",
      this.#words[L.DISK_VALUE_KIB] * 1024 + this.#words[L.DISK_VALUE_REST],
      this.#onDiskBytes,
    );
    this.#same("compressed", this.#words[L.COMPRESSED], this.#compressed);
    this.#same("saved units", this.#words[L.COMPRESSED_UNITS], this.#compressedUnits);
    this.census.slabPages += this.#slabs.length;
  }

  /** Returns the units of free slots. */
  #checkSlab(page: number, sizeClass: number): number {
    this.#own(page, SLAB, "slab");
    const size = CLASS_UNITS[sizeClass], where = `page ${page} of class ${sizeClass}`;
    const filled = this.#meta(page, L.PAGE_FILLED), start = this.#startOf(page);
    if (size === undefined) this.#fail(`${where}: no such class`);
    if (filled % size !== 0 || filled < size || filled > L.PAGE_UNITS) {
      this.#fail(`${where}: ${filled} units filled with slots of ${size}`);
    }
    const isFree = new Uint8Array(filled), bank = this.#bankOf(page);
    let freeCount = 0;
    for (let ref = this.#meta(page, L.PAGE_SLOTS); ref !== 0; freeCount++) {
      const at = ref - start;
      if (at < 0 || at >= filled || at % size !== 0) this.#fail(`${where}: free slot ${ref}`);
      if (isFree[at] !== 0) this.#fail(`${where}: slot ${ref} is free twice`);
      isFree[at] = 1;
      this.#same(`first word of free slot ${ref}`, bank.i32[ref * 2], 0);
      ref = bank.i32[ref * 2 + 1];
    }
    const live = filled / size - freeCount;
    this.#same(`${where}: live slots`, this.#meta(page, L.PAGE_LIVE), live);
    if (live === 0) this.#fail(`${where}: empty, yet not free`);
    for (let at = 0; at < filled; at += size) {
      if (isFree[at] !== 0) continue;
      if (bank === this.shard.home) this.#checkRecord(start + at, sizeClass);
      else this.#checkRemoteSlot(bank, start + at, size);
    }
    this.census.liveSlotBytes += live * size * 8;
    this.census.freeSlotBytes += freeCount * size * 8;
    this.census.unfilledBytes += (L.PAGE_UNITS - filled) * 8;
    return freeCount * size;
  }

  #checkRemoteSlot(bank: ShardBank, slot: number, units: number): void {
    const { i32 } = this.shard, anchor = bank.i32[slot * 2 + 1];
    const where = `remote slot ${slot} of bank ${bank.number}`;
    this.#same(`${where}: its anchor's bank`, (i32[anchor * 2] >>> L.KEY_SHIFT) - 1, bank.number);
    this.#same(`${where}: its anchor's slot`, i32[anchor * 2 + 5], slot);
    if (i32[anchor * 2 + 1] > (units - 1) * 8) this.#fail(`${where}: too short`);
    this.#remoteSlots++;
  }

  #checkRecord(ref: number, sizeClass: number): void {
    const i32 = this.shard.i32, word = i32[ref * 2], valueBytes = i32[ref * 2 + 1];
    const where = `record ${ref}`, keyBytes = word >>> L.KEY_SHIFT, type = word & L.TYPE_MASK;
    if (type !== L.TYPE_PART && !VALUE_CHECKS.has(type)) this.#fail(`${where}: type ${type}`);
    if (type === L.TYPE_PART && (word & 0xffff & ~L.FLAG_VALUE_PART) !== L.TYPE_PART) {
      this.#fail(`${where}: a part with ${word}`);
    }
    if (type === L.TYPE_PART && keyBytes !== 0) {
      this.#anchors++;
      this.#records[ref] = 1;
      return;
    }
    const isString = type === L.TYPE_STRING || type === L.TYPE_JSON;
    const deadlineBytes = deadlineBytesOf(word);
    const isBacked = type === L.TYPE_STRING &&
      (word & (L.FLAG_ENCODED | L.FLAG_ON_DISK)) === L.FLAG_ON_DISK;
    const flags = word & 0xff00 &
      ~((isBacked ? L.FLAG_ON_DISK : 0) | L.FLAG_EXPIRY | L.FLAG_SOFT_TTL | L.FLAGS_CACHE_RULE);
    const isCompressed = isString && flags === L.FLAG_ENCODED;
    const isOnDisk = type === L.TYPE_STRING && flags === (L.FLAG_ENCODED | L.FLAG_ON_DISK);
    const isBlock = isString && flags === L.FLAG_BLOCK;
    const isReferring = isBlock || isString && flags === L.FLAG_PARTS;
    // At most one flag may describe where the value is stored.
    const isKnown = type === L.TYPE_PART || flags === 0 || flags === L.FLAG_PARTS ||
      isCompressed || isOnDisk || isBlock;
    if (!isKnown) this.#fail(`${where}: flags ${flags}`);
    if (valueBytes < 0) this.#fail(`${where}: ${valueBytes} bytes of value`);
    if (!isReferring && valueBytes > L.INLINE_VALUE_BYTES_MAX) {
      this.#fail(`${where}: ${valueBytes} bytes in the slot`);
    }
    const padded = Math.ceil(keyBytes / 4) * 4;
    const headerBytes = L.RECORD_HEADER_BYTES + ((word & L.FLAG_EXPIRY) !== 0 ? L.EXPIRY_BYTES : 0);
    const bytes = headerBytes + padded + deadlineBytes + (isReferring ? 4 : valueBytes) +
      (isBacked ? DISK_REFERENCE_BYTES : 0);
    const wanted = classOfUnits(Math.ceil(bytes / 8));
    // Where a shard has few pages, a record may have a slot that is a quarter longer.
    const isNearby = sizeClass > wanted &&
      CLASS_UNITS[sizeClass] <= CLASS_UNITS[wanted] * 1.25;
    // A packed row has its exact size, and keeps its slot when it shrinks a little.
    const hasShrunk = sizeClass > wanted &&
      isPackedRow(this.shard, ref, ref * 8 + bytes - valueBytes);
    if (!isNearby && !hasShrunk) {
      this.#same(`${where}: class for ${bytes} bytes`, sizeClass, wanted);
    }
    const key = ref * 8 + headerBytes;
    for (let at = key + keyBytes; at < key + padded; at++) {
      if (this.shard.u8[at] !== 0) this.#fail(`${where}: key not padded with zeros`);
    }
    const firstWord = i32[(key + padded + deadlineBytes) / 4];
    if (isBlock) this.#claimBlock(firstWord - 1, valueBytes, where);
    if (isOnDisk) {
      this.#same(`${where}: bytes of a reference`, valueBytes, DISK_REFERENCE_BYTES);
      this.#onDisk++;
      this.#onDiskBytes += firstWord;
    } else if (isBacked) this.#onDiskBytes += valueBytes;
    if (isCompressed) {
      this.#compressed++;
      this.#compressedUnits += (firstWord - valueBytes) >> 3;
    }
    this.#records[ref] = 1;
  }

  /** Claims the block that starts at `page`, which only one value may refer to. */
  #claimBlock(page: number, valueBytes: number, where: string): void {
    const pageCount = Math.ceil(valueBytes / L.PAGE_BYTES);
    const isLinked = page >= 0 && page < this.#kinds.length &&
      this.#meta(page, L.PAGE_KIND) === L.KIND_BLOCK &&
      this.#meta(page, L.PAGE_SLOTS) === L.BLOCK_LINKED;
    if (!isLinked) this.#fail(`${where}: refers to page ${page}, which is no linked block`);
    if (this.#blocks.get(page) === true) this.#fail(`${where}: block ${page} has two records`);
    if (this.#meta(page, L.PAGE_LIVE) < pageCount) {
      this.#fail(`${where}: ${valueBytes} bytes in ${this.#meta(page, L.PAGE_LIVE)} pages`);
    }
    this.#blocks.set(page, true);
  }

  /** Claims a page of a block or an orphan, and returns its pin count. */
  #checkPins(page: number, where: string): number {
    const pins = this.#meta(page, L.PAGE_PINS);
    const logPins = this.#meta(page, L.PAGE_WAL_PINS);
    this.#own(page, BLOCK, where);
    if (logPins < 0 || pins < logPins) this.#fail(`${where}: ${pins} pins, ${logPins} of the log`);
    if (logPins > 0) this.census.unwrittenBytes += L.PAGE_BYTES;
    return pins;
  }

  /** Returns the pin count. */
  #checkOrphan(page: number, kind: number): number {
    const { census } = this;
    const pins = this.#checkPins(page, "orphan");
    if (pins === 0) this.#fail(`orphan ${page} is not pinned, yet not free`);
    census.orphanPages++;
    census.blockBytes += L.PAGE_BYTES;
    if (kind === L.KIND_REPLACED) census.replacedBytes += L.PAGE_BYTES;
    else if (this.#meta(page, L.PAGE_WAL_PINS) > 0) census.logBytes += L.PAGE_BYTES;
    else census.clientBytes += L.PAGE_BYTES;
    return pins;
  }

  /** Returns the pin count. */
  #checkBlock(first: number): number {
    const where = `block of page ${first}`, state = this.#meta(first, L.PAGE_SLOTS);
    let pins = 0;
    let count = 0, last = first;
    for (let page = first; page >= 0; page = this.#meta(page, L.PAGE_NEXT) - 1, count++) {
      pins += this.#checkPins(page, where);
      const kind = page === first ? L.KIND_BLOCK : L.KIND_BLOCK_CONTINUATION;
      this.#same(`${where}: kind of page ${page}`, this.#meta(page, L.PAGE_KIND), kind);
      last = page;
    }
    this.#same(`${where}: pages`, this.#meta(first, L.PAGE_LIVE), count);
    this.#same(`${where}: last page`, this.#meta(first, L.PAGE_LAST) - 1, last);
    if (state === L.BLOCK_STAGED) {
      this.#same(`${where}: pins while staged`, pins, 0);
      this.census.stagedBlocks++;
    } else if (state === L.BLOCK_RECEIVED || state === L.BLOCK_WAL_RECORD) {
      this.#same(`${where}: pins while it is filled`, pins, 0);
      this.census.stagedBlocks++;
      if (state === L.BLOCK_WAL_RECORD) this.census.logBytes += count * L.PAGE_BYTES;
      else this.census.clientBytes += count * L.PAGE_BYTES;
    } else if (state === L.BLOCK_LINKED) {
      if (!this.#blocks.has(first)) this.#blocks.set(first, false);
    } else this.#fail(`${where}: state ${state}`);
    this.census.blockBytes += count * L.PAGE_BYTES;
    return pins;
  }

  #checkClassLists(): void {
    const evacuating = this.#words[L.EVACUATING] - 1, listed = new Set<number>();
    if (evacuating >= 0 && !this.#slabs.includes(evacuating)) {
      this.#fail(`page ${evacuating} is being emptied and none of its slab pages`);
    }
    for (let list = 0; list < 2 * L.CLASSES_MAX; list++) {
      const head = this.#words[L.CLASS_HEADS + list] - 1, sizeClass = list % L.CLASSES_MAX;
      let previous = -1;
      for (let page = head; page >= 0; page = this.#meta(page, L.PAGE_NEXT) - 1) {
        const where = `list of class ${sizeClass}: page ${page}`;
        if (listed.has(page)) this.#fail(`${where} twice`);
        listed.add(page);
        const isAtHome = this.#bankOf(page) === this.shard.home;
        if (isAtHome !== (list === sizeClass)) this.#fail(`${where} is in the wrong bank`);
        this.#same(`${where}: kind`, this.#meta(page, L.PAGE_KIND), sizeClass + 1);
        if (page !== head) {
          this.#same(`${where}: previous`, this.#meta(page, L.PAGE_PREVIOUS) - 1, previous);
        }
        previous = page;
      }
      if (head >= 0) {
        this.#same(
          `class ${sizeClass}: last page`,
          this.#meta(head, L.PAGE_PREVIOUS) - 1,
          previous,
        );
      }
    }
    let roomy = 0;
    for (const page of this.#slabs) {
      const size = CLASS_UNITS[this.#meta(page, L.PAGE_KIND) - 1];
      const hasRoom = this.#meta(page, L.PAGE_LIVE) < Math.floor(L.PAGE_UNITS / size);
      const isListed = hasRoom && page !== evacuating;
      if (listed.has(page) !== isListed) {
        this.#fail(`page ${page}: ${isListed ? "not " : ""}in its class's list`);
      }
      if (isListed) roomy++;
    }
    this.#same("pages in the lists of classes", listed.size, roomy);
  }

  #checkIndex(): void {
    const words = this.#words, buckets = this.shard.buckets;
    const bucketCount = this.shard.bucketMask + 1, low = words[L.OVERFLOW_LOW];
    const mask = words[L.HIGH_MASK], primary = words[L.BUCKETS];
    if ((mask & (mask + 1)) !== 0 || primary > mask || primary <= mask >>> 1 || primary > low) {
      this.#fail(`${primary} buckets, mask ${mask}, overflow from ${low} of ${bucketCount}`);
    }
    // 1: in a chain, 2: in the list of free ones.
    const overflow = new Uint8Array(bucketCount);
    const entries = new Array<number>(DATABASE_COUNT).fill(0), expiring = entries.slice();
    let used = 0, free = 0;
    for (let bucket = 0; bucket < primary; bucket++) {
      let chain = 0, isEnded = false;
      for (let at = bucket; at !== 0 || chain === 0; chain++) {
        if (chain > 0) {
          if (at < low || at >= bucketCount) this.#fail(`bucket ${bucket}: goes on at ${at}`);
          if (overflow[at] !== 0) this.#fail(`bucket ${bucket}: overflow bucket ${at} used twice`);
          overflow[at] = 1;
          used++;
        }
        const base = L.BUCKET_BASE + at * L.BUCKET_WORDS;
        for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
          const ref = buckets[slot + L.BUCKET_REFS];
          if (ref === 0) {
            if (chain > 0 && slot === base) this.#fail(`bucket ${bucket}: empty overflow ${at}`);
            isEnded = true;
          } else if (isEnded) this.#fail(`bucket ${bucket}: hole before word ${slot}`);
          else this.#checkEntry(bucket, buckets[slot], ref, entries, expiring);
        }
        at = buckets[base + L.BUCKET_OVERFLOW];
        if (at !== 0 && isEnded) this.#fail(`bucket ${bucket}: goes on at ${at} after its end`);
        if (at === 0) {
          this.census.chainBucketsMax = Math.max(this.census.chainBucketsMax, chain + 1);
          break;
        }
      }
    }
    for (let at = words[L.OVERFLOW_FREE]; at !== 0; free++) {
      if (at < low || at >= bucketCount) this.#fail(`free overflow bucket ${at} of ${bucketCount}`);
      if (overflow[at] !== 0) this.#fail(`free overflow bucket ${at} is elsewhere, too`);
      overflow[at] = 2;
      const base = L.BUCKET_BASE + at * L.BUCKET_WORDS;
      this.#checkEmpty(at);
      at = buckets[base + L.BUCKET_OVERFLOW];
    }
    this.#checkUnused(primary, low);
    this.#same("overflow buckets used and free", bucketCount - low, used + free);
    this.#same("overflow buckets used", words[L.OVERFLOW_USED], used);
    this.#checkCounts(entries, expiring);
    this.#checkBounds(primary);
    const units = 4 * (Math.ceil(primary / 256) + Math.ceil((bucketCount - low) / 256)) +
      (words[L.BOUNDS_USED] === 0 ? 0 : Math.ceil(Math.ceil(primary / 256) * 0.508));
    this.#same("index units", words[L.INDEX_UNITS], units);
    this.census.indexBytes += units * L.ACCOUNT_UNIT_BYTES;
  }

  /** Checks the buckets `[from, to)`. They are most of the index, so zeros are skipped natively. */
  #checkUnused(from: number, to: number): void {
    const { buckets } = this.shard, end = L.BUCKET_BASE + to * L.BUCKET_WORDS;
    for (let start = L.BUCKET_BASE + from * L.BUCKET_WORDS; start < end; start += ZERO_WORDS) {
      const count = Math.min(ZERO_WORDS, end - start);
      const bytes = new Uint8Array(buckets.buffer, buckets.byteOffset + start * 4, count * 4);
      if (Buffer.compare(bytes, ZEROS.subarray(0, bytes.length)) === 0) continue;
      for (let word = start; word < start + count; word++) {
        if (buckets[word] !== 0 && !isClock(word)) {
          this.#fail(`word ${word} of the index is not in use, yet not zero`);
        }
      }
    }
  }

  #checkEmpty(bucket: number): void {
    const base = L.BUCKET_BASE + bucket * L.BUCKET_WORDS;
    for (let word = base; word < base + L.BUCKET_WORDS; word++) {
      if (word === base + L.BUCKET_OVERFLOW || isClock(word)) continue;
      if (this.shard.buckets[word] !== 0) {
        this.#fail(`bucket ${bucket} is not in use, yet word ${word} is not zero`);
      }
    }
  }

  #checkEntry(
    bucket: number,
    hash: number,
    ref: number,
    entries: number[],
    expiring: number[],
  ): void {
    const where = `bucket ${bucket}: record ${ref}`;
    const state = this.#records[ref];
    if (state !== 1) this.#fail(`${where} ${state === 2 ? "has two entries" : "is not live"}`);
    this.#records[ref] = 2;
    const word = this.shard.i32[ref * 2], keyBytes = word >>> L.KEY_SHIFT;
    const database = (word >>> L.DATABASE_SHIFT) & 15, expires = (word & L.FLAG_EXPIRY) !== 0;
    const start = ref * 8 + L.RECORD_HEADER_BYTES + (expires ? L.EXPIRY_BYTES : 0);
    const expected = this.store.hash(this.#view, start, start + keyBytes, database);
    this.#same(`${where}: hash`, hash, expected);
    this.#same(`${where}: shard`, this.store.shardOf(hash).number, this.shard.number);
    const mask = this.#words[L.HIGH_MASK], address = hash >>> this.shard.addressShift;
    const high = address & mask;
    const home = high < this.#words[L.BUCKETS] ? high : address & (mask >>> 1);
    this.#same(`${where}: chain`, bucket, home);
    const databases = this.#words[L.DATABASE_GROUPS + address % L.GROUP_COUNT];
    const isFlushed = this.#words[L.FLUSHED_DATABASES] !== 0 &&
      (this.shard.stripes[address & this.#words[L.STRIPE_MASK]] & (1 << database)) !== 0;
    const noted = isFlushed ? this.#words[L.FLUSHED_DATABASES] : databases;
    if ((noted & (1 << database)) === 0) this.#fail(`${where}: not noted for ${database}`);
    let expiresAtMs = expires ? this.shard.f64[ref + 1] : 0;
    const bound = this.shard.bounds[bucket];
    if (!needsRecount(this.shard)) this.#checkEvictable(ref, bucket, expiresAtMs !== 0, where);
    if (isFlushed) this.#flushed++;
    else {
      entries[database]++;
      if (expiresAtMs !== 0) expiring[database]++;
    }
    const checkValue = VALUE_CHECKS.get(word & L.TYPE_MASK);
    if (checkValue !== undefined) {
      const deadlineBytes = deadlineBytesOf(word);
      const valueStart = start + Math.ceil(keyBytes / 4) * 4 + deadlineBytes;
      const found = checkValue(this.store, this.shard, ref, hash, valueStart, (part) => {
        if (this.#records[part] !== 1) {
          this.#fail(`${where}: part ${part} is not live, or another's`);
        }
        this.#records[part] = 2;
      }, (page, lengthBytes) => this.#claimBlock(page, lengthBytes, where));
      this.census.fields += found.fields;
      expiresAtMs = earlier(expiresAtMs, found.earliestMs);
    }
    if (expiresAtMs === 0 || isFlushed) return;
    if (bound === 0 || bound > expiresAtMs) {
      this.#fail(`${where}: ${expiresAtMs} with bound ${bound}`);
    }
  }

  /** Checks that no expiry bound is later than any below it, and that unused buckets have none. */
  #checkBounds(primary: number): void {
    const { bounds, boundsFirst, boundsSecond, boundsThird } = this.shard;
    const used = this.#words[L.BOUNDS_USED];
    for (let bucket = primary; bucket < used; bucket++) {
      this.#same(`bound of bucket ${bucket}, which is not in use`, bounds[bucket], 0);
    }
    const levels = [0, boundsFirst, boundsSecond, boundsThird];
    for (
      let level = 1, cells = used;
      level < levels.length;
      level++, cells = Math.ceil(cells / 64)
    ) {
      for (let cell = 0; cell < cells; cell++) {
        const below = bounds[levels[level - 1] + cell],
          above = bounds[levels[level] + (cell >>> 6)];
        if (below !== 0 && !(above !== 0 && above <= below)) {
          this.#fail(`bound ${above} of level ${level} over ${below}, cell ${cell}`);
        }
      }
    }
  }

  #checkEvictable(ref: number, bucket: number, hasTtl: boolean, where: string): void {
    const { shard } = this;
    const start = keyStartOf(shard, ref);
    const keyClass = evictionClassOf(shard.rules, shard.u8, start, start + keyBytesOf(shard, ref));
    if (keyClass === PROTECTED_KEY) this.#protected++;
    if (isLastingClass(keyClass, hasTtl)) this.#lasting++;
    else this.#checkMark(shard.volatileMarks, bucket, `${where}: next volatile bucket`);
    if (!isCacheClass(keyClass, hasTtl)) return;
    this.#cached++;
    this.#checkMark(shard.cacheMarks, bucket, `${where}: next bucket of a cache`);
  }

  #checkMark(marks: Int32Array, bucket: number, what: string): void {
    this.#same(what, nextMarkedBucket(this.shard, marks, bucket), bucket);
  }

  #checkCounts(entries: number[], expiring: number[]): void {
    let total = 0;
    for (let database = 0; database < DATABASE_COUNT; database++) {
      const where = `of database ${database}`;
      this.#same(`entries ${where}`, this.#words[L.DB_ENTRIES + database], entries[database]);
      this.#same(`expiring ${where}`, this.#words[L.DB_EXPIRING + database], expiring[database]);
      total += entries[database];
    }
    this.#same("entries", this.#words[L.ENTRIES], total + this.#flushed);
    this.#same("flushed keys", this.#words[L.FLUSHED_KEYS], this.#flushed);
    if (!needsRecount(this.shard)) {
      this.#same("lasting keys", this.#words[L.LASTING_KEYS], this.#lasting);
      this.#same("protected keys", this.#words[L.PROTECTED_KEYS], this.#protected);
      this.#same("keys of caches", this.#words[L.CACHE_KEYS], this.#cached);
    }
    if (this.#flushed === 0) this.#same("flushed databases", this.#words[L.FLUSHED_DATABASES], 0);
    this.census.entries += total;
  }
}

/**
 * Returns whether a word of the bucket region holds access clocks. Readers write those without a
 * lock, possibly after the bucket has been freed.
 */
export function isClock(word: number): boolean {
  return word >= L.BUCKET_BASE && (word - L.BUCKET_BASE) % L.BUCKET_WORDS >= L.BUCKET_CLOCKS / 2;
}

function deadlineBytesOf(head: number): number {
  return 8 * [L.FLAG_SOFT_TTL, L.FLAG_MAX_AGE].filter((flag) => (head & flag) !== 0).length;
}
