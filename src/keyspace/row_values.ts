// One row of HSETROWS or HIMPORT SET: its names, and its values as ranges of the request.
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../bytes/float_text.ts";
import { writeBigInteger, writeInteger } from "../bytes/number_format.ts";
import { pooledBytes, pooledWords } from "../bytes/pooled_arrays.ts";
import { LONG_VALUE_BYTES_MAX, type Names } from "../store/store.ts";

/** The kinds of value. Numbers are little-endian, and a float has four or eight bytes. */
export const TEXT = 0;
export const FLOAT = 1;
export const INTEGER = 2;
/** The field is deleted. */
export const NULL = 3;
/** Enough for the text of any number. */
export const NUMBER_BYTES_MAX = FLOAT_TEXT_BYTES_MAX;
/** The most that a field takes in the WAL besides its name and its text, and that a row does. */
const FIELD_LOG_BYTES = 24;
const ROW_LOG_BYTES = 256;

export class RowValues {
  readonly count: number;
  readonly kinds: Uint8Array;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
  /** The WAL space for a row without its key and its texts, if it is not packed. */
  readonly fixedLogBytes: number;

  /** The names must be distinct. `view` has the values, and padding after them. */
  constructor(readonly names: Names, readonly view: DataView) {
    const count = names.starts.length;
    this.count = count;
    this.kinds = pooledBytes(count);
    this.starts = pooledWords(count);
    this.ends = pooledWords(count);
    let bytes = ROW_LOG_BYTES + count * (FIELD_LOG_BYTES + NUMBER_BYTES_MAX);
    for (let i = 0; i < count; i++) bytes += names.ends[i] - names.starts[i];
    this.fixedLogBytes = bytes;
  }

  /** An upper bound on the row's WAL space without its key. The longest texts are not copied. */
  get logBytes(): number {
    let bytes = this.fixedLogBytes;
    for (let i = 0; i < this.count; i++) {
      const length = this.ends[i] - this.starts[i];
      if (length <= LONG_VALUE_BYTES_MAX) bytes += length;
    }
    return bytes;
  }

  /** Writes the text of the number with this index, and returns its length. */
  writeNumber(index: number, to: Uint8Array, at: number): number {
    const { view } = this;
    const start = this.starts[index];
    if (this.kinds[index] === FLOAT) {
      return writeFloatText(view, start, this.ends[index] - start, to, at);
    }
    const value = view.getInt32(start + 4, true) * 2 ** 32 + view.getUint32(start, true);
    const end = Number.isSafeInteger(value)
      ? writeInteger(to, at, value)
      : writeBigInteger(to, at, view.getBigInt64(start, true));
    return end - at;
  }
}
