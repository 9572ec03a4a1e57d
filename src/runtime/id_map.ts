// A map for short-lived objects with IDs, such as connections.
//
// When a `Map` is rehashed, V8 keeps the old table's entries and links it to the new one. Once one
// table is in the old generation, all later ones keep their values alive until a full collection.
// With many short connections, such collections took a quarter of the CPU time. Here the `Map`
// holds only IDs and numbers.

export class IdMap<Value, Id = number> implements Iterable<Value> {
  /** Each ID's index in `#values`. */
  readonly #indexes = new Map<Id, number>();
  readonly #values: (Value | undefined)[] = [];
  readonly #freeIndexes: number[] = [];

  get size(): number {
    return this.#indexes.size;
  }

  has(id: Id): boolean {
    return this.#indexes.has(id);
  }

  get(id: Id): Value | undefined {
    const index = this.#indexes.get(id);
    return index === undefined ? undefined : this.#values[index];
  }

  set(id: Id, value: Value): void {
    const index = this.#indexes.get(id) ?? this.#freeIndexes.pop() ?? this.#values.length;
    this.#indexes.set(id, index);
    this.#values[index] = value;
  }

  delete(id: Id): boolean {
    const index = this.#indexes.get(id);
    if (index === undefined) return false;
    this.#values[index] = undefined;
    this.#freeIndexes.push(index);
    return this.#indexes.delete(id);
  }

  /** Yields the values in insertion order. As in a `Map`, entries may change meanwhile. */
  *values(): Generator<Value> {
    for (const index of this.#indexes.values()) yield this.#values[index]!;
  }

  [Symbol.iterator](): Generator<Value> {
    return this.values();
  }
}
