// Parquet's mix of repeated and bit-packed runs, in which levels and dictionary indexes are stored.
//
// hyparquet's decoder trusts the length of a run, so one damaged byte can keep it busy for minutes.
import { readVarInt } from "hyparquet/src/thrift.js";

/** A packed value is read as a word and the byte after it. */
const PADDING_BYTES = 5;
const VALUES_PER_GROUP = 8;

/** Returns the first `count` values, of `bitWidth` bits each. Throws if the bytes have fewer. */
export function readRuns(bytes: Uint8Array, bitWidth: number, count: number): Int32Array {
  if (!(bitWidth <= 32)) throw new Error("a page has a wrong bit width");
  const values = new Int32Array(count);
  if (bitWidth === 0) return values;
  const padded = new Uint8Array(bytes.length + PADDING_BYTES);
  padded.set(bytes);
  const view = new DataView(padded.buffer);
  const reader = { view, offset: 0 };
  const mask = -1 >>> 32 - bitWidth | 0;
  for (let done = 0; done < count;) {
    const header = readVarInt(reader);
    const isPacked = (header & 1) === 1;
    const length = Math.min((header >>> 1) * (isPacked ? VALUES_PER_GROUP : 1), count - done);
    const start = reader.offset;
    reader.offset += Math.ceil((isPacked ? length : 1) * bitWidth / 8);
    if (reader.offset > bytes.length) throw new Error("a page ends too early");
    if (isPacked) unpack(view, start, bitWidth, mask, values.subarray(done, done + length));
    else values.fill(view.getInt32(start, true) & mask, done, done + length);
    done += length;
  }
  return values;
}

function unpack(
  view: DataView,
  start: number,
  width: number,
  mask: number,
  into: Int32Array,
): void {
  let at = start;
  let shift = 0;
  for (let i = 0; i < into.length; i++) {
    const high = shift + width > 32 ? view.getUint8(at + 4) << 32 - shift : 0;
    into[i] = (view.getUint32(at, true) >>> shift | high) & mask;
    at += shift + width >> 3;
    shift = shift + width & 7;
  }
}
