// Joins the consecutive merge effects of a large hash, set or sorted set in a snapshot into one.
//
// A snapshot writes 64 elements at a time, and does not say how many follow. With all of them at
// hand, the value is built at its final size, in the order of its memory.
import { mappedBytes, releasePages } from "../bytes/mapped_bytes.ts";
import { KEY_BYTES_BOUND } from "../config/flags.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";
import { MERGE_FIELDS, MERGE_MEMBERS, MERGE_SCORES } from "../wal/effect_kinds.ts";
import { EffectReader } from "../wal/encoding/effect_reader.ts";

/** The memory that sorting takes for each element, at most. */
const SORT_BYTES: number = 32;
/** One thread's memory for joining: about 2 million short elements. Later ones are added singly. */
const BYTES_MAX: number = 128 * 2 ** 20;
/** The memory of all threads together, as a fraction of `maxmemory`. */
const MEMORY_FRACTION: number = 1 / 8;

/** Returns the memory for the backlog of the WAL thread, and for that of each worker. */
export function mergeBytesMaxOf(maxmemoryBytes: number, workerCount: number): number {
  return Math.min(BYTES_MAX, Math.floor(maxmemoryBytes * MEMORY_FRACTION / (workerCount + 1)));
}

export class MergeBacklog {
  bytes: Uint8Array = new Uint8Array(0);
  view: DataView = new DataView(this.bytes.buffer);
  /** The joined effect, in `bytes`. */
  effect: EffectReader = new EffectReader(this.bytes);
  isEmpty: boolean = true;

  constructor(private bytesMax: number) {}

  /** Starts with the effect at `from[start]`. Returns false if it is not one that can be joined. */
  begin(reader: EffectReader, from: Uint8Array, start: number): boolean {
    const { kind } = reader;
    if (kind !== MERGE_FIELDS && kind !== MERGE_MEMBERS && kind !== MERGE_SCORES) return false;
    const length: number = reader.valueEnd - start;
    if (length > this.bytesMax || reader.keyEnd - reader.keyStart > KEY_BYTES_BOUND) return false;
    if (this.bytes.length === 0 && !this.#allocate()) return false;
    this.bytes.set(from.subarray(start, reader.valueEnd));
    this.effect.next(0, length);
    this.isEmpty = false;
    return true;
  }

  /** Adds an effect's elements. Returns false if they belong to another value, or do not fit. */
  extend(reader: EffectReader, from: Uint8Array): boolean {
    const { effect } = this;
    const end: number = effect.valueEnd + reader.valueEnd - reader.valueStart;
    const count: number = effect.elementCount + reader.elementCount;
    if (!this.#isContinuedBy(reader, from) || end + count * SORT_BYTES > this.bytesMax) {
      return false;
    }
    this.bytes.set(from.subarray(reader.valueStart, reader.valueEnd), effect.valueEnd);
    effect.valueEnd = end;
    effect.elementCount = count;
    return true;
  }

  /** Frees the buffer of an empty backlog. */
  release(): void {
    if (this.bytes.length === 0) return;
    releasePages(this.bytes);
    this.#use(new Uint8Array(0));
  }

  #isContinuedBy(reader: EffectReader, from: Uint8Array): boolean {
    const { effect, bytes } = this;
    const keyBytes: number = effect.keyEnd - effect.keyStart;
    if (reader.kind !== effect.kind || reader.keyEnd - reader.keyStart !== keyBytes) return false;
    for (let i: number = 0; i < keyBytes; i++) {
      if (from[reader.keyStart + i] !== bytes[effect.keyStart + i]) return false;
    }
    return reader.database === effect.database && reader.expiresAtMs === effect.expiresAtMs;
  }

  /** Returns false, and ends all joining, if the process is short of address space. */
  #allocate(): boolean {
    try {
      this.#use(mappedBytes(this.bytesMax + WORD_PADDING_BYTES));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      this.bytesMax = 0;
    }
    return this.bytesMax > 0;
  }

  #use(bytes: Uint8Array): void {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
    this.effect = new EffectReader(bytes);
  }
}
