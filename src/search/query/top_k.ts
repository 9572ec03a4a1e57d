// Top-k selection. A few items are kept in order, and more in a heap whose root sorts last.
import { NumberHeap } from "../../bytes/number_heap.ts";
import { isStepOver, type Work } from "../../runtime/pacing.ts";

/** Up to this many items, binary insertion is faster than a heap and a sort. */
const SORTED_COUNT_MAX = 128;

export class TopK<Item> {
  readonly #items: Item[] = [];
  /** The indexes of the items, or null while the items are in order. */
  #heap: NumberHeap | null = null;
  readonly #countMax: number;
  readonly #order: (a: Item, b: Item) => number;

  /** `order` is negative if `a` comes first. */
  constructor(countMax: number, order: (a: Item, b: Item) => number) {
    this.#countMax = countMax;
    this.#order = order;
  }

  get count(): number {
    return this.#items.length;
  }

  /** The item that sorts last. There must be one. */
  get last(): Item {
    return this.#items[this.#heap === null ? this.count - 1 : this.#heap.values[0]];
  }

  /** Adds an item. At the limit, returns the item that is dropped, which may be this one. */
  add(item: Item): Item | undefined {
    const items = this.#items, heap = this.#heap, isFull = items.length === this.#countMax;
    if (isFull && (items.length === 0 || this.#order(item, this.last) >= 0)) return item;
    const dropped = isFull ? this.last : undefined;
    if (heap === null) this.#insert(item, isFull ? items.length - 1 : items.length);
    else if (!isFull) heap.push(0, items.push(item) - 1);
    else {
      items[heap.values[0]] = item;
      heap.replaceTop(0, heap.values[0]);
    }
    return dropped;
  }

  /** Removes all items, and returns them in order. */
  *drain(): Work<Item[]> {
    const items = this.#items, heap = this.#heap, sorted: Item[] = [];
    if (heap === null) return items.splice(0);
    while (heap.count > 0) {
      if (sorted.push(items[heap.pop()]) % 64 === 0 && isStepOver()) yield null;
    }
    items.length = 0;
    return sorted.reverse();
  }

  /** Inserts an item among the first `count`, and builds the heap once they are too many. */
  #insert(item: Item, count: number): void {
    const items = this.#items, order = this.#order;
    let low = 0;
    for (let high = count; low < high;) {
      const middle = low + high >> 1;
      if (order(item, items[middle]) < 0) high = middle;
      else low = middle + 1;
    }
    for (let at = count; at > low; at--) items[at] = items[at - 1];
    items[low] = item;
    if (count < SORTED_COUNT_MAX) return;
    this.#heap = new NumberHeap((a, b) => order(items[a], items[b]) > 0);
    for (let index = count; index >= 0; index--) this.#heap.push(0, index);
  }
}
