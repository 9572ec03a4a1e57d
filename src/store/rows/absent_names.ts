// The names of a packed row's absent fields, as far as a snapshot keeps them.
//
// Rows that have lost different fields have no list of names in common, so they would be loaded
// unpacked. With their absent names they have one again. Those are written twice, which is too much
// for a *sparse* row, whose absent names outweigh the others. Only a sample of those rows keeps them.
// It is loaded first, and creates the schema that the rest can use.
import { countOf } from "../hash/segment.ts";
import * as L from "../layout.ts";
import { hasParts, keyBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as R from "./packed_row.ts";
import { nameBytesOf, nameWordOf } from "./schema.ts";

/** The sample may take this fraction of the shared names' size: one row in about 250. */
const SAMPLE_FRACTION = 1 / 128;

/** Returns the most that the sample of sparse rows adds to a snapshot. */
export function sampleBytesMax(shards: readonly Shard[]): number {
  const bytes = shards.reduce((sum, { counts }) => sum + counts[L.SHARED_NAME_BYTES], 0);
  return Math.floor(bytes * SAMPLE_FRACTION);
}

/** One snapshot's cursor for rows. The caller holds the shard's lock. */
export class AbsentNames {
  count: number = 0;
  width: number = 0;
  #shard!: Shard;
  #base: number = 0;
  #schema: number = 0;
  /** What the sample may still add. */
  #sampleBytes: number;

  constructor(shards: readonly Shard[]) {
    this.#sampleBytes = sampleBytesMax(shards);
  }

  /** Opens a hash. Returns false unless it is a packed row with absent names to keep. */
  open(shard: Shard, ref: number): boolean {
    this.#shard = shard;
    this.#base = valueStartOf(shard, ref) >>> 2;
    this.#schema = hasParts(shard, ref) ? 0 : R.schemaOf(shard, this.#base);
    if (this.#schema === 0) return false;
    this.width = R.widthOf(shard.i32, this.#base);
    this.count = this.width - countOf(shard.i32, this.#base);
    if (this.count === 0) return false;
    const twiceBytes = 2 * this.#savedBytes();
    if (twiceBytes <= R.savedNameBytesOf(shard, this.#base)) return true;
    const addedBytes = twiceBytes + R.REMOVAL_OVERHEAD_BYTES + keyBytesOf(shard, ref);
    if (addedBytes > this.#sampleBytes) return false;
    this.#sampleBytes -= addedBytes;
    return true;
  }

  /** Returns whether the name at this position of the schema is absent. */
  has(position: number): boolean {
    return position < this.width && R.lengthAt(this.#shard.u8, this.#base, position) === R.ABSENT;
  }

  /** Returns the word index of a name in the schema table. */
  wordAt(position: number): number {
    return nameWordOf(this.#shard.schemas.i32, this.#schema, position);
  }

  bytesAt(position: number): number {
    return nameBytesOf(this.#shard.schemas.i32, this.#schema, position);
  }

  /** Returns the absent names' part of `savedNameBytesOf()`. */
  #savedBytes(): number {
    let bytes = 0;
    for (let position = 0; position < this.width; position++) {
      if (this.has(position)) bytes += 4 + (this.bytesAt(position) + 3 & ~3);
    }
    return bytes;
  }
}
