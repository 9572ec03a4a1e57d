// Converts the values of Parquet's physical types that are not yet stored as their types' cells.
import { isAscii, isUtf8 } from "node:buffer";
import { padded } from "../../../table_format/word_buffer.ts";
import { Cells, VARYING } from "../cells.ts";
import { integerCells } from "../integer_cells.ts";

const DAY_MS = 86_400_000;
const DAY_NS = 86_400_000_000_000;
const NS_DIGITS = 9;
/** The Julian day of 1970-01-01. */
const EPOCH_DAY = 2_440_588;
const WORD = 2 ** 32;
/** One long value widens all cells of its page. PostgreSQL's widest decimal has 416 bytes. */
const DECIMAL_BYTES_MAX = 512;
const UUID_GROUPS = /^(.{8})(.{4})(.{4})(.{4})/;
const HALF = { magnitude: 0x7fff, infinity: 0x7c00, nan: 0x7e00 } as const;

export function varyingCells(cells: Cells): Cells {
  if (cells.width === VARYING) return cells;
  const varying = new Cells(VARYING, cells.length + 4 * cells.count);
  for (let i = 0; i < cells.count; i++) {
    varying.finish(varying.copyValue(cells, i, varying.begin(cells.width)));
  }
  return varying;
}

export function textCells(stored: Cells): Cells {
  const cells = varyingCells(stored);
  if (isAscii(cells.encoded)) return cells;
  for (let i = 0; i < cells.count; i++) {
    if (!isUtf8(cells.bytesOf(i))) throw new Error("a string is not valid UTF-8");
  }
  return cells;
}

export function uuidCells(stored: Cells): Cells {
  const cells = new Cells();
  for (let i = 0; i < stored.count; i++) {
    cells.addText(stored.bytesOf(i).toHex().replace(UUID_GROUPS, "$1-$2-$3-$4-"));
  }
  return cells;
}

/** Gives all NaNs the same bits. */
export function halfCells({ view, count }: Cells): Cells {
  const halves = new Uint16Array(count);
  for (let i = 0; i < count; i++) {
    const bits = view.getUint16(2 * i, true);
    halves[i] = (bits & HALF.magnitude) > HALF.infinity ? HALF.nan : bits;
  }
  return Cells.sharing(halves);
}

/** Converts big-endian integers of any length into cells of at least `widthMin` bytes. */
export function bigEndianCells(stored: Cells, widthMin: number): Cells {
  let width = widthMin;
  for (let i = 0; i < stored.count; i++) {
    width = Math.max(width, padded(stored.endOf(i) - stored.startOf(i), 4));
  }
  if (width > DECIMAL_BYTES_MAX) throw new Error(`a decimal has over ${DECIMAL_BYTES_MAX} bytes`);
  const cells = Cells.zeros(width, stored.count);
  const { bytes } = cells;
  for (let i = 0; i < stored.count; i++) {
    const start = stored.startOf(i);
    const last = stored.endOf(i) - 1;
    const fill = last >= start ? stored.view.getInt8(start) >> 7 : 0;
    for (let at = 0; at < width; at++) {
      bytes[i * width + at] = last - at >= start ? stored.bytes[last - at] : fill;
    }
  }
  return cells;
}

/** Adds a word to integers without a sign, which makes them signed ones. */
export function unsignedCells(stored: Cells): Cells {
  const cells = Cells.zeros(stored.width + 4, stored.count);
  for (let i = 0; i < stored.count; i++) cells.copyValue(stored, i, cells.startOf(i));
  return cells;
}

/** Converts Parquet's intervals of months, days and milliseconds into milliseconds. */
export function intervalCells({ view, width, count }: Cells): Cells {
  const ticks = new BigInt64Array(count);
  for (let i = 0; i < count; i++) {
    const [months, days, ms] = [0, 4, 8].map((at) => view.getInt32(i * width + at, true));
    if (months !== 0) {
      throw new Error("an interval has months, which have no fixed length: convert it to days");
    }
    ticks[i] = BigInt(days) * BigInt(DAY_MS) + BigInt(ms >>> 0);
  }
  return Cells.sharing(ticks);
}

/** Converts INT96, which has the nanoseconds of a day and then its Julian number, into ticks. */
export function int96Cells({ view, width, count }: Cells, digits: number): Cells {
  const tickNs = 10 ** (NS_DIGITS - digits);
  const perDay = DAY_NS / tickNs;
  const perDayLow = perDay | 0;
  const dayAt = (i: number): number => view.getInt32(i * width + 8, true) - EPOCH_DAY;
  const ticksAt = (i: number): number => {
    const ns = view.getUint32(i * width + 4, true) * WORD + view.getUint32(i * width, true);
    if (ns >= DAY_NS) throw new Error("a timestamp's time of day is out of range");
    const ticks = Math.trunc(ns / tickNs);
    if (ticks * tickNs !== ns) throw new Error("a timestamp is finer than its writer's unit");
    return ticks;
  };
  const words = new Int32Array(2 * count);
  for (let i = 0; i < count; i++) {
    const day = dayAt(i);
    const ticks = ticksAt(i);
    // The low word is exact, and the rounding of a double is too small to change the high one.
    const low = Math.imul(day, perDayLow) + (ticks | 0) >>> 0;
    const high = Math.floor((day * perDay + ticks - low) / WORD + 0.5);
    if ((high | 0) !== high) {
      const exactAt = (_: unknown, j: number) =>
        BigInt(dayAt(j)) * BigInt(perDay) + BigInt(ticksAt(j));
      return integerCells(Array.from({ length: count }, exactAt));
    }
    words[2 * i] = low;
    words[2 * i + 1] = high;
  }
  return Cells.sharing(words, 8);
}
