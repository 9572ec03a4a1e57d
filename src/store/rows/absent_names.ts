// The names of a packed row's absent fields, as far as a snapshot keeps them.
//
// Rows that have lost different fields have no list of names in common, so they would be loaded
// unpacked. With their absent names they have one again. Those are written twice, so a row whose
// absent names outweigh the others goes without them.
import { countOf } from "../hash/segment.ts";
import { hasParts, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as R from "./packed_row.ts";
import { nameBytesOf, nameWordOf } from "./schema.ts";

/** A cursor for one row. The caller holds the shard's lock. */
export class AbsentNames {
  count: number = 0;
  width: number = 0;
  #shard!: Shard;
  #base: number = 0;
  #schema: number = 0;

  /** Opens a hash. Returns false unless it is a packed row with absent names to keep. */
  open(shard: Shard, ref: number): boolean {
    this.#shard = shard;
    this.#base = valueStartOf(shard, ref) >>> 2;
    this.#schema = hasParts(shard, ref) ? 0 : R.schemaOf(shard, this.#base);
    if (this.#schema === 0) return false;
    this.width = R.widthOf(shard.i32, this.#base);
    this.count = this.width - countOf(shard.i32, this.#base);
    return this.count > 0 && 2 * this.#savedBytes() <= R.savedNameBytesOf(shard, this.#base);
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
