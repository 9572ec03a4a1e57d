// The one door to the shared memory of all entries: what a worker makes of it, and every operation on it.
//
// Invariant: whoever changes a shard holds its lock for changes; whoever reads without it confirms the
// sequence before anything of what was read is believed. Nothing here waits for anything but a lock.
// The file is long because it is the door: each operation is a few lines over the files beside it.
import { DATABASE_COUNT } from "../limits.ts";
import {
  accessStamp,
  countAt,
  NOT_NOTED,
  noteAccess,
  setCounting,
  stampWithCount,
} from "./policy/access.ts";
import { AccessClock } from "./policy/access_clock.ts";
import type { Account } from "./memory/account.ts";
import { beginEvacuation, clearArena, isFragmented } from "./memory/arena.ts";
import {
  Block,
  chargeBlock,
  isBlockPinned,
  pinBlock,
  pinForLog,
  PinnedBlock,
  releaseForLog,
  stageBlock,
  StagedBlock,
} from "./memory/block.ts";
import { clearIndex, clockOf } from "./buckets/bucket_index.ts";
import { tellChange, tellRecord } from "./change_hook.ts";
import { type ChangeEvent, type ChangeListener, ChangeListeners } from "./change_listeners.ts";
import * as compressed from "./string/compressed.ts";
import * as entries from "./entries.ts";
import type { KeyRange, ValueRange } from "./entries.ts";
import { duePart, earliestExpiryMs } from "./buckets/expiry_index.ts";
import { sweepExpired } from "./buckets/expiry_sweep.ts";
import { Hash, KEEP_EXPIRY } from "./hash/hash.ts";
import * as hashes from "./hash/hinted_field.ts";
import { MemberSet, NUMBERS_MAX } from "./set/member_set.ts";
import { hashKey, hashKeyWords } from "./key_hash.ts";
import { KeyLoader } from "./key_loader.ts";
import * as L from "./layout.ts";
import { List } from "./list/list.ts";
import * as record from "./record.ts";
import { hasRemnants } from "./memory/remnants.ts";
import { SearchShelf } from "./tables/search_shelf.ts";
import type { Shard } from "./shard.ts";
import * as lock from "./shard_lock.ts";
import { SortedSet } from "./sorted_set/sorted_set.ts";
import {
  RUNNING_FUNCTION,
  RUNNING_SCRIPT,
  SCRIPT_CALL_BYTES_MAX,
  ScriptBoard,
} from "./tables/script_board.ts";
import { createStoreMemory, openShards, type StoreMemory } from "./store_memory.ts";
import { ShelfCursor, TextShelf } from "./tables/text_shelf.ts";
import * as numbers from "./totals.ts";
import type { ShardNumbers, StoreTotals } from "./totals.ts";
import * as walks from "./walks.ts";
import { slotValue, type StringValue, stringValue } from "./string/string_value.ts";
import { type LeasedKey, LeaseTable } from "./tables/lease_table.ts";
import { entryBytes, freeRemnants } from "./memory/value_memory.ts";
import { EvictionState } from "./policy/eviction_state.ts";
import { Evictor, NONE_SPARED, type VictimSink } from "./policy/evictor.ts";
import { type AwaitedKey, type WaitEntry, WaitTable } from "./tables/wait_table.ts";
import {
  isOutsideName,
  NameReader,
  NameReservation,
  outsideName,
  stubHash,
} from "./memory/outside_name.ts";
import { isBlockLength, pinAt } from "./memory/outside_value.ts";
import { Stream } from "./stream/stream.ts";
import { STREAM_NAME_BYTES_MAX } from "./stream/stream_groups.ts";
import * as streamRows from "./stream/row_text.ts";
import type { StreamRow } from "./stream/row_text.ts";
import { type Consumer, type Group, type Pending, UNKNOWN_READ } from "./stream/group_state.ts";
import { addWatch, hasChanged, removeWatch, type WatchMark } from "./tables/watch_table.ts";
import { countListener, isWanted } from "./interests.ts";
import * as mutation from "./mutation.ts";
import { RuleState } from "./tables/rule_state.ts";

