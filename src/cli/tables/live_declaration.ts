// Checks a load's live columns against its file.
import { KEY_BYTES_BOUND } from "../../limits.ts";
import { AMBIGUOUS, LiveKey } from "../../table_format/live_key.ts";
import type { RowLayout } from "../../table_format/row_layout.ts";
import {
  COLUMNS_MAX,
  hasSameType,
  LITERAL_LENGTH_MAX,
  type LiveColumns,
  type Schema,
  STATUS_COLUMN,
  typeTextOf,
} from "../../table_format/schema.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import { shown } from "../rows/key_errors.ts";
import type { KeyEncoder } from "./key_encoder.ts";
import type { LiveOptions } from "./live_options.ts";
import type { TypedColumns } from "./typed_columns.ts";

/** Throws if the flags do not fit the table's key. */
export function withLiveColumns(typed: TypedColumns, options: LiveOptions): TypedColumns {
  const { live: template, liveColumns: columns } = options;
  if (template === undefined || columns === undefined) return typed;
  const keyNames = typed.keys.map(({ name }) => name);
  const parts = template.columns.map((name) => keyNames.indexOf(name));
  if (parts.length !== keyNames.length || !keyNames.every((_, i) => parts.includes(i))) {
    const wanted = keyNames.map((name) => `{${name}}`).join(", ");
    throw new Error(`--live must have each of the key's columns once, and no other: ${wanted}`);
  }
  const { literals } = template;
  if (literals.join("").length > LITERAL_LENGTH_MAX || columns.length > COLUMNS_MAX) {
    throw new Error(
      `--live takes at most ${LITERAL_LENGTH_MAX} characters in addition to its columns, ` +
        `and --live-columns at most ${COLUMNS_MAX} columns`,
    );
  }
  const taken = new Set([...keyNames, STATUS_COLUMN]);
  for (const { name } of columns) {
    if (taken.has(name)) {
      throw new Error(
        `the live column ${
          JSON.stringify(name)
        } is repeated, in the key, or named ${STATUS_COLUMN}`,
      );
    }
    taken.add(name);
  }
  return { ...typed, live: { literals, parts, columns } };
}

/** Throws if a live column and the file's column of that name differ. A list's length is known only late. */
export function checkLiveTypes({ columns, live }: Schema): void {
  const stored = new Map(columns.map((column) => [column.name, column]));
  for (const column of live?.columns ?? []) {
    const other = stored.get(column.name) ?? column;
    if (hasSameType(column, other)) continue;
    throw new Error(
      `the live column ${JSON.stringify(column.name)} is ${
        typeTextOf(column)
      }, but the file has it ` +
        `as ${typeTextOf(other)}: convert it, or leave it out with --columns`,
    );
  }
}

/** Refuses the IDs that have no hash of their own. */
export class LiveKeyCheck {
  readonly #key: LiveKey;
  #text: WordBuffer = WordBuffer.of(0);

  constructor(live: LiveColumns, readonly layout: RowLayout) {
    this.#key = new LiveKey(live, layout.keyTypes);
  }

  check({ words, starts }: KeyEncoder, count: number): void {
    this.#text = this.#text.withCapacity(this.#key.bytesMax(1, starts[count]));
    for (let row = 0; row < count; row++) {
      if (this.#key.write(words, starts[row], this.#text.u8, 0) !== AMBIGUOUS) continue;
      throw new Error(
        `--live gives the ID ${
          shown(this.layout.keyText(words, starts[row]))
        } a key that another ID ` +
          `could have too, or one longer than ${KEY_BYTES_BOUND} bytes: separate the columns with ` +
          "a character that their values lack",
      );
    }
  }
}
