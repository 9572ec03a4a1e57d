// Writes the reply of TABLE.GET with WITHVERSION as one JSON object, and adds each row's status.
//
// The reply is `[rows, version]`. A row is nil, or a map that ends with its status if it has live
// columns. Its values may be maps too.
import { latin1 } from "../../../bytes/latin1.ts";
import { BARE_FRAME, JsonWriter } from "../../../protocol/json_writer.ts";
import type { ReplyBuffer } from "../../../protocol/reply_buffer.ts";
import { STATUS_COLUMN } from "../../../table_format/schema.ts";

/** The depths of the version, of a row, and of its names and values. */
const VERSION_DEPTH = 1;
const ROW_DEPTH = 2;
const CELL_DEPTH = 3;
const UNKNOWN = 0;
const FOUND = 1;
const STATUS_START: number = STATUS_COLUMN.charCodeAt(0);

export class RowsWriter extends JsonWriter {
  statuses: number[] = [];
  /** Whether the last string was the status's name. An integer after it cannot be a column's. */
  #isStatusNext: boolean = false;

  constructor(out: ReplyBuffer) {
    super(out);
    this.begin(BARE_FRAME);
  }

  override createDetached(): RowsWriter {
    return new RowsWriter(this.out.createDetached());
  }

  override attach(detached: RowsWriter): void {
    this.statuses = detached.statuses;
    super.attach(detached);
  }

  override array(count: number): void {
    if (this.depth > 0) return super.array(count);
    super.map(3);
    this.bulkText("rows");
  }

  override map(count: number): void {
    if (this.depth === ROW_DEPTH) this.statuses.push(FOUND);
    super.map(count);
  }

  override nil(): void {
    if (this.depth === ROW_DEPTH) this.statuses.push(UNKNOWN);
    super.nil();
  }

  override bulk(bytes: Uint8Array, start: number, end: number): void {
    this.#isStatusNext = this.depth === CELL_DEPTH && end - start === STATUS_COLUMN.length &&
      bytes[start] === STATUS_START &&
      latin1(bytes.subarray(start, end)) === STATUS_COLUMN;
    super.bulk(bytes, start, end);
  }

  override integer(value: number): void {
    if (this.depth === VERSION_DEPTH) return this.#finish(value);
    if (this.#isStatusNext) this.statuses[this.statuses.length - 1] = value;
    super.integer(value);
  }

  #finish(version: number): void {
    this.bulkText("version");
    super.integer(version);
    this.bulkText("statuses");
    super.array(this.statuses.length);
    for (const status of this.statuses) super.integer(status);
  }
}