export type { AwaitedKey, ChangeEvent, ChangeListener, LeasedKey, WaitEntry, WaitTable };
export { ATOMIC_OVERDRAFT, DRAINING_OVERDRAFT, NO_OVERDRAFT } from "./memory/account.ts";
export { createStoreMemory, type StoreMemory };
export type { Block, KeyLoader, KeyRange, PinnedBlock, Shard, StagedBlock, ValueRange, VictimSink };
export { slotValue, type StringValue, stringValue };
export { accessStamp, countAt, Evictor, NONE_SPARED, NOT_NOTED, setCounting, stampWithCount };
export { RUNNING_FUNCTION, RUNNING_SCRIPT, SCRIPT_CALL_BYTES_MAX, ShelfCursor, TextShelf };
/** Hashes: `store.createHash()` gives a thread its own to open them with. */
export { Hash, KEEP_EXPIRY };
/** Sorted sets, likewise: `store.createSortedSet()`. */
export { SortedSet };
/** Sets, likewise by `store.createSet()`, and lists by `store.createList()`. */
export { List, MemberSet, NUMBERS_MAX };
export {
  type DedupRecord,
  type DedupState,
  DELIVERIES_MAX,
  NEVER_ACTIVE,
  NO_CONSUMER,
} from "./stream/group_state.ts";
export { DEDUP_NAME_BYTES_MAX } from "./stream/stream_dedup.ts";
/** And streams by `store.createStream()`. */
export {
  type Consumer,
  type Group,
  type Pending,
  Stream,
  STREAM_NAME_BYTES_MAX,
  type StreamRow,
  streamRows,
  UNKNOWN_READ,
};
/** Field names and members, which may be stored outside their segment. */
export { isBlockLength, isOutsideName, NameReader, NameReservation, outsideName, pinAt, stubHash };
export { mutating };
export { setDeadlines, setTransient } from "./deadlines.ts";
export type { Deadlines } from "./record.ts";
export type { LeaseTable, RuleState };
export { whileWaiting } from "./shard_lock.ts";
/** What a record, and a hash that is not opened, say, and changes of entries: for use within a section. */
export { compressed, entries, hashes, record };
export const INLINE_VALUE_BYTES_MAX = L.INLINE_VALUE_BYTES_MAX;
export const PLAIN_VALUE_BYTES_MAX = L.PLAIN_VALUE_BYTES_MAX;
export const LONG_VALUE_BYTES_MAX = L.LONG_VALUE_BYTES_MAX;
export const TYPE_STRING = L.TYPE_STRING;
export const TYPE_HASH = L.TYPE_HASH;
export const TYPE_SORTED_SET = L.TYPE_SORTED_SET;
export const TYPE_SET = L.TYPE_SET;
export const TYPE_JSON = L.TYPE_JSON;
export const TYPE_LIST = L.TYPE_LIST;
export const TYPE_STREAM = L.TYPE_STREAM;

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const { EVACUATING, REMNANTS, WATCHES } = L;
const { beginMutation, beginUnloggedChange, endMutation, endUnloggedChange, mutating } = mutation;
const { beginRead, confirmRead, confirmReadAfter, lockChange, unlockChange } = lock;

/** Records moved at the end of a change while a page is being emptied: keeps a change short. */
const MOVES_PER_CHANGE = 8;
/** Entries that are looked at under one hold of a lock where everything waits for room anyway. */
const SWEEP_ENTRIES = 4096;
const MOVES_PER_RECLAIM = 4096;
/** The same in the background, where others wait for the lock; and what looking at a slot costs beside a move. */
const MOVES_AHEAD = 64;
const SLOTS_SEEN_PER_MOVE = 8;
/** Parts of removed values that are freed in the background under one hold of the lock. */
const FREED_AHEAD = 256;
/** Who finds something that expired so long ago has come into a storm of expiry. */
const SWEEP_WAIT_MS = 200;

