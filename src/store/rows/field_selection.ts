// A cursor that finds the same fields in many hashes, of any form.
//
// For packed rows it looks the names up once for each schema, and adds up a row's lengths once. It
// may run without a lock, like the hash's own cursor.
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import type { HashReader } from "../hash/hash_reader.ts";
import { valueStartOf } from "../record.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { ABSENT, HEADER_BYTES, schemaOf, WIDTH_MASK, widthOf } from "./packed_row.ts";
import { indexOfName } from "./schema.ts";

/** Several names in one buffer. Name `i` is at `[starts[i], ends[i])`, and padding follows the last. */
export interface Names {
  readonly view: DataView;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
}

/** The positions that are remembered for all schemas together. */
const KEPT_POSITIONS_MAX = 16_384;

/** For each position of the open row: its value's length or ABSENT, and above that its offset. */
const rowValues = new Int32Array(WIDTH_MASK + 1);

export class FieldSelection {
  /** The value that `seek()` has found. If it is outside its segment, only `hash` can read it. */
  bank!: ShardBank;
  valueStart: number = 0;
  valueBytes: number = 0;
  isOutside: boolean = false;

  readonly #names: Names;
  /** By schema: the position of each name or −1, and then the position after the highest. */
  readonly #positionsBySchema = new Map<number, Int32Array>();
  /** The count of freed schemas when those were found. A freed one's address may be used again. */
  #freedCount: number = 0;
  /** The positions in the open row's schema, or null if its fields must be found by name. */
  #positions: Int32Array | null = null;
  /** The number of valid entries in `rowValues`. */
  #loadedCount: number = 0;
  #valuesStart: number = 0;

  constructor(readonly hash: HashReader, names: Names) {
    this.#names = names;
  }

  /** Prepares for the hash that `hash` has opened. No other selection may be used meanwhile. */
  open(): void {
    const { shard, ref, isLarge, isDue } = this.hash;
    const base = valueStartOf(shard, ref) >>> 2;
    const schema = isLarge || isDue ? 0 : schemaOf(shard, base);
    this.#positions = schema === 0 ? null : this.#positionsIn(shard, schema);
    if (this.#positions === null) return;
    const { u8 } = shard;
    const width = widthOf(shard.i32, base);
    const count = Math.min(width, this.#positions[this.#positions.length - 1]);
    const lengthsStart = base * 4 + HEADER_BYTES;
    let offset = 0;
    for (let i = 0; i < count; i++) {
      const bytes = u8[lengthsStart + i];
      rowValues[i] = offset << 8 | bytes;
      // The mask keeps the sum of torn lengths within the view.
      offset = offset + (bytes === ABSENT ? 0 : bytes) & 0xffff;
    }
    this.#loadedCount = count;
    this.#valuesStart = lengthsStart + width;
    this.bank = shard.home;
    this.isOutside = false;
  }

  /** Moves to the field with name number `index`. Returns false if it is missing or has expired. */
  seek(index: number): boolean {
    const positions = this.#positions;
    if (positions === null) return this.#seekByName(index);
    const position = positions[index];
    if (position < 0 || position >= this.#loadedCount) return false;
    const value = rowValues[position];
    this.valueStart = this.#valuesStart + (value >> 8);
    this.valueBytes = value & 0xff;
    return (value & 0xff) !== ABSENT;
  }

  /** Call this after a read has failed its validation, because it may have seen a torn schema. */
  forgetSchemas(): void {
    this.#positionsBySchema.clear();
  }

  #seekByName(index: number): boolean {
    const { hash } = this;
    const { view, starts, ends } = this.#names;
    const isPredicted = hash.findPredicted(view, starts[index], ends[index]);
    if (!isPredicted && !hash.find(view, starts[index], ends[index])) return false;
    this.bank = hash.bank;
    this.valueStart = hash.valueStart;
    this.valueBytes = isPredicted ? hash.location.valueBytes : hash.lengthBytes;
    this.isOutside = !isPredicted && hash.location.isOutside;
    return true;
  }

  #positionsIn({ schemas }: Shard, schema: number): Int32Array {
    const { freedCount } = schemas;
    if (freedCount !== this.#freedCount) this.forgetSchemas();
    this.#freedCount = freedCount;
    const known = this.#positionsBySchema.get(schema);
    if (known !== undefined) return known;
    const { view, starts, ends } = this.#names;
    const count = starts.length;
    if (this.#positionsBySchema.size * count > KEPT_POSITIONS_MAX) this.forgetSchemas();
    const positions = pooledWords(count + 1);
    for (let i = 0; i < count; i++) {
      positions[i] = indexOfName(schemas.i32, schema, view, starts[i], ends[i]);
      positions[count] = Math.max(positions[count], positions[i] + 1);
    }
    this.#positionsBySchema.set(schema, positions);
    return positions;
  }
}
