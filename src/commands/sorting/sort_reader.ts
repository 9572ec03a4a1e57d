// Copies the elements of a list, set or sorted set for SORT, in slices that each hold the shard's
// read lock. If the key changes between two slices it starts again, so the copy is consistent.
import { dataViewOf, pooledBytes } from "../../bytes/pooled_arrays.ts";
import {
  type KeyRange,
  type KeyWatch,
  type List,
  type MemberSet,
  NameReader,
  NOT_NOTED,
  record,
  type Shard,
  type SortedSet,
  type Store,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
} from "../../store/store.ts";
import { SORTED_BYTES_MAX, WORD_PADDING_BYTES } from "../../limits.ts";
import type { CommandContext } from "../context/context.ts";
import { sortTooLarge, WRONG_TYPE } from "../../protocol/error_replies.ts";
import type { SortRequest } from "./sort_request.ts";
import { ValueTexts } from "./value_texts.ts";
import type { Work } from "../../runtime/pacing.ts";

/**
 * The limits on the elements and bytes that one slice copies. It holds the lock for about 0.2 ms.
 */
const ELEMENTS_PER_SLICE = 1024;
const BYTES_PER_SLICE = 1_048_576;
/**
 * The buffer space that is allocated before each slice takes the lock. It suffices for a slice of
 * short elements.
 */
const RESERVED_BYTES = 65_536;
/** After this many restarts, a key that keeps changing is read under a single lock acquisition. */
const TRIES_MAX = 3;

export interface SortSource {
  readonly elements: ValueTexts;
  /** The range of the sorted elements that LIMIT selects. */
  readonly from: number;
  readonly to: number;
  readonly isSorted: boolean;
  readonly isAlphabetic: boolean;
}

/** A thread's reusable cursors. Each slice reopens the value, because it may have moved. */
interface Cursors {
  readonly list: List;
  readonly set: MemberSet;
  readonly sortedSet: SortedSet;
}

/** The result of a slice: the elements, an error reply, or null if more slices follow. */
type Outcome = SortSource | string | null;

const names = new NameReader();
const cursorsOf = new WeakMap<Store, Cursors>();

export class SortReader {
  readonly #store: Store;
  #shard: Shard;
  readonly #key: KeyRange;
  readonly #nowMs: number;
  readonly #request: SortRequest;
  /** Whether SORT runs in a transaction or script, which keeps all shards locked between slices. */
  readonly #isInTransaction: boolean;
  readonly #cursors: Cursors;
  #elements = new ValueTexts();
  #watch: KeyWatch | null = null;
  /** Whether the whole value is read in one slice. */
  #isSingleSlice = false;
  /** The scan cursor, if the value is a set. */
  #cursor = 0;

  /** Prepares to read the key at argument 1. */
  constructor(c: CommandContext, request: SortRequest) {
    const { store } = c,
      key = c.key(1),
      bytes = pooledBytes(c.argLength(1) + WORD_PADDING_BYTES);
    bytes.set(c.argBytes(1));
    const end = c.argLength(1), view = dataViewOf(bytes);
    this.#key = { hash: key.hash, database: key.database, view, start: 0, end, slotHint: 0 };
    this.#store = store;
    this.#shard = store.shardOf(key.hash);
    this.#nowMs = c.nowMs;
    this.#request = request;
    this.#isInTransaction = c.isInTransaction;
    let cursors = cursorsOf.get(store);
    if (cursors === undefined) {
      cursors = {
        list: store.createList(),
        set: store.createSet(),
        sortedSet: store.createSortedSet(),
      };
      cursorsOf.set(store, cursors);
    }
    this.#cursors = cursors;
  }

  /**
   * Starts watching the key for changes, which `isCurrent()` reports. Without this call, only a key
   * that takes several slices to read is watched.
   */
  watch(): void {
    if (!this.#isInTransaction) {
      this.#watch ??= this.#store.watch(this.#key, this.#nowMs);
    }
  }

  get isWatching(): boolean {
    return this.#watch !== null;
  }

  /** Returns whether the key is unchanged since `watch()`. The shard must be locked. */
  isCurrent(): boolean {
    return this.#watch === null ||
      !this.#store.isWatchBroken(this.#watch, this.#key, this.#nowMs);
  }

