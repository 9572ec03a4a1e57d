// A binary min-heap of integers by float64 keys, without an object for each item. Negate the keys
// for a max-heap.

export class NumberHeap {
  count = 0;
  /** The smallest key and its value are at index 0. */
  keys: Float64Array = new Float64Array(new ArrayBuffer(64 * 12), 0, 64);
  values: Int32Array = new Int32Array(this.keys.buffer, 64 * 8);

  push(key: number, value: number): void {
    if (this.count === this.keys.length) this.#grow();
    const { keys, values } = this;
    let at = this.count++;
    for (let up; at > 0 && keys[up = at - 1 >> 1] > key; at = up) {
      keys[at] = keys[up];
      values[at] = values[up];
    }
    keys[at] = key;
    values[at] = value;
  }

  /** Removes the smallest key, and returns its value. */
  pop(): number {
    const value = this.values[0], last = --this.count;
    this.#replaceTop(this.keys[last], this.values[last]);
    return value;
  }

  /**
   * Adds an item. If the heap then exceeds `countMax` items, drops the one with the smallest key.
   */
  pushLimited(key: number, value: number, countMax: number): void {
    if (this.count < countMax) this.push(key, value);
    else if (key > this.keys[0]) this.#replaceTop(key, value);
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

  #replaceTop(key: number, value: number): void {
    const { keys, values, count } = this;
    let at = 0;
    for (let down; (down = at * 2 + 1) < count; at = down) {
      if (down + 1 < count && keys[down + 1] < keys[down]) down++;
      if (keys[down] >= key) break;
      keys[at] = keys[down];
      values[at] = values[down];
    }
    keys[at] = key;
    values[at] = value;
  }

  #grow(): void {
    const { keys, values } = this;
    (this.keys = new Float64Array(keys.length * 2)).set(keys);
    (this.values = new Int32Array(keys.length * 2)).set(values);
  }
}
