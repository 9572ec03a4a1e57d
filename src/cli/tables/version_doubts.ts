// The differences from the served version that suggest a fault in the job that wrote a file.
import { replyColumns, templateText } from "../../table_format/live_columns.ts";
import { isTimeKey, keyKindOf } from "../../table_format/row_layout.ts";
import {
  hasSameType,
  type Schema,
  type TableColumn,
  typeTextOf,
} from "../../table_format/schema.ts";
import { typeText, type ValueType } from "../../table_format/value_type.ts";
import type { Check } from "../rows/allowed_checks.ts";
import { shown } from "../rows/key_errors.ts";
import { missingPartsOf } from "../sources/listed_parts.ts";
import { holdsAll } from "../parquet/common_type.ts";
import type { NewVersion } from "./new_version.ts";
import type { ServedVersion } from "./served_version.ts";

const LOST_ROWS_SHARE_MAX = 0.1;
const LOST_KEYS_SHARE_MAX = 0.5;
const NULL_SHARE_RISE_MAX = 0.5;
/** The shares of keys and nulls may swing freely in a table with fewer served rows. */
const SHARE_ROWS_MIN = 1000;

export interface Doubt {
  readonly check: Check;
  /** A clause without values of rows, because the server logs it. */
  readonly text: string;
  /** A continuation of the clause that quotes a row. */
  readonly example?: string;
}

export function doubtsAbout(next: NewVersion, served: ServedVersion | null): Doubt[] {
  const doubts = next.sources.flatMap(({ tree, folder }): Doubt[] => {
    const missing = missingPartsOf(tree, folder.lists);
    return missing === null ? [] : [{ check: "parts", text: missing }];
  });
  if (served === null) return doubts;
  // A single file has no marker, and an update keeps that of the served version.
  const isFolder = next.sources.some(({ folder }) => folder.hasSuccess !== null);
  if (served.schema.hasSuccess && !next.schema.hasSuccess && isFolder) {
    doubts.push({ check: "success", text: "it lacks _SUCCESS, which the served folder had" });
  }
  if (served.rowCount - next.rowCount > LOST_ROWS_SHARE_MAX * served.rowCount) {
    const text = `it has ${next.rowCount} rows instead of ${served.rowCount}`;
    doubts.push({ check: "rows", text });
  }
  doubts.push(...liveDoubts(next.schema, served.schema));
  if (next.rowCount === 0) return doubts;
  return [
    ...doubts,
    ...keyDoubts(next.schema, served),
    ...orderDoubts(next.schema, served.schema),
    ...columnDoubts(next, served),
  ];
}

function* keyDoubts(next: Schema, { schema, rowCount, sample }: ServedVersion): Generator<Doubt> {
  const [key, oldKey] = [next, schema].map(({ keys }) =>
    keys.map(({ name, type }) => `${JSON.stringify(name)} (${keyFormOf(type)})`).join(", ")
  );
  if (key !== oldKey) {
    return yield { check: "key-columns", text: `its key is ${key} instead of ${oldKey}` };
  }
  if (rowCount < SHARE_ROWS_MIN || sample.lostShare <= LOST_KEYS_SHARE_MAX) return;
  // A key with a date or a timestamp may be new every night.
  if (schema.keys.some(({ type }) => isTimeKey(type)) || sample.hasTimeAsText) return;
  yield {
    check: "keys",
    text: `it lacks about ${percent(sample.lostShare)} of the served keys`,
    example: `, such as ${shown(sample.lostKeyText())}`,
  };
}

function* orderDoubts(next: Schema, served: Schema): Generator<Doubt> {
  const [order, oldOrder] = [next, served].map(replyColumns);
  const names = new Set(order.map(({ name }) => name));
  const moved = oldOrder.filter(({ name }) => names.has(name))
    .find(({ name }, i) => order[i].name !== name);
  if (moved === undefined) return;
  const remedy = served.columns.includes(moved) ? ", which --columns can undo" : "";
  yield { check: "order", text: `it moves the column ${JSON.stringify(moved.name)}${remedy}` };
}

function* columnDoubts(next: NewVersion, served: ServedVersion): Generator<Doubt> {
  const columns = new Map(next.schema.columns.map((column) => [column.name, column]));
  for (const old of served.schema.columns) {
    const column = columns.get(old.name);
    const name = JSON.stringify(old.name);
    if (column === undefined) {
      yield { check: "columns", text: `it lacks the column ${name}` };
      continue;
    }
    if (old.nullCount >= served.rowCount) continue;
    if (column.nullCount === next.rowCount) {
      yield { check: "nulls", text: `its column ${name} has only nulls` };
      continue;
    }
    const share = gapCountOf(column) / next.rowCount;
    const oldShare = gapCountOf(old) / served.rowCount;
    if (column.isBlank && !old.isBlank) {
      yield { check: "nulls", text: `its column ${name} has no values but NaN and nulls` };
    } else if (served.rowCount >= SHARE_ROWS_MIN && share > oldShare + NULL_SHARE_RISE_MAX) {
      const gaps = `${percent(share)} nulls${column.emptyCount ? " and empty lists" : ""}`;
      const text = `its column ${name} has ${gaps} instead of ${percent(oldShare)}`;
      yield { check: "nulls", text };
    }
    if (!holdsAll(column.type, old.type) || (old.length ?? column.length) !== column.length) {
      const text = `its column ${name} is ${typeTextOf(column)} instead of ${typeTextOf(old)}`;
      const reason = next.unevenColumns.get(old.name);
      yield { check: "types", text, ...reason && { example: ` (${reason})` } };
    }
  }
}

/** A matrix takes an empty list beside embeddings for a null. */
function gapCountOf({ nullCount, emptyCount = 0 }: TableColumn): number {
  return nullCount + emptyCount;
}

/** Keys of one form take the same IDs. */
function keyFormOf(type: ValueType): string {
  return isTimeKey(type) || type.name === "bytes" ? typeText(type) : keyKindOf(type);
}

function* liveDoubts(next: Schema, served: Schema): Generator<Doubt> {
  const columns = new Map(next.live?.columns.map((column) => [column.name, column]));
  const [template, oldTemplate] = [next, served].map(templateText);
  if (template !== null && oldTemplate !== null && template !== oldTemplate) {
    yield { check: "live", text: `its --live is ${template} instead of ${oldTemplate}` };
  }
  for (const old of served.live?.columns ?? []) {
    const column = columns.get(old.name);
    const name = JSON.stringify(old.name);
    if (column === undefined) yield { check: "live", text: `its --live-columns lack ${name}` };
    else if (!hasSameType(column, old)) {
      const text = `its live column ${name} is ${typeTextOf(column)} instead of ${typeTextOf(old)}`;
      yield { check: "live", text };
    }
  }
}

function percent(share: number): string {
  return `${Math.round(100 * share)} %`;
}
