// The template of `--key`, such as `user:{user_id}`, which turns columns into keys.
import { latin1 } from "../../bytes/latin1.ts";
import { hasUnit, isDecimal, VARIABLE, widthOf } from "../../table_format/value_type.ts";
import { Cells, VARYING } from "../parquet/cells.ts";
import type { ColumnType } from "../parquet/column.ts";

const TOKEN = /\{\{|\}\}|\{([^{}]*)\}|[^{}]+|./gs;
const INTEGER_PATTERN = "(?:0|-?[1-9]\\d*)";
const DECIMAL_PATTERN = "-?(?:0|[1-9]\\d*)(?:\\.\\d+)?";
const TEXT_PATTERN = ".*";

type TypesOf = (column: string) => readonly ColumnType[];

export class KeyTemplate {
  /** The column of each placeholder. */
  readonly columns: string[] = [];
  readonly #literals = new Cells();

  /** Throws if a brace is unpaired, or if the template names no column. */
  constructor(text: string) {
    let literal = "";
    for (const [token, column] of text.matchAll(TOKEN)) {
      if (token === "{" || token === "}") {
        throw new Error(
          `It has an unpaired ${token}; write ${token}${token} for the brace itself.`,
        );
      }
      if (column === undefined) literal += /^[{}]/.test(token) ? token[0] : token;
      else {
        this.columns.push(column);
        this.#literals.addText(literal);
        literal = "";
      }
    }
    this.#literals.addText(literal);
    if (this.columns.length === 0) {
      throw new Error("It must name a column in braces, as in 'user:{user_id}'.");
    }
  }

  /** The text before the first placeholder. */
  get prefix(): string {
    return this.#literals.textOf(0);
  }

  /** The template without its columns' names, such as `user:{}`. */
  get shape(): string {
    return this.literals.join("{}");
  }

  /** The text before each placeholder, and after the last. */
  get literals(): string[] {
    const literals = this.#literals;
    return Array.from({ length: literals.count }, (_, i) => literals.textOf(i));
  }

  /** Returns the key of each row. `values` starts with the cells of `columns`. */
  render(values: readonly Cells[]): Cells {
    const literals = this.#literals;
    const parts = values.slice(0, this.columns.length);
    const { count } = parts[0];
    const capacity = parts.reduce((sum, part) => sum + part.length, count * literals.length);
    const keys = new Cells(VARYING, capacity);
    for (let row = 0; row < count; row++) {
      let bytesMax = literals.length;
      for (const part of parts) bytesMax += part.endOf(row) - part.startOf(row);
      let at = keys.copyValue(literals, 0, keys.begin(bytesMax));
      for (let i = 0; i < parts.length; i++) {
        at = keys.copyValue(parts[i], row, at);
        at = keys.copyValue(literals, i + 1, at);
      }
      keys.finish(at);
    }
    return keys;
  }

  /** Returns a test for the keys that other values of the columns' types would give. */
  matcher(typesOf: TypesOf): (key: Uint8Array) => boolean {
    const literal = (index: number): string => RegExp.escape(latin1(this.#literals.bytesOf(index)));
    const placeholders = this.columns.map((column, i) =>
      `(?:${typesOf(column).map(patternOf).join("|")})${literal(i + 1)}`
    );
    const pattern = new RegExp(`^${literal(0)}${placeholders.join("")}$`, "s");
    return (key) => pattern.test(latin1(key));
  }

  /** Whether a placeholder matches any text. */
  matchesAnyText(typesOf: TypesOf): boolean {
    return this.columns.flatMap(typesOf).some((type) => patternOf(type) === TEXT_PATTERN);
  }
}

function patternOf(type: ColumnType): string {
  if (widthOf(type) === VARIABLE || type.name === "null") return TEXT_PATTERN;
  return isDecimal(type) || hasUnit(type) ? DECIMAL_PATTERN : INTEGER_PATTERN;
}
