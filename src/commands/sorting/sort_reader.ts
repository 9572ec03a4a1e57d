// Copies the elements of a list, set or sorted set for SORT.
import {
  type List,
  type MemberSet,
  NameReader,
  type SortedSet,
  type Store,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
} from "../../store/store.ts";
import { SORTED_BYTES_MAX } from "../../limits.ts";
import type { CommandContext } from "../context/context.ts";
import { sortTooLarge, WRONG_TYPE } from "../../protocol/error_replies.ts";
import type { SortRequest } from "./sort_request.ts";
import { ValueTexts } from "./value_texts.ts";

export interface SortSource {
  readonly elements: ValueTexts;
  /** The range of the sorted elements that LIMIT selects. */
  readonly from: number;
  readonly to: number;
  readonly isSorted: boolean;
  readonly isAlphabetic: boolean;
}

/** A thread's reusable cursors. */
interface Cursors {
  readonly list: List;
  readonly set: MemberSet;
  readonly sortedSet: SortedSet;
}

const names = new NameReader();
const cursorsOf = new WeakMap<Store, Cursors>();

/** Copies the key at argument 1, whose shard must be locked. Returns an error reply if it cannot. */
export function readSource(c: CommandContext, request: SortRequest): SortSource | string {
  const source = copyValue(c, request);
  if (source === null) return WRONG_TYPE;
  return source.elements.lengthBytes > SORTED_BYTES_MAX ? sortTooLarge(SORTED_BYTES_MAX) : source;
}

/** Returns null for another type. The copy ends once it exceeds SORTED_BYTES_MAX. */
function copyValue(c: CommandContext, request: SortRequest): SortSource | null {
  const ref = c.find(1);
  if (ref === 0) return sourceOf(new ValueTexts(), request);
  const { list, set, sortedSet } = cursorsOf.getOrInsertComputed(c.store, createCursors);
  switch (c.type) {
    case TYPE_LIST:
      list.open(c.shard, ref);
      return copyOrdered(list, request);
    case TYPE_SORTED_SET:
      sortedSet.open(c.shard, ref);
      return copyOrdered(sortedSet, request);
    case TYPE_SET: {
      set.open(c.shard, ref, c.nowMs);
      const source = sourceOf(copySet(set), request);
      // A set has no order. Sort it even if no sorting was requested when the result must be
      // deterministic, as for STORE, transactions and scripts.
      const forcesSort = !request.isSorted && (request.storeIndex > 0 || c.isInTransaction);
      return forcesSort ? { ...source, isSorted: true, isAlphabetic: true } : source;
    }
    default:
      return null;
  }
}

function createCursors(store: Store): Cursors {
  return { list: store.createList(), set: store.createSet(), sortedSet: store.createSortedSet() };
}

function copySet(set: MemberSet): ValueTexts {
  const elements = new ValueTexts();
  set.scan(0, Infinity, () => {
    if (elements.lengthBytes <= SORTED_BYTES_MAX) elements.append(set.bytes, set.start, set.end);
  });
  return elements;
}

/** If no sorting is needed, it copies only LIMIT's range. */
function copyOrdered(value: List | SortedSet, request: SortRequest): SortSource {
  const { isSorted, isAlphabetic, isDescending } = request;
  const [from, to] = isSorted ? [0, value.count] : limitRange(request, value.count);
  const elements = new ValueTexts();
  if (from < to) {
    const isBackwards = !isSorted && isDescending;
    const first = isBackwards ? value.count - 1 - from : from;
    if ("seekRank" in value) value.seekRank(first);
    else value.seek(first);
    elements.reserve(to - from, 0);
    appendCurrent(value, elements);
    while (elements.count < to - from && elements.lengthBytes <= SORTED_BYTES_MAX) {
      if (isBackwards) value.previous();
      else value.next();
      appendCurrent(value, elements);
    }
  }
  if (isSorted) return sourceOf(elements, request);
  return { elements, from: 0, to: elements.count, isSorted, isAlphabetic };
}

function appendCurrent(value: List | SortedSet, elements: ValueTexts): void {
  if ("seekRank" in value) {
    const { u8 } = names.read(value.bank, value.location.word, value.location.bytes);
    elements.append(u8, names.start, names.end);
  } else if (value.isOutside) elements.addPieces(value.outsideValue, value.lengthBytes);
  else elements.append(value.memory.u8, value.start, value.start + value.bytes);
}

/** Describes a copy of all elements. */
function sourceOf(elements: ValueTexts, request: SortRequest): SortSource {
  const [from, to] = limitRange(request, elements.count);
  return { elements, from, to, isSorted: request.isSorted, isAlphabetic: request.isAlphabetic };
}

/** Returns the range `[from, to)` that LIMIT selects from `count` elements. */
function limitRange({ offset, limit }: SortRequest, count: number): [number, number] {
  const from = Math.min(count, Math.max(0, offset));
  return [from, limit < 0 ? count : Math.min(count, from + limit)];
}
