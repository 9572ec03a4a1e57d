// A table that suggests a schema for a hash. Each hash has one entry, which a later one overwrites, so
// the caller compares the schema's names. Changes require the lock of the schema table.
//
// An entry is: a tag of the hash (12 bits) | the schema's first unit (20).

/** A schema starts at a multiple of 2^UNIT_SHIFT words. */
export const UNIT_SHIFT = 5;
const UNIT_MASK = 0xfffff;

export class SchemaHints {
  /** The length of `entries` is a power of two. */
  constructor(readonly entries: Int32Array) {}

  /** Returns a schema, or 0. */
  get(hash: number): number {
    const entry = this.entries[hash & this.entries.length - 1];
    return ((entry ^ hash) & ~UNIT_MASK) === 0 ? (entry & UNIT_MASK) << UNIT_SHIFT : 0;
  }

  set(hash: number, schema: number): void {
    this.entries[hash & this.entries.length - 1] = hash & ~UNIT_MASK | schema >> UNIT_SHIFT;
  }

  /** Removes the entry if it has this schema. */
  delete(hash: number, schema: number): void {
    if (this.get(hash) === schema) this.entries[hash & this.entries.length - 1] = 0;
  }
}
