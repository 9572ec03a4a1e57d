// A cache with a bounded number of entries.
//
// When it is full, a new entry replaces a random one. Its hit ratio therefore falls gradually as the
// keys outgrow it, whereas clearing it, or dropping the oldest, makes a loop over them miss each time.

interface Entry<Key, Value> {
  readonly key: Key;
  value: Value;
  /** Its position in the list. */
  index: number;
}

export class BoundedMap<Key, Value> {
  readonly #entries = new Map<Key, Entry<Key, Value>>();
  readonly #list: Entry<Key, Value>[] = [];
  /** The state of a linear congruential generator, so that simulations can be replayed. */
  #random: number = 1;

  constructor(readonly sizeMax: number) {}

  get(key: Key): Value | undefined {
    return this.#entries.get(key)?.value;
  }

  set(key: Key, value: Value): void {
    const list = this.#list;
    const known = this.#entries.get(key);
    if (known !== undefined) {
      known.value = value;
      return;
    }
    if (list.length === this.sizeMax) this.delete(list[this.#randomIndex()].key);
    const entry = { key, value, index: list.length };
    list.push(entry);
    this.#entries.set(key, entry);
  }

  getOrInsertComputed(key: Key, compute: (key: Key) => Value): Value {
    const known = this.#entries.get(key);
    if (known !== undefined) return known.value;
    const value = compute(key);
    this.set(key, value);
    return value;
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    const last = this.#list.pop()!;
    if (last === entry) return;
    last.index = entry.index;
    this.#list[last.index] = last;
  }

  #randomIndex(): number {
    this.#random = Math.imul(this.#random, 1_664_525) + 1_013_904_223 | 0;
    return Math.floor((this.#random >>> 0) / 2 ** 32 * this.sizeMax);
  }
}
