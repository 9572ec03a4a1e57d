// A copy of a large HSETROWS, which is cut into the same command for some of its keys.
import { dataViewOf, pooledBytes } from "../../bytes/pooled_arrays.ts";
import { copyExactly, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { slotOf } from "../../bytes/slots.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import type { CommandContext } from "../context/context.ts";
import { ArgumentCopy } from "./argument_copy.ts";
import type { Column } from "./column.ts";
import type { ColumnCall } from "./column_call.ts";
import { FIRST_KEY } from "./row_call.ts";

/** Enough for `numkeys`. */
const COUNT_BYTES_MAX = 16;
const encoder = new TextEncoder();
/** A part is used as soon as it is loaded, so all calls of a thread share this. */
let batch: RequestBatch | null = null;

export class ColumnParts {
  /** The memory of this copy. */
  readonly bytes: number;
  readonly #arguments: ArgumentCopy;
  /** The length of the part that is being loaded. */
  #length = 0;

  constructor(c: CommandContext, readonly call: ColumnCall) {
    this.#arguments = new ArgumentCopy(c);
    this.bytes = call.columns.reduce(
      (sum, { offsets }) => sum + (offsets?.byteLength ?? 0),
      this.#arguments.bytes,
    );
  }

  slotAt(row: number): number {
    return slotOf(this.#arguments.at(FIRST_KEY + row));
  }

  /** Returns a batch with the command for these ascending rows. It is valid until the next call. */
  load(rows: readonly number[]): RequestBatch {
    const { columns, keyCount } = this.call;
    const { offsets, count } = this.#arguments;
    const keysEnd = FIRST_KEY + keyCount;
    const bytes = pooledBytes(this.#bytesMax(rows[0], rows.at(-1)! + 1));
    batch ??= new RequestBatch();
    batch.shrink();
    batch.reset(bytes, dataViewOf(bytes));
    batch.reserveArguments(count - keyCount + rows.length);
    this.#length = 0;
    this.#addArgument(0);
    this.#length += encoder.encodeInto(`${rows.length}`, bytes.subarray(this.#length)).written;
    this.#endArgument();
    for (const row of rows) this.#addArgument(FIRST_KEY + row);
    for (let index = keysEnd; index < columns[0].index; index++) this.#addArgument(index);
    for (const column of columns) {
      this.#addArgument(column.index);
      this.#addArgument(column.index + 1);
      this.#addColumn(column, offsets[column.index + 2], rows);
    }
    batch.commandCount = 1;
    batch.commandArg[1] = batch.argCount;
    return batch;
  }

  /** Like `load()`, as a list that stays valid. */
  argumentsFor(rows: readonly number[]): Uint8Array[] {
    const { bytes, argStart, argEnd, argCount } = this.load(rows);
    return Array.from({ length: argCount }, (_, i) => bytes.subarray(argStart[i], argEnd[i]));
  }

  /** Returns the size of the command for the rows `[from, to)`. */
  #bytesMax(from: number, to: number): number {
    const { call } = this;
    const { offsets, count } = this.#arguments;
    const keyBytes = offsets[FIRST_KEY + to] - offsets[FIRST_KEY + from];
    const sharedBytes = offsets[1] + offsets[count] - offsets[FIRST_KEY + call.keyCount] -
      call.columnBytes(0, call.keyCount);
    return sharedBytes + COUNT_BYTES_MAX + keyBytes + call.columnBytes(from, to) +
      WORD_PADDING_BYTES;
  }

  /** Copies each run of adjacent rows at once. */
  #addColumn(column: Column, start: number, rows: readonly number[]): void {
    const isOneRun = rows.at(-1)! - rows[0] < rows.length;
    for (let from = 0; from < rows.length;) {
      let to = isOneRun ? rows.length : from + 1;
      while (to < rows.length && rows[to] === rows[to - 1] + 1) to++;
      this.#append(start + column.offsetOf(rows[from]), start + column.offsetOf(rows[to - 1] + 1));
      from = to;
    }
    this.#endArgument();
  }

  #addArgument(index: number): void {
    const { offsets } = this.#arguments;
    this.#append(offsets[index], offsets[index + 1]);
    this.#endArgument();
  }

  #append(start: number, end: number): void {
    const { text, view } = this.#arguments;
    if (end - start > SHORT_COPY_BYTES_MAX) {
      batch!.bytes.set(text.subarray(start, end), this.#length);
    } else copyExactly(view, start, end - start, batch!.view, this.#length);
    this.#length += end - start;
  }

  #endArgument(): void {
    const { argStart, argEnd, argCount } = batch!;
    argStart[argCount] = argCount === 0 ? 0 : argEnd[argCount - 1];
    argEnd[argCount] = this.#length;
    batch!.argCount++;
  }
}
