// The reply of HMATRIX, in which each field is a little-endian float.
import { readDecimalFeature } from "../../bytes/decimal_feature.ts";
import { readFeastFeature } from "../../bytes/feast_feature.ts";
import { joinPieces } from "../../bytes/piecewise_bytes.ts";
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { NUMBER_TEXT_BYTES_MAX } from "../../limits.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { FieldSelection } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { FOUND, MatrixReply, UNREADABLE } from "../context/matrix_reply.ts";
import type { RowCall } from "./row_call.ts";
import type { RowOutput } from "./row_output.ts";

/** The lowest number that FP32 rounds to infinity: its maximum plus half of its last digit. */
const FP32_OVERFLOW_MIN = 2 ** 128 - 2 ** 103;
/** The value that was read last. */
const number = new Float64Array(1);
const NO_CELLS = new DataView(new ArrayBuffer(0));

export class NumberOutput extends MatrixReply implements RowOutput {
  readonly variableBytes: number = 0;

  readonly #fieldCount: number;
  readonly #isSingle: boolean;
  readonly #isFeast: boolean;
  #cells: DataView = NO_CELLS;

  constructor(c: CommandContext, call: RowCall, isSingle: boolean, isFeast: boolean) {
    super(c, call.keyCount, call.fieldCount * (isSingle ? 4 : 8), call.bytes);
    this.#fieldCount = call.fieldCount;
    this.#isSingle = isSingle;
    this.#isFeast = isFeast;
  }

  override *prepare(): WaitingWork<string | null> {
    const error = yield* super.prepare();
    if (this.#cells === NO_CELLS) this.#cells = dataViewOf(this.rows);
    return error;
  }

  // Each row has its own place, which the next attempt overwrites.
  clear(): void {}
  beginRow(): void {}
  undoRow(): void {}

  addRow(index: number, fields: FieldSelection): number {
    const count = this.#fieldCount;
    let status = FOUND;
    for (let i = 0; i < count; i++) {
      if (!fields.seek(i) || fields.valueBytes === 0) number[0] = NaN;
      else if (!this.#readNumber(fields) || this.#overflows()) {
        number[0] = NaN;
        status = UNREADABLE;
      }
      this.#storeNumber(index * count + i);
    }
    this.statuses[index] = status;
    return status;
  }

  addEmptyRow(index: number, status: number): number {
    const count = this.#fieldCount;
    number[0] = NaN;
    for (let i = 0; i < count; i++) this.#storeNumber(index * count + i);
    this.statuses[index] = status;
    return status;
  }

  /** Reads the current value into `number`. Returns false if the encoding cannot read it. */
  #readNumber({ bank, valueStart, valueBytes, isOutside, hash }: FieldSelection): boolean {
    if (valueBytes > NUMBER_TEXT_BYTES_MAX) return false;
    if (!isOutside) return this.#decode(bank.view, valueStart, valueStart + valueBytes);
    // A value of this length is no block, unless it is torn.
    const value = hash.longValue();
    return value !== null &&
      this.#decode(dataViewOf(joinPieces(value, 0, valueBytes)), 0, valueBytes);
  }

  #decode(view: DataView, start: number, end: number): boolean {
    return this.#isFeast
      ? readFeastFeature(view, start, end, number, 0)
      : readDecimalFeature(view, start, end, number, 0);
  }

  /** Whether `number` is finite, but would become infinite in the matrix. */
  #overflows(): boolean {
    const size = Math.abs(number[0]);
    return size >= FP32_OVERFLOW_MIN && size < Infinity && this.#isSingle;
  }

  #storeNumber(cell: number): void {
    if (this.#isSingle) this.#cells.setFloat32(cell * 4, number[0], true);
    else this.#cells.setFloat64(cell * 8, number[0], true);
  }
}
