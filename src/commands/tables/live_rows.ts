// Joins the live columns to the gathered rows of TABLE.GET. This node's hashes are read as HMATRIX reads
// them, and those of other nodes with HROWS.
import { denialText, scriptDenialText } from "../../acl/denial_text.ts";
import { type Denial, DENIED_KEY } from "../../acl/user_permissions.ts";
import { joinPieces } from "../../bytes/piecewise_bytes.ts";
import { dataViewOf, pooledBytes, pooledWords } from "../../bytes/pooled_arrays.ts";
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { slotOf } from "../../bytes/slots.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { FieldSelection, Names } from "../../store/store.ts";
import { AMBIGUOUS } from "../../table_format/live_key.ts";
import { ROW_BYTES_MAX } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import { FOUND, MISSING, UNREADABLE } from "../context/matrix_reply.ts";
import { readFloatCell } from "../rows/field_numbers.ts";
import { NEEDS_LOCK, type RowPart } from "../rows/row_output.ts";
import { RowReader, type RowSink } from "../rows/row_reader.ts";
import { GATHERED_ROWS as rows } from "./gathered_rows.ts";
import { type KeyWords, STEP_BYTES } from "./key_words.ts";
import { NUMBER, setFloat, setNull, setStored, setValue } from "./live_cells.ts";
import type { LiveCell, LiveSelection } from "./selection.ts";
import { argumentsOf, askOwners } from "./owner_requests.ts";
import type { TableCall } from "./table_call.ts";

const DOLLAR = 36;
const COLON = 58;

function ignoreRow(): void {}

/** The live cells of one step's rows. */
export class LiveRows implements RowSink {
  readonly #call: TableCall;
  readonly #live: LiveSelection;
  readonly #text: Uint8Array;
  /** The hashes' keys. That of an ambiguous ID is empty, and is marked. */
  readonly #keys: Names;
  readonly #isAmbiguous: Uint8Array;
  /** The size of the heap, and of its selected values, before the current row. */
  #heapBytes: number = 0;
  #valueBytes: number = 0;

  /** Throws if the user may not read one of the hashes. */
  constructor(call: TableCall, live: LiveSelection, { words, starts, count }: KeyWords) {
    const text = pooledBytes(live.key.bytesMax(count, starts[count]) + WORD_PADDING_BYTES);
    const offsets = pooledWords(count + 1);
    this.#isAmbiguous = pooledBytes(count);
    for (let row = 0; row < count; row++) {
      const end = live.key.write(words, starts[row], text, offsets[row]);
      if (end === AMBIGUOUS) this.#isAmbiguous[row] = 1;
      offsets[row + 1] = end === AMBIGUOUS ? offsets[row] : end;
    }
    this.#call = call;
    this.#live = live;
    this.#text = text;
    this.#keys = { view: dataViewOf(text), starts: offsets, ends: offsets.subarray(1) };
    if (call.session.permissions !== null) this.#checkPermissions();
  }

  get variableBytes(): number {
    return rows.heapBytes;
  }

