// Copies the elements of a list, set or sorted set for SORT, in slices that each hold the shard's read lock. If the key changes
// between two slices it starts again, so the copy is consistent.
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

/** Copied under one hold of the lock, which takes about 0.2 ms; and how many bytes of long ones. */
const ELEMENTS_PER_SLICE = 1024;
const BYTES_PER_SLICE = 1_048_576;
/** Made ahead for a slice: enough where elements are short. */
const RESERVED_BYTES = 65_536;
/** A key that changes all the time is read under one hold after so many tries. */
const TRIES_MAX = 3;

export interface SortSource {
  readonly elements: ValueTexts;
  /** Which of them, once they are in order, are asked for. */
  readonly from: number;
  readonly to: number;
  readonly isSorted: boolean;
  readonly isAlphabetic: boolean;
}

/** What one thread opens values with; each slice opens them anew. */
interface Openers {
  readonly list: List;
  readonly set: MemberSet;
  readonly sortedSet: SortedSet;
}

/** The result of a slice: the elements, an error reply, or null if more slices follow. */
type Outcome = SortSource | string | null;

const names = new NameReader();
const openersOf = new WeakMap<Store, Openers>();

export class SortReader {
  readonly #store: Store;
  readonly #shard: Shard;
  readonly #key: KeyRange;
  readonly #nowMs: number;
  readonly #request: SortRequest;
  /** Whether all shards are held: nothing changes between two slices. */
  readonly #isHeld: boolean;
  readonly #openers: Openers;
  #elements = new ValueTexts();
  #watch: KeyWatch | null = null;
  /** Whether a slice is all that there is. */
  #isAtOnce = false;
  /** Of a set: where its scan goes on. */
  #cursor = 0;

  /** Of the key at argument 1; nothing is read yet. */
  constructor(c: CommandContext, request: SortRequest) {
    const { store } = c,
      given = c.key(1),
      bytes = new Uint8Array(c.argLength(1) + WORD_PADDING_BYTES);
    bytes.set(c.argBytes(1));
    const end = c.argLength(1), view = new DataView(bytes.buffer);
    this.#key = { ...given, view, start: 0, end, slotHint: 0 };
    this.#store = store;
    this.#shard = store.shardOf(given.hash);
    this.#nowMs = c.nowMs;
    this.#request = request;
    this.#isHeld = c.isInTransaction;
    let openers = openersOf.get(store);
    if (openers === undefined) {
      openers = {
        list: store.createList(),
        set: store.createSet(),
        sortedSet: store.createSortedSet(),
      };
      openersOf.set(store, openers);
    }
    this.#openers = openers;
  }

