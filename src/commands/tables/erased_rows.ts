// The rows that are erased, but still in their versions' files.
import type { ErasedKeys } from "../../tables/erased_keys.ts";
import type { Version } from "../../tables/manifest.ts";
import { erasedKey } from "../../tables/table_keys.ts";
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

export function erasedCountOf({ erasedCount = 0 }: Version): number {
  return erasedCount;
}

export function isRewritePending(version: Version): boolean {
  return erasedCountOf(version) > 0;
}

/** Brings `erased` up to date with the table's erasure log. Throws if that lacks rows of the version. */
export function followLog(
  tables: TableStore,
  name: string,
  version: Version,
  erased: ErasedKeys,
): ErasedKeys {
  return tables.withString(erasedKey(name), (log) => erased.follow(log, version));
}

export function erasureLogBytes(tables: TableStore, name: string): number {
  return tables.withString(erasedKey(name), (log) => log?.lengthBytes ?? 0);
}