  /** Reads this node's hashes for the first `countMax` rows, or fewer if they are long. Returns how many. */
  read(database: number, countMax: number): number {
    const { store, runners, nowMs, isInTransaction } = this.#call;
    const keys = this.#keys;
    const hashes = pooledWords(countMax);
    for (let row = 0; row < countMax; row++) {
      hashes[row] = store.hash(keys.view, keys.starts[row], keys.ends[row], database);
    }
    const { fields, cells } = this.#live;
    const call = { keys, fields, hashes, keyCount: countMax, fieldCount: cells.length };
    const reader = new RowReader(this.#call, call, this, ignoreRow);
    const readAtMs = isInTransaction ? nowMs : Math.max(nowMs, runners.clock.nowMs());
    const heapBytesMax = rows.heapBytes + STEP_BYTES;
    reader.start(database);
    while (!reader.step(readAtMs) && rows.heapBytes < heapBytesMax);
    return reader.rowCount;
  }

  /** Asks the hashes' owners. The indexes of a part are rows. */
  async fetch(): Promise<RowPart[]> {
    const { starts, ends } = this.#keys;
    const { names } = this.#live;
    const wanted = [...ends.keys()].filter((row) => this.#isAmbiguous[row] === 0);
    const slots = wanted.map((row) => slotOf(this.#text, starts[row], ends[row]));
    const parts = await askOwners(this.#call, slots, (indexes) => [
      ...argumentsOf("HROWS", `${indexes.length}`),
      ...indexes.map((index) => this.#keyAt(wanted[index])),
      ...argumentsOf("FIELDS", `${names.length}`),
      ...names,
    ]);
    return parts.map(({ reply, indexes }) => ({ reply, indexes: indexes.map((i) => wanted[i]) }));
  }

  /** Like `read()`, with the result of `fetch()`. */
  join(parts: readonly RowPart[], countMax: number): number {
    const sources = new Array<{ cursor: ReplyCursor; u8: Uint8Array; view: DataView }>(countMax);
    for (const { reply, indexes } of parts) {
      const source = { cursor: new ReplyCursor(reply), u8: reply, view: dataViewOf(reply) };
      source.cursor.skipLine();
      for (const row of indexes) sources[row] = source;
    }
    const heapBytesMax = rows.heapBytes + STEP_BYTES;
    let row = 0;
    for (; row < countMax && rows.heapBytes < heapBytesMax; row++) {
      const source = sources[row];
      this.beginRow();
      if (source === undefined || source.u8[source.cursor.at] === COLON) {
        for (const _ of source === undefined ? [] : this.#live.cells) source.cursor.skipLine();
        this.addEmptyRow(row, UNREADABLE);
        continue;
      }
      rows.statuses[row] = rows.found[row];
      for (const cell of this.#live.cells) {
        const { cursor } = source;
        if (cursor.type() !== DOLLAR) {
          cursor.skipLine();
          setStored(rows, row, cell);
          continue;
        }
        const bytes = cursor.number();
        const start = cursor.skip(bytes);
        if (!this.#fits(bytes) || !setValue(rows, row, cell, source, start, start + bytes)) {
          setUnreadable(row, cell);
        }
      }
    }
    return row;
  }

  beginRow(): void {
    this.#heapBytes = rows.heapBytes;
    this.#valueBytes = rows.valueBytes;
  }

  undoRow(): void {
    rows.heapBytes = this.#heapBytes;
    rows.valueBytes = this.#valueBytes;
  }

  addRow(row: number, fields: FieldSelection, isLocked: boolean): number {
    if (this.#isAmbiguous[row] === 1) return this.addEmptyRow(row, UNREADABLE);
    const { cells } = this.#live;
    rows.statuses[row] = rows.found[row];
    for (let i = 0; i < cells.length; i++) {
      const cell = cells[i];
      const isFloat = cell.kind === "float32" || cell.kind === "float64";
      let isRead = true;
      if (isFloat && readFloatCell(fields, i, cell.kind === "float32", NUMBER)) {
        isRead = setFloat(rows, row, cell);
      } else if (!fields.seek(i)) setStored(rows, row, cell);
      else if (!this.#fits(fields.valueBytes)) isRead = false;
      else if (!fields.isOutside) {
        const { bank, valueStart, valueBytes } = fields;
        isRead = setValue(rows, row, cell, bank, valueStart, valueStart + valueBytes);
      } else {
        const value = isLocked ? fields.hash.outsideValue() : fields.hash.longValue();
        if (value === null) return NEEDS_LOCK;
        const u8 = joinPieces(value, 0, fields.valueBytes);
        isRead = setValue(rows, row, cell, { u8, view: dataViewOf(u8) }, 0, u8.length);
      }
      if (!isRead) setUnreadable(row, cell);
    }
    return FOUND;
  }

  addEmptyRow(row: number, status: number): number {
    const isMissing = status === MISSING && this.#isAmbiguous[row] === 0;
    rows.statuses[row] = rows.found[row];
    for (const cell of this.#live.cells) {
      if (isMissing) setStored(rows, row, cell);
      else setUnreadable(row, cell);
    }
    return status;
  }

  /** Whether the current row may have a further value of this length. */
  #fits(bytes: number): boolean {
    return rows.heapBytes - this.#heapBytes + bytes <= ROW_BYTES_MAX;
  }

  #keyAt(row: number): Uint8Array {
    return this.#text.subarray(this.#keys.starts[row], this.#keys.ends[row]);
  }

  #checkPermissions(): void {
    const { session, services, isInScript, isInTransaction } = this.#call;
    for (let row = 0; row < this.#isAmbiguous.length; row++) {
      const key = this.#keyAt(row);
      if (this.#isAmbiguous[row] === 1 || session.permissions!.mayRead(key)) continue;
      const denial: Denial = { reason: DENIED_KEY, command: "table.get", object: key.slice() };
      const context = isInScript ? "lua" : isInTransaction ? "multi" : "toplevel";
      services.denials.note(session, "key", context, denial.object);
      throw TableError.of((isInScript ? scriptDenialText : denialText)(denial, session.user));
    }
  }
}

function setUnreadable(row: number, cell: LiveCell): void {
  setNull(rows, row, cell);
  rows.statuses[row] = UNREADABLE;
}
