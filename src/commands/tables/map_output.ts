// The reply of TABLE.GET without a format: a map for each row, or nil. With live columns, a map ends with
// its row's status.
//
// It is built in a writer of its own, because the client's writer serves others between time slices.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import { isVariable } from "../../table_format/row_layout.ts";
import { STATUS_COLUMN } from "../../table_format/schema.ts";
import { isScalar, widthOf } from "../../table_format/value_type.ts";
import { MISSING } from "../context/matrix_reply.ts";
import { UNCOUNTED_REPLY_BYTES_MAX } from "../context/reply_memory.ts";
import { ReservedReply } from "../context/reserved_reply.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import { hasUnstoredParts, unstoredBytesOf, writeReadable } from "./readable_values.ts";
import type { SelectedColumn, Selection } from "./selection.ts";
import { expectedBytes, type OutputOrder, type TableOutput } from "./table_output.ts";

/** About the most that a name and a value take in a reply, beyond their own bytes. */
const CELL_BYTES = 48;
/** About the most that a stored byte of a list, a struct or a map becomes. */
const LIST_FACTOR = 6;
const NO_BYTES = new Uint8Array(0);

interface MapPlan {
  readonly names: readonly Uint8Array[];
  /** About the most that a row takes without its values, and that a byte of those becomes. */
  readonly rowBytes: number;
  readonly valueFactor: number;
  /** The columns whose replies have more than their stored bytes account for. */
  readonly measured: readonly SelectedColumn[];
}

export class MapOutput extends ReservedReply implements TableOutput {
  readonly #writer: ReplyWriter;
  readonly #rowCount: number;
  readonly #plan: MapPlan;
  /** The version's number, if the reply ends with it. */
  readonly #versionNumber: number | null;
  #doneCount: number = 0;
  #reservedBytes: number = 0;

  constructor(order: OutputOrder, model: ReplyWriter, hasVersion: boolean) {
    const { owner, selection, rowCount, argumentBytes } = order;
    super(owner, argumentBytes);
    selection.plan ??= planOf(selection);
    this.#plan = selection.plan as MapPlan;
    this.#rowCount = rowCount;
    this.#writer = model.createDetached!();
    this.#versionNumber = hasVersion ? order.versionNumber : null;
    if (hasVersion) this.#writer.array(2);
    this.#writer.array(rowCount);
  }

  makeRoom(rows: GatheredRows): WaitingWork<string | null> {
    const { count, foundCount, valueBytes, selection } = rows;
    const mapCount = selection.live === null ? foundCount : count;
    const neededBytes = this.#writtenBytes + mapCount * this.#plan.rowBytes +
      (count - mapCount) * "$-1\r\n".length + valueBytes * this.#plan.valueFactor +
      unstoredBytesIn(rows, this.#plan.measured);
    if (neededBytes > this.#reservedBytes) {
      // A command that cannot wait must not fail for an estimate.
      const bytesMax = this.mayWait ? this.replyBytesMax : 0;
      this.#reservedBytes = expectedBytes(
        neededBytes,
        this.#doneCount + count,
        this.#rowCount,
        this.#plan.rowBytes,
        bytesMax,
      );
    }
    return this.reserve(this.#reservedBytes);
  }

  add(rows: GatheredRows): void {
    const writer = this.#writer;
    const { names } = this.#plan;
    const { columns, live } = rows.selection;
    for (let row = 0; row < rows.count; row++) {
      const status = rows.statuses[row];
      if (status === MISSING && !live?.cells.some(({ selected }) => !rows.isNull(row, selected))) {
        writer.nil();
        continue;
      }
      writer.map(columns.length + (live === null ? 0 : 1));
      for (let i = 0; i < names.length; i++) {
        writer.bulk(names[i], 0, names[i].length);
        this.#addCell(rows, row, columns[i]);
      }
      if (live === null) continue;
      writer.bulkText(STATUS_COLUMN);
      writer.integer(status);
    }
    this.#doneCount += rows.count;
  }

  protected write(reply: ReplyWriter): void {
    if (this.#versionNumber !== null) this.#writer.integer(this.#versionNumber);
    const bytes = this.#writtenBytes;
    reply.attach!(this.#writer);
    if (bytes <= UNCOUNTED_REPLY_BYTES_MAX) this.release();
    else reply.out.pushSource(this.source(NO_BYTES, bytes));
  }

  protected free(): void {
    this.#writer.out.close();
  }

  get #writtenBytes(): number {
    const { out } = this.#writer;
    return out.segmentBytes + out.valueBytes + out.position;
  }

  #addCell(rows: GatheredRows, row: number, selected: SelectedColumn): void {
    const writer = this.#writer;
    const { column } = selected;
    const { type } = column;
    if (rows.isNull(row, selected)) return writer.nil();
    if (!isVariable(column)) {
      const at = 4 * rows.plan.words * row + selected.at;
      return writeReadable(writer, type, rows.cells, at, at + widthOf(type));
    }
    writeReadable(writer, type, rows.heap, rows.startOf(row, selected), rows.endOf(row, selected));
  }
}

function unstoredBytesIn(rows: GatheredRows, columns: readonly SelectedColumn[]): number {
  let bytes = 0;
  for (const selected of columns) {
    for (let row = 0; row < rows.count; row++) {
      if (rows.isNull(row, selected)) continue;
      const start = rows.startOf(row, selected);
      const end = rows.endOf(row, selected);
      bytes += unstoredBytesOf(selected.column.type, rows.heap.view, start, end);
    }
  }
  return bytes;
}

function planOf({ columns }: Selection): MapPlan {
  const names = columns.map(({ column }) => new TextEncoder().encode(column.name));
  return {
    names,
    rowBytes: names.reduce((sum, { length }) => sum + length + CELL_BYTES, CELL_BYTES),
    valueFactor: columns.every(({ column }) => isScalar(column.type)) ? 1 : LIST_FACTOR,
    measured: columns.filter(({ column }) => hasUnstoredParts(column.type)),
  };
}
