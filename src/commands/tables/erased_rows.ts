// The rows that are erased, but still in their versions' files.
import type { Version } from "../../tables/manifest.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { KeyWords } from "./key_words.ts";
import type { TableStore } from "./table_store.ts";

/** Call it for the first `count` gathered rows of a step, before the live cells and `finish()`. */
export function hideErasedRows(
  _tables: TableStore,
  _name: string,
  _version: Version,
  _keys: KeyWords,
  _count: number,
  _rows: GatheredRows,
): void {}

export function erasedCountOf(_version: Version): number {
  return 0;
}

export function isRewritePending(_version: Version): boolean {
  return false;
}
