// Finds whether a column's lists, or its vectors of Spark, have one length, which a matrix needs.
import { counted } from "../../config/counted.ts";
import { HAS_NULLS } from "../../table_format/list_value.ts";
import { numberReader } from "../../table_format/number_values.ts";
import type { TableColumn } from "../../table_format/schema.ts";
import { isSparkVector, NO_VECTOR, SparkVector } from "../../table_format/spark_vector.ts";
import { isNested } from "../../table_format/value_type.ts";

/** The first row with a length. */
interface Example {
  readonly key: string;
  readonly length: number;
}

const vector = new SparkVector();

export class ListLengths {
  /** Up to two. An empty list does not count, because a matrix takes it for a null. */
  readonly #examples: Example[] = [];
  #emptyCount: number = 0;
  #length: number = 0;

  private constructor(readonly column: TableColumn) {}

  /** Returns null for a column of another type. */
  static of(column: TableColumn): ListLengths | null {
    const { type } = column;
    const hasLengths = type.name === "list" && !isNested(type) || isSparkVector(type);
    return hasLengths ? new ListLengths(column) : null;
  }

  /** Looks at the value in `[start, end)`. Returns whether `add()` must follow, with its row's key. */
  isNew(view: DataView, start: number, end: number): boolean {
    const examples = this.#examples;
    if (examples.length > 1) return false;
    const { type } = this.column;
    this.#length = type.name === "list"
      ? view.getUint32(start, true) % HAS_NULLS
      : vector.open(view, start, end, type);
    if (this.#length === 0) this.#emptyCount++;
    return this.#length !== 0 && this.#length !== examples[0]?.length;
  }

  add(key: string): void {
    this.#examples.push({ key, length: this.#length });
  }

  /**
   * Returns the column with its length, if it has one. Its lists stay fixed only if all have it. A served
   * column keeps its length when an update leaves it no values.
   */
  describe(column: TableColumn): TableColumn {
    const length = this.#examples[0]?.length ?? this.column.length ??
      (this.#emptyCount > 0 ? 0 : NO_VECTOR);
    const hasLength = length !== NO_VECTOR && this.#examples.length < 2;
    const { form, ...plain } = column.type;
    const hasGaps = hasLength && length > 0 && this.#emptyCount > 0;
    const type = form === "fixed" && (!hasLength || hasGaps) ? plain : column.type;
    const gaps = hasGaps && { emptyCount: this.#emptyCount };
    return { ...column, type, ...hasLength && { length }, ...gaps };
  }

  /** A clause that names a row, if only their lengths keep the values out of a matrix. */
  get unevenness(): string | null {
    const { element } = this.column.type;
    const invalid = this.#examples.find(({ length }) => length === NO_VECTOR);
    const hasNumbers = element === undefined || numberReader(element, false) !== undefined;
    if (!hasNumbers || invalid === undefined && this.#examples.length < 2) return null;
    const [first, other] = this.#examples;
    const reason = invalid === undefined
      ? `${other.key} has ${counted(other.length, "element")}, but ${first.key} has ${first.length}`
      : `${invalid.key} has no valid vector`;
    return `the key ${reason}`;
  }
}
