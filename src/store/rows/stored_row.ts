// A packed row and its names as the writer of a block needs them. The caller holds the shard's lock.
import { CellRow, isFloat, TYPED_ROW } from "../../bytes/row_cells.ts";
import { countOf } from "../hash/segment.ts";
import { TYPE_HASH } from "../layout.ts";
import { hasParts, typeOf, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import * as R from "./packed_row.ts";
import { orderBytesOf, readOrder } from "./row_order.ts";
import { countsOf, RowTimes, timeBytesIn } from "./row_times.ts";
import { nameBytesOf, nameCountOf, nameWordOf } from "./schema.ts";

const storedTimes = new RowTimes();

export class StoredRow extends CellRow {
  /** Identifies the names, until `shard.schemas.freedCount` changes. */
  schema = 0;
  #shard!: Shard;

  /** Returns false unless the record is a packed row. */
  open(shard: Shard, ref: number): boolean {
    if (typeOf(shard, ref) !== TYPE_HASH || hasParts(shard, ref)) return false;
    const { i32, u8, view } = shard;
    const base = valueStartOf(shard, ref) >>> 2;
    this.schema = R.schemaOf(shard, base);
    if (this.schema === 0) return false;
    this.#shard = shard;
    this.view = view;
    this.firstMark = R.firstMarkOf(i32, base);
    this.width = R.widthOf(i32, base);
    this.count = countOf(i32, base);
    this.cellsStart = base * 4 + R.HEADER_BYTES;
    this.valuesStart = this.cellsStart + this.width;
    this.valueBytes = valueBytesOf(shard, ref) - R.HEADER_BYTES - this.width -
      orderBytesOf(shard, ref, base) - timeBytesIn(countsOf(shard, ref, base));
    this.hasOrder = R.hasOrder(i32, base);
    if (this.hasOrder) readOrder(shard, ref, base, this.order);
    this.timeCount = R.hasTrailer(i32, base) ? storedTimes.open(shard, ref, base).timeCount : 0;
    if (this.timeCount === 0) return true;
    for (let code = 1; code <= this.timeCount; code++) {
      this.times[code] = storedTimes.timeOf(view, code);
    }
    for (let i = 0; i < this.width; i++) this.timeCodes[i] = storedTimes.codeAt(u8, i);
    return true;
  }

  /** Like `open()`, but also returns false if the row has no float cell. */
  openIfFloats(shard: Shard, ref: number): boolean {
    const base = valueStartOf(shard, ref) >>> 2;
    if (R.firstMarkOf(shard.i32, base) !== TYPED_ROW) return false;
    if (!this.open(shard, ref)) return false;
    for (let i = 0; i < this.width; i++) if (isFloat(this.cellAt(i), TYPED_ROW)) return true;
    return false;
  }

  /** The number of names in the schema, which may be more than the row's width. */
  get nameCount(): number {
    return nameCountOf(this.#shard.schemas.i32, this.schema);
  }

  get nameView(): DataView {
    return this.#shard.schemas.view;
  }

  nameStart(position: number): number {
    return nameWordOf(this.#shard.schemas.i32, this.schema, position) * 4;
  }

  nameEnd(position: number): number {
    return this.nameStart(position) + nameBytesOf(this.#shard.schemas.i32, this.schema, position);
  }
}
