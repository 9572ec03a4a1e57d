// Parquet's mix of repeated and bit-packed runs, in which levels and dictionary indexes are stored.
//
// hyparquet's decoder trusts the length of a run, so one damaged byte can keep it busy for minutes.
import type { DataReader } from "hyparquet";
import { readVarInt } from "hyparquet/src/thrift.js";

/** A packed value is read as a word and the byte after it. */
const PADDING_BYTES = 5;
const VALUES_PER_GROUP = 8;
const TOO_HIGH = "a page has a level or an index that is too high";

/** Reads values of `bitWidth` bits each, in steps of any size. */
export class RunReader {
  readonly #reader: DataReader;
  readonly #end: number;
  readonly #mask: number;
  readonly #paddedMask: number;
  /** The current run: the number of its unread values, and the offset of the next one in bits. */
  #left = 0;
  #bitOffset = 0;
  #isPacked = false;

  constructor(bytes: Uint8Array, readonly bitWidth: number) {
    if (!(bitWidth <= 32)) throw new Error("a page has a wrong bit width");
    const padded = new Uint8Array(bytes.length + PADDING_BYTES);
    padded.set(bytes);
    this.#reader = { view: new DataView(padded.buffer), offset: 0 };
    this.#end = bytes.length;
    this.#mask = 2 ** bitWidth - 1 | 0;
    this.#paddedMask = 256 ** Math.ceil(bitWidth / 8) - 1 | 0;
  }

  /** Returns the next `count` values, in `room`. Throws if the bytes have fewer, or one above `max`. */
  read(count: number, max: number, room: Int32Array = new Int32Array(count)): Int32Array {
    const values = room.subarray(0, count);
    for (let done = 0; done < count;) {
      if (this.#left === 0) this.#startRun();
      const end = Math.min(done + this.#left, count);
      const bitCount = (this.#isPacked ? end - done : 1) * this.bitWidth;
      if (this.#bitOffset + bitCount > 8 * this.#end) throw new Error("a page ends too early");
      if (this.#isPacked) {
        this.#unpack(values, done, end, max);
        this.#bitOffset += bitCount;
      } else values.fill(checked(this.#repeatedValue(), max), done, end);
      this.#left -= end - done;
      done = end;
    }
    return values;
  }

  /** Skips the next `count` values if they are one run of `value`, and returns whether it did. */
  skipRun(count: number, value: number): boolean {
    if (this.#left === 0) this.#startRun();
    const isWhole = this.#bitOffset + this.bitWidth <= 8 * this.#end;
    const isRun = !this.#isPacked && this.#left >= count && isWhole &&
      this.#repeatedValue() === value;
    if (isRun) this.#left -= count;
    return isRun;
  }

  #startRun(): void {
    const reader = this.#reader;
    if (reader.offset >= this.#end) throw new Error("a page ends too early");
    const header = readVarInt(reader);
    const length = header >>> 1;
    // No writer stores such a run, but a lost sector reads as zeros.
    if (length === 0) throw new Error("a page has a run of no values");
    this.#isPacked = (header & 1) === 1;
    this.#left = this.#isPacked ? length * VALUES_PER_GROUP : length;
    this.#bitOffset = 8 * reader.offset;
    reader.offset += this.#isPacked ? length * this.bitWidth : Math.ceil(this.bitWidth / 8);
    // Some writers do not pad the last group.
    if (reader.offset - this.#end >= Math.max(this.bitWidth, 1)) {
      throw new Error("a page ends too early");
    }
  }

  /** The value is padded to whole bytes, with zeros. */
  #repeatedValue(): number {
    const value = this.#reader.view.getInt32(this.#bitOffset / 8, true) & this.#paddedMask;
    if ((value & ~this.#mask) !== 0) throw new Error(TOO_HIGH);
    return value;
  }

  #unpack(into: Int32Array, start: number, end: number, max: number): void {
    const { view } = this.#reader;
    const width = this.bitWidth;
    const mask = this.#mask;
    let at = this.#bitOffset / 8 | 0;
    let shift = this.#bitOffset & 7;
    for (let i = start; i < end; i++) {
      const high = shift + width > 32 ? view.getUint8(at + 4) << 32 - shift : 0;
      into[i] = checked((view.getInt32(at, true) >>> shift | high) & mask, max);
      at = at + (shift + width >> 3) | 0;
      shift = shift + width & 7;
    }
  }
}

function checked(value: number, max: number): number {
  if (value >>> 0 > max) throw new Error(TOO_HIGH);
  return value;
}
