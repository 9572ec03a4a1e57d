// The parsed arguments of HSETROWS. They refer to the running command's own.
import { latin1 } from "../../bytes/latin1.ts";
import { RowValues } from "../../keyspace/row_values.ts";
import { invalidExpire, NOT_AN_INTEGER, SYNTAX } from "../../protocol/error_replies.ts";
import type { CommandContext } from "../context/context.ts";
import { EX, OUT_OF_RANGE, readExpiryTime } from "../moments.ts";
import { Column } from "./column.ts";
import { BAD_FIELD_COUNT, BAD_KEY_COUNT, FIRST_KEY, NO_FIELDS } from "./row_call.ts";

/** A field's name, type and column. */
export const COLUMN_ARGUMENTS = 3;

export class ColumnCall {
  /** All columns, in the order of the arguments. */
  readonly columns: Column[] = [];
  replaces = false;
  /** 0 without EX. */
  ttlMs = 0;
  /** The row that `loadRow()` has loaded. */
  values!: RowValues;
  /** For each distinct name, its last column and where that starts, as HSET keeps the last value. */
  #written: Column[] = [];
  #starts: number[] = [];

  private constructor(readonly keyCount: number) {}

  /** Returns the loaded command's call, or the error in its arguments. */
  static parse(c: CommandContext): ColumnCall | string {
    const keyCount = c.argInteger(1);
    if (!(keyCount > 0 && FIRST_KEY + keyCount < c.argCount)) return BAD_KEY_COUNT;
    const call = new ColumnCall(keyCount);
    const fieldsAt = call.#readOptions(c);
    if (typeof fieldsAt === "string") return fieldsAt;
    const first = fieldsAt + 2;
    if (first >= c.argCount) return BAD_FIELD_COUNT;
    if (c.argInteger(first - 1) * COLUMN_ARGUMENTS !== c.argCount - first) return BAD_FIELD_COUNT;
    for (let index = first; index < c.argCount; index += COLUMN_ARGUMENTS) {
      const column = Column.parse(c, index, keyCount);
      if (typeof column === "string") return column;
      call.columns.push(column);
    }
    call.#listNames(c);
    return call;
  }

  /** Returns the position of FIELDS, or an error. */
  #readOptions(c: CommandContext): number | string {
    for (let at = FIRST_KEY + this.keyCount; at < c.argCount; at++) {
      if (c.argIs(at, "FIELDS")) return at;
      if (c.argIs(at, "REPLACE")) this.replaces = true;
      else if (!c.argIs(at, "EX")) return NO_FIELDS;
      else {
        at++;
        if (at === c.argCount || this.ttlMs !== 0) return SYNTAX;
        const expiresAtMs = readExpiryTime(c, at, EX);
        if (Number.isNaN(expiresAtMs)) return NOT_AN_INTEGER;
        if (expiresAtMs === OUT_OF_RANGE || expiresAtMs <= c.nowMs) {
          return invalidExpire("hsetrows");
        }
        this.ttlMs = expiresAtMs - c.nowMs;
      }
    }
    return NO_FIELDS;
  }

  #listNames(c: CommandContext): void {
    const byName = new Map(
      this.columns.map((column) => [latin1(c.argBytes(column.index)), column]),
    );
    const written = [...byName.values()];
    const starts = Int32Array.from(written, ({ index }) => c.argStart(index));
    const ends = Int32Array.from(written, ({ index }) => c.argEnd(index));
    const { view } = c.batch;
    this.values = new RowValues({ view, starts, ends }, view);
    this.#written = written;
    this.#starts = written.map(({ index }) => c.argStart(index + 2));
  }

  loadRow(row: number): RowValues {
    const { values } = this;
    const written = this.#written;
    const starts = this.#starts;
    for (let i = 0; i < written.length; i++) written[i].load(starts[i], row, values, i);
    return values;
  }

  /** Returns the size of the columns' values in the rows `[from, to)`. */
  columnBytes(from: number, to: number): number {
    return this.columns.reduce((sum, each) => sum + each.offsetOf(to) - each.offsetOf(from), 0);
  }

  /** Returns about the most that the rows `[from, to)` take in the WAL, without their keys. */
  logBytes(from: number, to: number): number {
    return (to - from) * this.values.fixedLogBytes + this.columnBytes(from, to);
  }

  /** Returns the end of a group that starts at row `from`, and has one row or is within both limits. */
  endOfGroup(from: number, keysMax: number, logBytesMax: number): number {
    let count = Math.min(keysMax, this.keyCount - from);
    while (count > 1 && this.logBytes(from, from + count) > logBytesMax) count = count + 1 >> 1;
    return from + count;
  }
}
