// The smallest few of a series of numbers, in a binary max-heap.

export class SmallestNumbers {
  readonly #heap: number[] = [];

  constructor(readonly count: number) {}

  /** The greatest of the `count` smallest numbers, or Infinity while there are fewer. */
  get limit(): number {
    return this.#heap.length < this.count ? Infinity : this.#heap[0];
  }

  add(number: number): void {
    if (number >= this.limit) return;
    const heap = this.#heap, { count } = this;
    let at = 0;
    if (heap.length < count) {
      for (at = heap.length; at > 0 && heap[at - 1 >> 1] < number; at = at - 1 >> 1) {
        heap[at] = heap[at - 1 >> 1];
      }
    } else {
      for (let child = 1; child < count; at = child, child = 2 * at + 1) {
        if (child + 1 < count && heap[child + 1] > heap[child]) child++;
        if (heap[child] <= number) break;
        heap[at] = heap[child];
      }
    }
    heap[at] = number;
  }
}