  /** From now on `isCurrent()` can be asked, also of what one slice has read. */
  watch(): void {
    if (!this.#isHeld) this.#watch ??= this.#store.watch(this.#shard, this.#key, this.#nowMs);
  }

  /** With the shard locked, after `watch()`: whether the key still has what was read. */
  isCurrent(): boolean {
    return this.#watch === null ||
      !this.#store.isWatchBroken(this.#watch, this.#key, this.#nowMs);
  }

  /** To be called at the end, with no lock held; once is enough. */
  release(): void {
    if (this.#watch !== null) this.#store.unwatch(this.#watch);
    this.#watch = null;
  }

  /** Copies the elements, or returns an error reply. */
  *read(): Work<SortSource | string> {
    const store = this.#store, shard = this.#shard;
    for (let tries = 0;; yield null) {
      this.#isAtOnce = this.#isHeld || tries > TRIES_MAX;
      // The first slice is often short, and the only one.
      if (this.#elements.count > 0) this.#elements.reserve(ELEMENTS_PER_SLICE, RESERVED_BYTES);
      store.lockRead(shard);
      const isUnchanged = this.#isAtOnce || this.isCurrent();
      const result = isUnchanged ? this.#readSlice() : null;
      store.unlockRead(shard);
      if (result !== null) return result;
      if (isUnchanged && this.#watch !== null) continue;
      // The key needs several slices, or has changed. Start again, and watch it.
      this.release();
      tries++;
      this.#elements = new ValueTexts();
      this.#cursor = 0;
      this.watch();
    }
  }

  #readSlice(): Outcome {
    const store = this.#store, shard = this.#shard;
    const ref = store.find(shard, this.#key, this.#nowMs, NOT_NOTED);
    const type = ref === 0 ? 0 : record.typeOf(shard, ref);
    const { list, set, sortedSet } = this.#openers;
    const elementsMax = this.#isAtOnce ? Infinity : ELEMENTS_PER_SLICE;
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
    return type === 0 ? this.#end(0, 0) : WRONG_TYPE;
  }

  #readSet(set: MemberSet, elementsMax: number): Outcome {
    const elements = this.#elements, { isSorted, storeIndex } = this.#request;
    this.#cursor = set.scan(this.#cursor, elementsMax, () => {
      if (elements.lengthBytes <= SORTED_BYTES_MAX) elements.append(set.bytes, set.start, set.end);
    });
    if (elements.lengthBytes > SORTED_BYTES_MAX) return sortTooLarge(SORTED_BYTES_MAX);
    // It has no order that a list could keep, or a script rely on.
    const isOrdered = !isSorted && (storeIndex > 0 || this.#isHeld);
    return this.#cursor === 0 ? this.#end(elements.count, 0, isOrdered) : null;
  }

  /** Where the order is known, no more is copied than is asked for. */
  #readOrdered(count: number, elementsMax: number, value: List | SortedSet): Outcome {
    const elements = this.#elements, { isSorted, isDescending } = this.#request;
    const [from, to] = isSorted ? [0, count] : this.#places(count), wanted = to - from;
    const isBackwards = !isSorted && isDescending, next = from + elements.count;
    const end = Math.min(wanted, elements.count + elementsMax);
    if (elements.count < end) {
      const at = isBackwards ? count - 1 - next : next;
      if ("seekRank" in value) this.#copyMembers(value, at, end, isBackwards);
      else this.#copyElements(value, at, end, isBackwards);
    }
    if (elements.lengthBytes > SORTED_BYTES_MAX) return sortTooLarge(SORTED_BYTES_MAX);
    return elements.count === wanted ? this.#end(count, isSorted ? 0 : from) : null;
  }

  #copyElements(list: List, at: number, end: number, isBackwards: boolean): void {
    const elements = this.#elements;
    const bytesMax = this.#isAtOnce ? SORTED_BYTES_MAX : elements.lengthBytes + BYTES_PER_SLICE;
    list.seek(at);
    for (;;) {
      if (list.isOutside) elements.addPieces(list.outsideValue, list.lengthBytes);
      else elements.append(list.shard.u8, list.start, list.start + list.bytes);
      if (elements.count === end || elements.lengthBytes > bytesMax) return;
      if (isBackwards) list.previous();
      else list.next();
    }
  }

  #copyMembers(set: SortedSet, at: number, end: number, isBackwards: boolean): void {
    const elements = this.#elements, { location } = set;
    const bytesMax = this.#isAtOnce ? SORTED_BYTES_MAX : elements.lengthBytes + BYTES_PER_SLICE;
    set.seekRank(at);
    for (;;) {
      elements.append(
        names.read(set.shard, location.word, location.bytes).u8,
        names.start,
        names.end,
      );
      if (elements.count === end || elements.lengthBytes > bytesMax) return;
      if (isBackwards) set.previous();
      else set.next();
    }
  }

  /** The places `[from, to)` that LIMIT leaves of so many. */
  #places(count: number): [number, number] {
    const { offset, limit } = this.#request, from = Math.min(count, Math.max(0, offset));
    return [from, limit < 0 ? count : Math.min(count, from + limit)];
  }

  /** All is read: of a value of `count` elements those from place `first` on. */
  #end(count: number, first: number, isOrdered = false): SortSource {
    const [from, to] = this.#places(count), { isSorted, isAlphabetic } = this.#request;
    return {
      elements: this.#elements,
      from: from - first,
      to: to - first,
      isSorted: isSorted || isOrdered,
      isAlphabetic: isAlphabetic || isOrdered,
    };
  }
}
