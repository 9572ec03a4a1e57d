// The differences from the served version that suggest a fault in the job that wrote a file.
import { replyColumns, templateText } from "../../tables/live_columns.ts";
import { keyKindOf } from "../../tables/row_layout.ts";
import { hasSameType, type Schema, type TableColumn } from "../../tables/schema.ts";
import { typeText } from "../../tables/value_type.ts";
import { holdsAll } from "./table_types.ts";

const LOST_SHARE_MAX = 0.1;

export interface VersionFacts {
  readonly schema: Schema;
  readonly rowCount: number;
}

/** Returns a clause for each doubt. */
export function doubtsAbout(next: VersionFacts, served: VersionFacts): string[] {
  const doubts: string[] = [];
  if (served.rowCount - next.rowCount > LOST_SHARE_MAX * served.rowCount) {
    doubts.push(`it has ${next.rowCount} rows instead of ${served.rowCount}`);
  }
  doubts.push(...liveDoubts(next.schema, served.schema));
  if (next.rowCount === 0) return doubts;
  const [key, oldKey] = [next, served].map(({ schema }) =>
    schema.keys.map(({ name, type }) => `${JSON.stringify(name)} (${keyKindOf(type)})`).join(", ")
  );
  if (key !== oldKey) doubts.push(`its key is ${key} instead of ${oldKey}`);
  const [order, oldOrder] = [next, served].map(({ schema }) => replyColumns(schema));
  const moved = oldOrder.find(({ name }, i) => order[i]?.name !== name);
  const names = new Set(order.map(({ name }) => name));
  if (moved !== undefined && oldOrder.every(({ name }) => names.has(name))) {
    const remedy = served.schema.columns.includes(moved) ? ", which --columns can undo" : "";
    doubts.push(`it moves the column ${JSON.stringify(moved.name)}${remedy}`);
  }
  const columns = new Map(next.schema.columns.map((column) => [column.name, column]));
  for (const old of served.schema.columns) {
    const column = columns.get(old.name);
    const name = JSON.stringify(old.name);
    if (column === undefined) doubts.push(`it lacks the column ${name}`);
    else if (old.nullCount >= served.rowCount) continue;
    else if (column.nullCount === next.rowCount) {
      doubts.push(`its column ${name} has only nulls`);
    } else if (column.isBlank && !old.isBlank) {
      doubts.push(`its column ${name} has no values but NaN and nulls`);
    } else if (
      !holdsAll(column.type, old.type) || (old.length ?? column.length) !== column.length
    ) {
      doubts.push(`its column ${name} is ${textOf(column)} instead of ${textOf(old)}`);
    }
  }
  return doubts;
}

function liveDoubts(next: Schema, served: Schema): string[] {
  const columns = new Map(next.live?.columns.map((column) => [column.name, column]));
  const [template, oldTemplate] = [next, served].map(templateText);
  const doubts = template === null || oldTemplate === null || template === oldTemplate
    ? []
    : [`its --live is ${template} instead of ${oldTemplate}`];
  for (const old of served.live?.columns ?? []) {
    const column = columns.get(old.name);
    const name = JSON.stringify(old.name);
    if (column === undefined) doubts.push(`its --live-columns lack ${name}`);
    else if (!hasSameType(column, old)) {
      doubts.push(`its live column ${name} is ${textOf(column)} instead of ${textOf(old)}`);
    }
  }
  return doubts;
}

export function textOf({ type, length }: TableColumn): string {
  return typeText(type, length);
}
