// The lines that the summaries of a load, an import and a status share.
import { counted } from "../../config/counted.ts";

/** Wider names do not push the other columns' types aside. */
const NAME_COLUMNS_MAX = 40;

/** Aligns each column's description after its name, which may hold control characters. */
export function columnLines(columns: readonly (readonly [name: string, text: string])[]): string[] {
  const names = columns.map(([name]) => JSON.stringify(name).slice(1, -1));
  const width = Math.min(NAME_COLUMNS_MAX, Math.max(...names.map((name) => name.length)));
  return columns.map(([, text], i) => `${names[i].padEnd(width)}  ${text}`);
}

export function latestLines(leftOutCount: number, tieCount: number): string[] {
  const ties = `${counted(tieCount, "key")} had several latest rows, of which the last counts`;
  return [`--latest left out ${counted(leftOutCount, "row")}`, ...tieCount > 0 ? [ties] : []];
}
