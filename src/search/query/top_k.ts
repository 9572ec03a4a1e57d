// Top-k selection with a bounded heap. Its root is the kept item that sorts last.
import { isStepOver, type Work } from "../../runtime/pacing.ts";

/** Up to this many items are sorted without yielding. */
const SORTED_AT_ONCE_MAX = 1024;

export class TopK<Item> {
  readonly #heap: Item[] = [];
  readonly #countMax: number;
  readonly #order: (a: Item, b: Item) => number;

  /** `order` is negative if `a` comes first. */
  constructor(countMax: number, order: (a: Item, b: Item) => number) {
    this.#countMax = countMax;
    this.#order = order;
  }

  get count(): number {
    return this.#heap.length;
  }

  /** The item that sorts last. The heap must not be empty. */
  get last(): Item {
    return this.#heap[0];
  }

  /** Adds an item. If the heap is full, returns the item that is dropped, which may be this one. */
  add(item: Item): Item | undefined {
    const heap = this.#heap, order = this.#order;
    if (heap.length === this.#countMax) {
      const last = heap[0];
      if (heap.length === 0 || order(item, last) >= 0) return item;
      this.#siftDown(item);
      return last;
    }
    let at = heap.length;
    for (let up = (at - 1) >> 1; at > 0 && order(heap[up], item) < 0; up = (at - 1) >> 1) {
      heap[at] = heap[up];
      at = up;
    }
    heap[at] = item;
  }

  /** Removes the last item. There must be one. */
  pop(): Item {
    const heap = this.#heap, last = heap[0], moved = heap.pop()!;
    if (heap.length > 0) this.#siftDown(moved);
    return last;
  }

  /** Removes all items, and returns them in order. */
  *drain(): Work<Item[]> {
    const rest: Item[] = [];
    while (this.count > SORTED_AT_ONCE_MAX) {
      if (rest.push(this.pop()) % 64 === 0 && isStepOver()) yield null;
    }
    return this.#heap.splice(0).sort(this.#order).concat(rest.reverse());
  }

  /** Replaces the root with `item`, and sifts it down. */
  #siftDown(item: Item): void {
    const heap = this.#heap, order = this.#order;
    let at = 0;
    for (;;) {
      let down = at * 2 + 1;
      if (down + 1 < heap.length && order(heap[down + 1], heap[down]) > 0) down++;
      if (down >= heap.length || order(heap[down], item) <= 0) break;
      heap[at] = heap[down];
      at = down;
    }
    heap[at] = item;
  }
}