  /** Stops watching the key. No lock may be held. Calling it again does nothing. */
  release(): void {
    if (this.#watch !== null) this.#store.unwatch(this.#watch);
    this.#watch = null;
  }

  /** Copies the elements, or returns an error reply. */
  *read(): Work<SortSource | string> {
    const store = this.#store;
    for (let tries = 0;; yield null) {
      this.#isSingleSlice = this.#isInTransaction || tries > TRIES_MAX;
      // Nothing is reserved for the first slice, which is often short and the only one.
      if (this.#elements.count > 0) this.#elements.reserve(ELEMENTS_PER_SLICE, RESERVED_BYTES);
      this.#shard = store.lockKeyRead(this.#key.hash);
      const isUnchanged = this.#isSingleSlice || this.isCurrent();
      const result = isUnchanged ? this.#readSlice() : null;
      store.unlockRead(this.#shard);
      if (result !== null) return result;
      if (isUnchanged && this.#watch !== null) continue;
      // The key has changed, or needs several slices but was not watched. Watch it and start again.
      tries++;
      this.restartIn(this.#key.database);
    }
  }

  /** Discards the copy, and watches the key in `database` from now on. No lock may be held. */
  restartIn(database: number): void {
    const key = this.#key;
    this.release();
    key.database = database;
    key.hash = this.#store.hash(key.view, key.start, key.end, database);
    this.#elements = new ValueTexts();
    this.#cursor = 0;
    this.watch();
  }

  #readSlice(): Outcome {
    const store = this.#store, shard = this.#shard;
    const ref = store.find(shard, this.#key, this.#nowMs, NOT_NOTED);
    const type = ref === 0 ? 0 : record.typeOf(shard, ref);
    const { list, set, sortedSet } = this.#cursors;
    const elementsMax = this.#isSingleSlice ? Infinity : ELEMENTS_PER_SLICE;
    if (type === TYPE_LIST) {
      list.open(shard, ref);
      return this.#readOrdered(list.count, elementsMax, list);
    }
    if (type === TYPE_SORTED_SET) {
      sortedSet.open(shard, ref);
      return this.#readOrdered(sortedSet.count, elementsMax, sortedSet);
    }
    if (type === TYPE_SET) {
      set.open(shard, ref, this.#nowMs);
      return this.#readSet(set, elementsMax);
    }
    return type === 0 ? this.#finishCopy(0, 0) : WRONG_TYPE;
  }

  #readSet(set: MemberSet, elementsMax: number): Outcome {
    const elements = this.#elements, { isSorted, storeIndex } = this.#request;
    this.#cursor = set.scan(this.#cursor, elementsMax, () => {
      if (elements.lengthBytes <= SORTED_BYTES_MAX) elements.append(set.bytes, set.start, set.end);
    });
    if (elements.lengthBytes > SORTED_BYTES_MAX) return sortTooLarge(SORTED_BYTES_MAX);
    // A set has no order. Sort it even if no sorting was requested when the result must be
    // deterministic, as for STORE, transactions and scripts.
    const forcesSort = !isSorted && (storeIndex > 0 || this.#isInTransaction);
    return this.#cursor === 0 ? this.#finishCopy(elements.count, 0, forcesSort) : null;
  }

  /** Reads a slice of a list or sorted set. If no sorting is needed, copies only LIMIT's range. */
  #readOrdered(count: number, elementsMax: number, value: List | SortedSet): Outcome {
    const elements = this.#elements, { isSorted, isDescending } = this.#request;
    const [from, to] = isSorted ? [0, count] : this.#limitRange(count), wanted = to - from;
    const isBackwards = !isSorted && isDescending, next = from + elements.count;
    const end = Math.min(wanted, elements.count + elementsMax);
    // `read()` starts again once the key is watched, so a partial copy would be wasted.
    if (end < wanted && this.#watch === null) return null;
    if (elements.count === 0 && end < wanted) elements.reserve(wanted + ELEMENTS_PER_SLICE, 0);
    if (elements.count < end) {
      const at = isBackwards ? count - 1 - next : next;
      if ("seekRank" in value) this.#copyMembers(value, at, end, isBackwards);
      else this.#copyElements(value, at, end, isBackwards);
    }
    if (elements.lengthBytes > SORTED_BYTES_MAX) return sortTooLarge(SORTED_BYTES_MAX);
    return elements.count === wanted ? this.#finishCopy(count, isSorted ? 0 : from) : null;
  }

  #copyElements(list: List, at: number, end: number, isBackwards: boolean): void {
    const elements = this.#elements;
    const bytesMax = this.#isSingleSlice
      ? SORTED_BYTES_MAX
      : elements.lengthBytes + BYTES_PER_SLICE;
    list.seek(at);
    for (;;) {
      if (list.isOutside) elements.addPieces(list.outsideValue, list.lengthBytes);
      else elements.append(list.memory.u8, list.start, list.start + list.bytes);
      if (elements.count === end || elements.lengthBytes > bytesMax) return;
      if (isBackwards) list.previous();
      else list.next();
    }
  }

  #copyMembers(set: SortedSet, at: number, end: number, isBackwards: boolean): void {
    const elements = this.#elements, { location } = set;
    const bytesMax = this.#isSingleSlice
      ? SORTED_BYTES_MAX
      : elements.lengthBytes + BYTES_PER_SLICE;
    set.seekRank(at);
    for (;;) {
      elements.append(
        names.read(set.bank, location.word, location.bytes).u8,
        names.start,
        names.end,
      );
      if (elements.count === end || elements.lengthBytes > bytesMax) return;
      if (isBackwards) set.previous();
      else set.next();
    }
  }

  /** Returns the range `[from, to)` that LIMIT selects from `count` elements. */
  #limitRange(count: number): [number, number] {
    const { offset, limit } = this.#request, from = Math.min(count, Math.max(0, offset));
    return [from, limit < 0 ? count : Math.min(count, from + limit)];
  }

  /**
   * Returns the finished copy. The value has `count` elements, and the copy starts at index
   * `first`.
   */
  #finishCopy(count: number, first: number, forcesSort = false): SortSource {
    const [from, to] = this.#limitRange(count), { isSorted, isAlphabetic } = this.#request;
    return {
      elements: this.#elements,
      from: from - first,
      to: to - first,
      isSorted: isSorted || forcesSort,
      isAlphabetic: isAlphabetic || forcesSort,
    };
  }
}