export class Store {
  /** Called under the lock when this thread evicts a list, stream or sorted set that has no TTL. */
  onQueueEvicted: (() => void) | null = null;
  readonly shards: readonly Shard[];
  readonly shardMask: number;
  readonly account: Account;
  readonly accessClock: AccessClock;
  /** What eviction remembers, by shard. */
  readonly eviction: readonly EvictionState[];
  /** What hears of the changes that this thread makes; see `listen()`. */
  readonly listeners = new ChangeListeners();
  /** Scripts by their SHA-1, and which of them run for long. */
  readonly scripts: TextShelf;
  /** Libraries of functions by their names. */
  readonly functions: TextShelf;
  readonly scriptBoard: ScriptBoard;
  /** Definitions of search indexes. */
  readonly searches: SearchShelf;
  /** Clients that wait for keys. */
  readonly waits: WaitTable;
  /** Clients that compute the value of a key. */
  readonly leases: LeaseTable;
  readonly ruleState: RuleState;
  readonly #k0: number;
  readonly #k1: number;

  constructor(memory: StoreMemory) {
    this.accessClock = new AccessClock(memory.accessClock);
    this.eviction = memory.shards.map((_, i) => new EvictionState(memory.eviction, i));
    this.shardMask = memory.shards.length - 1;
    this.shards = openShards(memory, this.listeners);
    // The one that this thread's shards take memory from: it knows what the thread has reserved.
    this.account = this.shards[0].account;
    this.scripts = new TextShelf(memory.scripts);
    this.functions = new TextShelf(memory.functions);
    this.scriptBoard = new ScriptBoard(memory.scriptBoard);
    const definitions = new TextShelf(memory.searches);
    this.searches = new SearchShelf(definitions, (count) => this.countInterest(count));
    this.waits = new WaitTable(memory.waits, memory.shards.length);
    this.leases = new LeaseTable(memory.leases, this.shards);
    this.ruleState = new RuleState(memory.ruleState);
    // Before all who ask what a change has left of a lease.
    this.listeners.add(this.leases);
    [this.#k0, this.#k1] = memory.hashKey;
  }

  // ---- keys -----------------------------------------------------------------------------------------

  /** The hash of a key; `view` is readable to 3 bytes past `end`. */
  hash(view: DataView, start: number, end: number, database: number): number {
    return hashKey(view, start, end - start, this.#k0, this.#k1, database);
  }

  shardOf(hash: number): Shard {
    return this.shards[hash & this.shardMask];
  }

  /** What starts loading what keys lead to, up to `keysMax` of them at once. */
  createLoader(keysMax: number): KeyLoader {
    return new KeyLoader(this.shards, keysMax);
  }

  // ---- sections -------------------------------------------------------------------------------------

  beginRead(shard: Shard): number {
    return beginRead(shard.words);
  }

  confirmRead(shard: Shard, begun: number): boolean {
    return confirmRead(shard.words, begun);
  }

  /** `confirmRead()` for `count` reads at once: of the shards with these numbers, begun at these sequences. */
  confirmReads(shardNumbers: Int32Array, begun: Int32Array, count: number): boolean {
    const shards = this.shards;
    let isWhole = confirmRead(shards[shardNumbers[0]].words, begun[0]);
    for (let i = 1; i < count; i++) {
      if (!confirmReadAfter(shards[shardNumbers[i]].words, begun[i])) isWhole = false;
    }
    return isWhole;
  }

  lockChange(shard: Shard): void {
    lockChange(shard.words);
    shard.isLockedHere = true;
  }

  /** Ends a change; frees a few parts first that removed values have left, or moves records if a page is being emptied. */
  unlockChange(shard: Shard): void {
    if ((shard.words[EVACUATING] | shard.words[REMNANTS]) !== 0) {
      this.moveRecords(shard, MOVES_PER_CHANGE);
    }
    shard.isLockedHere = false;
    unlockChange(shard.words);
  }

  /** `lockChange()`, also while this thread holds the shard for a transaction. */
  enterChange(shard: Shard): void {
    lock.enterChange(shard.words);
  }

  leaveChange(shard: Shard): void {
    lock.leaveChange(shard.words);
  }

  /** With the shard's lock held: a number that every change of it changes. */
  changesOf(shard: Shard): number {
    return lock.changesOf(shard.words);
  }

  lockReading(shard: Shard): void {
    lock.lockReading(shard.words);
  }

  unlockReading(shard: Shard): void {
    lock.unlockReading(shard.words);
  }

  /** `lockChange()` for a transaction: until `release()` this thread's functions below may be called as well. */
  hold(shard: Shard): void {
    lock.hold(shard.words);
    shard.isLockedHere = true;
  }

  /** Ends what `hold()` began, as `unlockChange()` does. */
  release(shard: Shard): void {
    lock.release(shard.words);
    this.unlockChange(shard);
  }

  /** For what is called with the shard locked for changes, and would take that lock itself: it goes through. */
  withinChange(shard: Shard, use: () => void): void {
    this.keep(shard);
    try {
      use();
    } finally {
      this.endKeep(shard);
    }
  }

  /** From here to `endKeep()` as within `withinChange()`. */
  keep(shard: Shard): void {
    lock.keep(shard.words);
  }

  endKeep(shard: Shard): void {
    lock.release(shard.words);
  }

  /** Whether this thread's functions that take the shard's lock go through. */
  isHeld(shard: Shard): boolean {
    return lock.isHeld(shard.words);
  }

  /** `hold()` for a thread that holds other shards, and so must not wait; false: another thread has it. */
  tryHold(shard: Shard): boolean {
    if (!lock.tryHold(shard.words)) return false;
    return shard.isLockedHere = true;
  }

  /** Whether this thread holds shards for a transaction: nothing may be done then that takes others' locks. */
  get isHolding(): boolean {
    return lock.isHolding();
  }

  /** Counts that a reader without lock has to repeat what it read of the shard. */
  noteRetry(shard: Shard): void {
    Atomics.add(shard.words, L.READ_RETRIES, 1);
  }

  // ---- surviving exceptions; see `mutation.ts` ------------------------------------------------------

  beginUnloggedChange(): void {
    beginUnloggedChange();
  }

  endUnloggedChange(): void {
    endUnloggedChange();
  }

  get isMutating(): boolean {
    return mutation.isMutating();
  }

  /** Whether this thread has a shard locked through `lockChange()` or `hold()`. */
  get hasChangeLocks(): boolean {
    return this.shards.some((shard) => shard.isLockedHere);
  }

  releaseReadLocks(): void {
    lock.unlockAllReading();
  }

  /** The effects of the changes must have been published. */
  releaseChangeLocks(): void {
    for (const shard of this.shards) {
      while (lock.isHeld(shard.words)) lock.release(shard.words);
      if (shard.isLockedHere) this.unlockChange(shard);
    }
  }

  // ---- within a section -----------------------------------------------------------------------------

  /** The record of a key that has not expired, 0 if there is none; notes the access. */
  find(shard: Shard, key: KeyRange, nowMs: number, stamp: number): number {
    return this.accessed(shard, entries.findKey(shard, key), nowMs, stamp);
  }

  /** What `find()` makes of the record that was found last: 0 if it has expired; notes the access. */
  accessed(shard: Shard, ref: number, nowMs: number, stamp: number): number {
    if (ref === 0) return 0;
    if (record.isExpired(shard, ref, nowMs)) return 0;
    noteAccess(shard, shard.slot, stamp);
    return ref;
  }

  /** Notes that the entry at `slot` was read, by an `accessStamp()`; one below 0 notes nothing. */
  noteAccess(shard: Shard, slot: number, stamp: number): void {
    noteAccess(shard, slot, stamp);
  }

  /** The access clock of the entry that the last look-up of this shard found. */
  accessClockOf(shard: Shard): number {
    return shard.clocks[clockOf(shard.slot)];
  }

  /** The same under the lock for changes: what has expired is removed on the way. */
  findForChange(shard: Shard, key: KeyRange, nowMs: number): number {
    const ref = entries.findKey(shard, key);
    if (ref === 0) return 0;
    if (!record.isExpired(shard, ref, nowMs)) return ref;
    beginMutation();
    if (this.isObserved(shard)) tellRecord(shard, "expired", ref);
    entries.removeFound(shard, ref);
    endMutation();
    shard.words[L.EXPIRED_COUNT]++;
    return 0;
  }

  /** What a thread opens hashes with, one after the other. */
  createHash(): Hash {
    return new Hash(this.#k0, this.#k1);
  }

  /** What a thread opens sorted sets with, one after the other. */
  createSortedSet(): SortedSet {
    return new SortedSet(this.#k0, this.#k1);
  }

  /** The same for sets. */
  createSet(): MemberSet {
    return new MemberSet(new Hash(this.#k0, this.#k1, L.TYPE_SET));
  }

  /** The same for lists. */
  createList(): List {
    return new List();
  }

  /** The same for streams. */
  createStream(): Stream {
    return new Stream();
  }

  /** Whether somebody sends the block that `ref` refers to, so that it must stay as it is; under the lock. */
  isPinned(shard: Shard, ref: number): boolean {
    return isBlockPinned(shard, record.blockPageOf(shard, ref));
  }

  /** Pins the block that `ref` refers to; under a lock. */
  pin(shard: Shard, ref: number): PinnedBlock {
    return pinBlock(shard, record.blockPageOf(shard, ref), record.valueBytesOf(shard, ref));
  }

  /** The same for the log, which ends it with `releaseForLog()`; gives the block's first page. */
  pinForLog(shard: Shard, ref: number): number {
    const firstPage = record.blockPageOf(shard, ref);
    pinForLog(shard, firstPage);
    return firstPage;
  }

  /** The pinned block at a page: for who knows its place and length from the ring. */
  blockAt(shard: Shard, firstPage: number, lengthBytes: number): Block {
    return new Block(shard, firstPage, lengthBytes);
  }

  /** The log has written a block that was pinned for it. Takes the shard's lock. */
  releaseForLog(shard: Shard, firstPage: number): void {
    releaseForLog(shard, firstPage);
  }

  /** Frees a staged block that another thread made. Takes the shard's lock. */
  freeStaged(shard: Shard, firstPage: number): void {
    new StagedBlock(shard, firstPage, 0).discard();
  }

  /** Begins to watch a key for changes by anybody; with whether it is there. Takes the shard's lock for a moment. */
  watch(shard: Shard, key: KeyRange, nowMs: number): KeyWatch {
    lock.lockReading(shard.words);
    const isThere = this.isThere(shard, key, nowMs);
    const mark = addWatch(shard, key.hash);
    lock.unlockReading(shard.words);
    return { shard, mark, isThere };
  }

  /** With the shard held: whether a watched key was changed, or has come, gone or expired since. */
  isWatchBroken({ shard, mark, isThere }: KeyWatch, key: KeyRange, nowMs: number): boolean {
    return hasChanged(shard, mark) || this.isThere(shard, key, nowMs) !== isThere;
  }

  /** Takes the shard's lock for a moment. */
  unwatch({ shard, mark }: KeyWatch): void {
    lock.lockReading(shard.words);
    removeWatch(shard, mark);
    lock.unlockReading(shard.words);
  }

  /** Whether a change in the shard is to be told by `tellChange()`: one look at a word. */
  isObserved(shard: Shard): boolean {
    return shard.words[WATCHES] !== 0;
  }

  /** Of an observed shard: whether a change of a key with this hash may matter to anybody. */
  isWanted(shard: Shard, hash: number): boolean {
    return isWanted(shard, hash);
  }

  /** The key was changed: its watches and this thread's listeners learn of it. Under the lock for changes. */
  tellChange(shard: Shard, event: ChangeEvent, key: KeyRange): void {
    tellChange(shard, event, key);
  }

  /** The listener hears of every change that this thread makes from now on. */
  listen(listener: ChangeListener): void {
    this.listeners.add(listener);
    this.countInterest(1);
  }

  /** Ends what `listen()` began. */
  unlisten(listener: ChangeListener): void {
    if (this.listeners.delete(listener)) this.countInterest(-1);
  }

  /** One interest more or less in every key: all threads then tell their listeners of its changes. */
  countInterest(count: 1 | -1): void {
    // A thread that changes a shard now may have looked already: nobody reads what is there before that change is done.
    for (const shard of this.shards) countListener(shard, count);
  }

  /** Watches and listeners of all shards and workers. */
  watchCount(): number {
    return this.shards.reduce((sum, { words }) => sum + Atomics.load(words, L.WATCHES), 0);
  }

  /** Whether the key has an entry that has not expired; under the lock. */
  isThere(shard: Shard, key: KeyRange, nowMs: number): boolean {
    const ref = entries.findKey(shard, key);
    return ref !== 0 && !record.isExpired(shard, ref, nowMs);
  }

  /** Moves records out of the page that is being emptied; the caller holds the lock for changes. */
  moveRecords(shard: Shard, movesMax: number): void {
    beginMutation();
    entries.moveRecords(shard, this.#k0, this.#k1, movesMax);
    endMutation();
  }

  /** The hash of a record's key; under the lock. */
  hashOfRecord(shard: Shard, ref: number): number {
    const start = record.keyStartOf(shard, ref) >>> 2, bytes = record.keyBytesOf(shard, ref);
    const database = record.databaseOf(shard, ref);
    return hashKeyWords(shard.i32, start, bytes, this.#k0, this.#k1, database);
  }

  // ---- takes locks itself ---------------------------------------------------------------------------

  /** Pages for a large value of that shard, to be filled and then linked, or discarded; null if no room. */
  stage(shard: Shard, lengthBytes: number): StagedBlock | null {
    return mutating(() => stageBlock(shard, lengthBytes));
  }

  /**
   * The same for a value that a client begins to send; `charge()` makes it the cache's, before it is linked. Null also
   * while clients hold much already, and for what could never be stored. `makeSure()` is asked for as many pages as
   * entries may use less for it, before it touches any.
   */
  stageReceived(
    shard: Shard,
    lengthBytes: number,
    makeSure: (pages: number) => void = () => {},
  ): StagedBlock | null {
    const { account } = this;
    if (!account.hasRoomForClients || lengthBytes > account.limitBytes) return null;
    const units = Math.ceil(lengthBytes / L.PAGE_BYTES) * L.PAGE_ACCOUNT_UNITS;
    const taken = account.takenByClients(units);
    if (taken > 0) makeSure(Math.ceil(taken / L.PAGE_ACCOUNT_UNITS));
    return mutating(() => stageBlock(shard, lengthBytes, L.BLOCK_RECEIVED));
  }

  /** The same for effects, which the log frees. */
  stageForLog(shard: Shard, lengthBytes: number): StagedBlock | null {
    return mutating(() => stageBlock(shard, lengthBytes, L.BLOCK_OF_LOG));
  }

  /** What was received is to be stored: `makeRoom()` is called until there is memory for it, or gives false as this does. */
  charge(block: StagedBlock, makeRoom: () => boolean): boolean {
    return mutating(() => chargeBlock(block, makeRoom));
  }

  /**
   * Makes room when memory ran out: removes what has expired, closes holes. Bounded; holds one lock at a
   * time, and so does nothing while this thread holds any. Gives whether there is more room than before.
   */
  reclaim(nowMs: number): boolean {
    if (lock.isHolding()) return false;
    const before = this.account.usedBytes;
    let removed = 0;
    for (const shard of this.shards) {
      lock.enterChange(shard.words);
      removed += sweepExpired(shard, SWEEP_ENTRIES, nowMs);
      this.#compact(shard, MOVES_PER_RECLAIM);
      lock.leaveChange(shard.words);
    }
    return removed > 0 || this.account.usedBytes < before;
  }

  /**
   * A piece of the work ahead of need on one shard: moves records together where holes are many. Takes its lock for
   * about 50 µs if so. Changes close holes on their way when they need pages; nobody does once they need none. Not while
   * much has expired and waits to be removed: what would be moved may go next, and most holes come to be whole pages.
   */
  compactAhead(shard: Shard, nowMs: number): void {
    if (hasRemnants(shard)) return this.#freeRemnants(shard);
    if (!isFragmented(shard) || this.isDue(shard, nowMs - SWEEP_WAIT_MS)) return;
    lock.lockChange(shard.words);
    this.#compact(shard, MOVES_AHEAD);
    lock.unlockChange(shard.words);
  }

  /** A slice of what removed values have left; takes the lock for about 50 µs. */
  /**
   * Frees the shard's deleted values now instead of lazily, and compacts its pages while memory is overdrawn. The caller may
   * hold the shard, but not have it locked.
   */
  freeDeleted(shard: Shard): void {
    for (let isMore = true; isMore;) {
      const before = shard.words[L.PAGES_USED], hadRemnants = hasRemnants(shard);
      lock.enterChange(shard.words);
      if (hadRemnants) freeRemnants(shard, FREED_AHEAD);
      else this.#compact(shard, MOVES_PER_RECLAIM);
      isMore = hadRemnants || shard.words[L.PAGES_USED] < before && this.account.overdraftBytes > 0;
      lock.leaveChange(shard.words);
    }
  }

  #freeRemnants(shard: Shard): void {
    lock.lockChange(shard.words);
    freeRemnants(shard, FREED_AHEAD);
    lock.unlockChange(shard.words);
  }

  /** Empties one sparse page after the other, for about so many moves; the caller holds the lock. */
  #compact(shard: Shard, movesMax: number): void {
    for (let left = movesMax; left > 0;) {
      if (!hasRemnants(shard) && shard.words[L.EVACUATING] === 0 && !beginEvacuation(shard)) return;
      left -= 1 + entries.moveRecords(shard, this.#k0, this.#k1, left) / SLOTS_SEEN_PER_MOVE;
    }
  }

  /**
   * Removes what has expired from one shard, under one hold of its lock, until `entriesMax` entries were looked at.
   * Gives the number removed; `shard.lateMs` is then how long ago the first of them had expired.
   */
  sweep(shard: Shard, entriesMax: number, nowMs: number): number {
    shard.lateMs = 0;
    if (!this.isDue(shard, nowMs)) return 0;
    lock.lockChange(shard.words);
    const removed = sweepExpired(shard, entriesMax, nowMs);
    // Not `unlockChange()`: records of a page that is being emptied are not moved meanwhile, see `compactAhead()`.
    lock.unlockChange(shard.words);
    return removed;
  }

  /** Forgets leases of the shard that ran out long ago. */
  cleanLeases(shard: Shard): void {
    if (this.leases.countIn(shard) === 0) return;
    lock.lockReading(shard.words);
    this.leases.clean(shard);
    lock.unlockReading(shard.words);
  }

  /** Removes all that has expired from a shard, in bounded holds of its lock; gives the number removed. */
  sweepAll(shard: Shard, nowMs: number): number {
    let removed = 0;
    while (this.isDue(shard, nowMs)) removed += this.sweep(shard, SWEEP_ENTRIES, nowMs);
    return removed;
  }

  /** Whether something in the shard may have expired; if not, nothing has. */
  isDue(shard: Shard, nowMs: number): boolean {
    const earliestMs = earliestExpiryMs(shard);
    return earliestMs !== 0 && earliestMs <= nowMs;
  }

  /** Nothing in the shard expires before this moment; 0: nothing does at all. */
  earliestExpiryMs(shard: Shard): number {
    return earliestExpiryMs(shard);
  }

  /** Which part of all buckets holds something that has expired, from 0 to 1; told from a sample. */
  duePart(nowMs: number): number {
    return this.shards.reduce((sum, shard) => sum + duePart(shard, nowMs), 0) / this.shards.length;
  }

  /** Removes all entries of one database, or of all (−1), with every shard locked, `whileLocked()` as well. */
  flush(database: number, whileLocked: () => void = () => {}): void {
    for (const shard of this.shards) lock.enterChange(shard.words);
    for (const shard of this.shards) this.#flushShard(shard, database);
    this.listeners.replaced(database);
    whileLocked();
    for (const shard of this.shards) lock.leaveChange(shard.words);
  }

  /**
   * A step of a scan: calls `visit` with a copy of each key of `database` (−1: of any) that has not expired, until
   * `countMin` entries were looked at. Gives the next cursor, 0 at the end. An entry that is there from
   * start to end is visited at least once, whatever grows or shrinks meanwhile. Cursors lie below 2^53.
   */
  scan(
    cursor: number,
    countMin: number,
    database: number,
    nowMs: number,
    visit: (key: Uint8Array<ArrayBuffer>, shard: Shard, ref: number) => void,
  ): number {
    return walks.scan(this.shards, cursor, countMin, database, nowMs, visit);
  }

  /**
   * A step of a walk over a whole shard, `chains` buckets under one hold of its lock for reading. Gives the next
   * cursor, 0 at the end. What is there from start to end is visited, perhaps more than once.
   */
  walk(
    shard: Shard,
    cursor: number,
    chains: number,
    visit: (shard: Shard, ref: number) => void,
  ): number {
    return walks.walk(shard, cursor, chains, visit);
  }

  /** `walk()` that passes over parts of the shard without an entry of the database; it visits those of others, too. */
  walkDatabase(
    shard: Shard,
    cursor: number,
    chains: number,
    database: number,
    visit: (shard: Shard, ref: number) => void,
  ): number {
    return walks.walkDatabase(shard, cursor, chains, database, visit);
  }

  /**
   * Calls `visit` with entries of the buckets `[from, end)` of the shard that expire by `untilMs`, until `entriesMax`
   * were looked at: under one hold of the lock for reading. Gives the bucket to go on with, `end` when all are done.
   * Growth between two steps may hide an entry or show it twice.
   */
  walkExpiring(
    shard: Shard,
    from: number,
    end: number,
    untilMs: number,
    entriesMax: number,
    visit: (shard: Shard, ref: number, expiresAtMs: number) => void,
  ): number {
    return walks.walkExpiring(shard, from, end, untilMs, entriesMax, visit);
  }

  /** A key of `database` that has not expired, each about as likely as the next; null if there is none. */
  randomKey(database: number, nowMs: number): Uint8Array<ArrayBuffer> | null {
    return walks.randomKey(this.shards, database, nowMs);
  }

  /** The buckets of a shard: what `walkExpiring()` counts in. */
  bucketCount(shard: Shard): number {
    return Atomics.load(shard.words, L.BUCKETS);
  }

  /** Calls `whileLocked` with every shard locked for changes. */
  withAllLocked(whileLocked: () => void): void {
    for (const shard of this.shards) lock.enterChange(shard.words);
    whileLocked();
    for (const shard of this.shards) lock.leaveChange(shard.words);
  }

  /** Bytes that an entry takes: its slot, its pages or parts if it is large, its share of the index. */
  bytesOf(shard: Shard, ref: number): number {
    const index = shard.words[L.INDEX_UNITS] * L.ACCOUNT_UNIT_BYTES /
      Math.max(1, shard.words[L.ENTRIES]);
    return entryBytes(shard, ref) + Math.round(Math.min(index, L.BUCKET_WORDS * 4));
  }

  // ---- numbers --------------------------------------------------------------------------------------

  /** Entries of a database, and how many of them have a moment at which they expire. */
  entryCounts(database: number): { entries: number; expiring: number } {
    return numbers.entryCounts(this.shards, database);
  }

  /** Each shard's entries, memory and contention; counts of the latter wrap at 2^32. */
  shardNumbers(): ShardNumbers[] {
    return numbers.shardNumbers(this.shards);
  }

  /** Sums over the shards. Units: bytes, counts. */
  totals(): StoreTotals {
    return numbers.totals(this.shards, this.account, this.eviction);
  }

  /** What all entries would take in memory without compression. No snapshot is larger. */
  uncompressedBytes(): number {
    const { pageBytes, freeSlotBytes, compressedSavedBytes } = this.totals();
    return pageBytes - freeSlotBytes + compressedSavedBytes;
  }

  #flushShard(shard: Shard, database: number): void {
    const words = shard.words;
    let others = 0;
    for (let each = 0; each < DATABASE_COUNT; each++) {
      if (each !== database && database >= 0) others += words[L.DB_ENTRIES + each];
    }
    if (others > 0) {
      entries.removeDatabase(shard, database);
      return;
    }
    clearIndex(shard);
    clearArena(shard);
    words.fill(0, L.DB_ENTRIES, L.DB_EXPIRING + DATABASE_COUNT);
    words.fill(0, L.DATABASE_GROUPS, L.DATABASE_GROUPS + L.GROUP_COUNT);
    words.fill(0, L.COMPRESSED, L.COMPRESSED_UNITS + 1);
  }
}

/** A watch of one key; what it was like when the watch began. */
export interface KeyWatch {
  readonly shard: Shard;
  readonly mark: WatchMark;
  readonly isThere: boolean;
}
export { PageRelease } from "./memory/page_release.ts";
