// Growable arrays of words in an index's heap. Zeroed words are an empty list or table.
//
//   list    items · count · capacity     With capacity 0, the first word is itself the only item.
//   table   list · first free id + 1 · live count
import { type IndexHeap, roundToClass } from "./index_heap.ts";

const COUNT_AT = 1, CAPACITY_AT = 2, FREE = 3, LIVE = 4;

export function countOf(words: Int32Array, list: number): number {
  return words[list + COUNT_AT];
}

/** The address of the first item, valid until the list changes. */
export function itemsOf(words: Int32Array, list: number): number {
  return words[list + CAPACITY_AT] === 0 ? list : words[list];
}

export function viewOf(words: Int32Array, list: number): Int32Array {
  const items = itemsOf(words, list);
  return words.subarray(items, items + words[list + COUNT_AT]);
}

/** Appends an item, and returns its position. */
export function push(heap: IndexHeap, list: number, item: number): number {
  const { words } = heap, count = words[list + COUNT_AT];
  if (count > 0 && count >= words[list + CAPACITY_AT]) resize(heap, list, count + (count >> 1) + 2);
  words[itemsOf(words, list) + count] = item;
  return words[list + COUNT_AT]++;
}

/**
 * Removes an item by moving the last item into its position. Returns the moved item, or −1 if the
 * removed item was the last.
 */
export function removeAt(heap: IndexHeap, list: number, position: number): number {
  const { words } = heap, count = --words[list + COUNT_AT], items = itemsOf(words, list);
  const moved = words[items + position] = words[items + count];
  if (count * 4 < words[list + CAPACITY_AT]) resize(heap, list, count * 2);
  return position === count ? -1 : moved;
}

function resize(heap: IndexHeap, list: number, countMin: number): void {
  const { words } = heap, old = itemsOf(words, list);
  const capacity = countMin === 0 ? 0 : roundToClass(countMin);
  const items = capacity === 0 ? 0 : heap.allocate(capacity);
  words.copyWithin(items, old, old + words[list + COUNT_AT]);
  if (old !== list) heap.free(old);
  words[list] = items;
  words[list + CAPACITY_AT] = capacity;
}

/**
 * A table from small ids to addresses. While a query does not hold the lock, it keeps ids instead
 * of addresses, which could dangle. Free ids form a linked list, whose links are stored negated.
 */
export class IdTable {
  readonly #words: Int32Array;

  constructor(readonly heap: IndexHeap, readonly address: number) {
    this.#words = heap.words;
  }

  /** The exclusive upper bound of all ids. */
  get size(): number {
    return this.#words[this.address + COUNT_AT];
  }

  get liveCount(): number {
    return this.#words[this.address + LIVE];
  }

  /** Returns the id's address, or 0 if the id is free. */
  get(id: number): number {
    const words = this.#words, { address } = this;
    return id < words[address + COUNT_AT] ? Math.max(0, words[itemsOf(words, address) + id]) : 0;
  }

  set(id: number, value: number): void {
    this.#words[itemsOf(this.#words, this.address) + id] = value;
  }

  add(value: number): number {
    const words = this.#words, { address } = this, id = words[address + FREE] - 1;
    words[address + LIVE]++;
    if (id < 0) return push(this.heap, address, value);
    words[address + FREE] = -words[itemsOf(words, address) + id];
    this.set(id, value);
    return id;
  }

  remove(id: number): void {
    const words = this.#words, { address } = this;
    this.set(id, -words[address + FREE]);
    words[address + FREE] = id + 1;
    if (--words[address + LIVE] > 0) return;
    words[address + COUNT_AT] = words[address + FREE] = 0;
    resize(this.heap, address, 0);
  }
}
