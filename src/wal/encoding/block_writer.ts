// The encoder for a block of rows. See `block_format.ts`.
import { ABSENT, type CellRow, PLAIN_ROW } from "../../bytes/row_cells.ts";
import { copyExactly, copyRow } from "../../bytes/short_copy.ts";
import { SET_HASHES } from "../effect_kinds.ts";
import { ARRAY_0, BIN_32, EFFECT_OVERHEAD_BYTES } from "../record.ts";
import * as B from "./block_format.ts";
import type { EffectWriter } from "./effect_writer.ts";

/** What a block says about a row besides its cells. */
export interface RowHeader {
  view: DataView;
  keyStart: number;
  keyEnd: number;
  expiresAtMs: number;
  merges: boolean;
}

/** The flags, the key's length, the expiry time, and the numbers in a shape. */
const ROW_OVERHEAD_BYTES = 16;
/** A cell, a position in the order, and a code. */
const SHAPE_BYTES_PER_CELL = 4;

/** Returns the most that a row takes in a block. */
export function rowBytesMax(keyBytes: number, { width, timeCount, valueBytes }: CellRow): number {
  return ROW_OVERHEAD_BYTES + keyBytes + width * SHAPE_BYTES_PER_CELL + timeCount * B.TIME_BYTES +
    valueBytes;
}

/** Appends a block to `out`, which has a complete effect after each row. It reserves its own space. */
export class BlockWriter {
  readonly #out: EffectWriter;
  readonly #convertTime: (ms: number) => number;
  #lengthAt = 0;
  /** The last shape that was written. */
  #shapeStart = 0;
  #shapeBytes = 0;

  /** `convertTime` turns the rows' times into Unix milliseconds. */
  constructor(out: EffectWriter, convertTime: (ms: number) => number = (ms) => ms) {
    this.#out = out;
    this.#convertTime = convertTime;
  }

  /** The size of the block so far. */
  get bytes(): number {
    return this.#out.length - this.#lengthAt;
  }

  /** Starts a block. The caller adds its names, and then at least one row. */
  begin(database: number, nameCount: number, omittedCount: number): void {
    const out = this.#out;
    out.reserve(EFFECT_OVERHEAD_BYTES);
    out.bytes[out.length] = ARRAY_0 | 3;
    out.bytes[out.length + 1] = SET_HASHES;
    out.bytes[out.length + 2] = database;
    out.length += 3;
    this.#lengthAt = out.openLength(BIN_32);
    this.#shapeBytes = 0;
    out.view.setUint16(out.length, nameCount, true);
    out.view.setUint16(out.length + 2, omittedCount, true);
    out.length += 4;
  }

  addName(view: DataView, start: number, end: number): void {
    const out = this.#out;
    out.reserve(1 + end - start);
    out.bytes[out.length] = end - start;
    copyExactly(view, start, end - start, out.view, out.length + 1);
    out.length += 1 + end - start;
  }

  /** Returns whether the row has another shape than the one before. */
  addRow({ view, keyStart, keyEnd, expiresAtMs, merges }: RowHeader, row: CellRow): boolean {
    const out = this.#out;
    const keyBytes = keyEnd - keyStart;
    out.reserve(rowBytesMax(keyBytes, row));
    const flagsAt = out.length;
    out.bytes[flagsAt + 1] = Math.min(keyBytes, B.LONG_KEY);
    out.length += 2;
    if (keyBytes >= B.LONG_KEY) {
      out.view.setUint16(out.length, keyBytes, true);
      out.length += 2;
    }
    this.#addBytes(view, keyStart, keyBytes);
    if (expiresAtMs !== 0) this.#addTime(expiresAtMs);
    const hasShape = this.#addShape(row);
    out.bytes[flagsAt] = (expiresAtMs === 0 ? 0 : B.HAS_EXPIRY) | (hasShape ? B.HAS_SHAPE : 0) |
      (merges ? B.MERGES : 0);
    for (let code = 1; code <= row.timeCount; code++) this.#addTime(row.times[code]);
    this.#addBytes(row.view, row.valuesStart, row.valueBytes);
    out.endPut(this.#lengthAt);
    return hasShape;
  }

  #addBytes(view: DataView, start: number, count: number): void {
    const out = this.#out;
    copyRow(view, start, count, out.view, out.length);
    out.length += count;
  }

  #addTime(timeMs: number): void {
    const out = this.#out;
    out.view.setFloat64(out.length, Math.floor(this.#convertTime(timeMs)), true);
    out.length += B.TIME_BYTES;
  }

  /** Writes the row's shape, unless it equals the last one. Returns whether it did. */
  #addShape(row: CellRow): boolean {
    const out = this.#out;
    const { width, hasOrder, timeCount } = row;
    const start = out.length;
    const flags = (row.firstMark === PLAIN_ROW ? 0 : B.IS_TYPED) | (hasOrder ? B.HAS_ORDER : 0) |
      (timeCount === 0 ? 0 : B.HAS_TIMES);
    out.view.setUint16(start, width | flags, true);
    out.length += 2;
    this.#addBytes(row.view, row.cellsStart, width);
    if (hasOrder) this.#addOrder(row);
    if (timeCount > 0) this.#addCodes(row);
    if (this.#repeatsShape(start)) {
      out.length = start;
      return false;
    }
    this.#shapeStart = start;
    this.#shapeBytes = out.length - start;
    return true;
  }

  /** In a narrow row, each position overwrites the high byte of the one before. */
  #addOrder({ width, count, order }: CellRow): void {
    const out = this.#out;
    const step = B.positionBytesFor(width);
    for (let i = 0; i < count; i++) out.view.setUint16(out.length + i * step, order[i], true);
    out.length += count * step;
  }

  #addCodes(row: CellRow): void {
    const out = this.#out;
    out.bytes[out.length] = row.timeCount;
    for (let i = 0; i < row.width; i++) {
      out.bytes[out.length + 1 + i] = row.cellAt(i) === ABSENT ? 0 : row.timeCodes[i];
    }
    out.length += 1 + row.width;
  }

  #repeatsShape(start: number): boolean {
    const { bytes, view, length } = this.#out;
    const last = this.#shapeStart;
    const count = length - start;
    if (count !== this.#shapeBytes) return false;
    let i = 0;
    for (; i + 4 <= count; i += 4) {
      if (view.getInt32(start + i, true) !== view.getInt32(last + i, true)) return false;
    }
    for (; i < count; i++) if (bytes[start + i] !== bytes[last + i]) return false;
    return true;
  }
}
