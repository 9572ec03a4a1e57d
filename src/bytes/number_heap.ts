// A binary min-heap of integers by float64 keys, without an object for each item. Negate the keys
// for a max-heap.
import { grown } from "./grown_array.ts";

export class NumberHeap {
  count = 0;
  /** The smallest key and its value are at index 0. */
  keys: Float64Array = new Float64Array(new ArrayBuffer(64 * 12), 0, 64);
  values: Int32Array = new Int32Array(this.keys.buffer, 64 * 8);
  readonly #precedes: ((a: number, b: number) => boolean) | null;

  /** If given, `precedes` orders the items by their values, and the keys are ignored. */
  constructor(precedes: ((a: number, b: number) => boolean) | null = null) {
    this.#precedes = precedes;
  }

  push(key: number, value: number): void {
    if (this.count === this.keys.length) this.#grow();
    const { keys, values } = this, precedes = this.#precedes;
    let at = this.count++;
    for (; at > 0; at = at - 1 >> 1) {
      const up = at - 1 >> 1;
      if (!(precedes === null ? key < keys[up] : precedes(value, values[up]))) break;
      keys[at] = keys[up];
      values[at] = values[up];
    }
    keys[at] = key;
    values[at] = value;
  }

  /** Removes the smallest key, and returns its value. */
  pop(): number {
    const value = this.values[0], last = --this.count;
    this.replaceTop(this.keys[last], this.values[last]);
    return value;
  }

  /**
   * Adds an item. If the heap then exceeds `countMax` items, drops the one with the smallest key.
   */
  pushLimited(key: number, value: number, countMax: number): void {
    if (this.count < countMax) this.push(key, value);
    else if (key > this.keys[0]) this.replaceTop(key, value);
  }

  /** Sorts the items by descending key, which destroys the heap order. */
  sort(): void {
    const { keys, values, count } = this;
    while (this.count > 1) {
      const key = keys[0], value = this.pop();
      keys[this.count] = key;
      values[this.count] = value;
    }
    this.count = count;
  }

  replaceTop(key: number, value: number): void {
    const { keys, values, count } = this, precedes = this.#precedes;
    let at = 0;
    for (let down; (down = at * 2 + 1) < count; at = down) {
      if (
        down + 1 < count &&
        (precedes === null ? keys[down + 1] < keys[down] : precedes(values[down + 1], values[down]))
      ) down++;
      if (precedes === null ? keys[down] >= key : !precedes(values[down], value)) break;
      keys[at] = keys[down];
      values[at] = values[down];
    }
    keys[at] = key;
    values[at] = value;
  }

  #grow(): void {
    this.keys = grown(this.keys);
    this.values = grown(this.values);
  }
}
