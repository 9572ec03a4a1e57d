// The rows that are erased, but still in their versions' files.
import { ErasedKeys, NOT_ERASED } from "../../table_format/erased_keys.ts";
import type { Version } from "../../table_format/manifest.ts";
import { erasedKey } from "../../table_format/table_keys.ts";
import { FOUND } from "../context/matrix_reply.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { KeyWords } from "./key_words.ts";
import type { TableStore } from "./table_store.ts";

/** By the object with which this worker keeps a version open. */
const erasedByVersion = new WeakMap<object, ErasedKeys>();

/** Call it for the first `count` gathered rows of a step, before the live cells and `finish()`. */
export function hideErasedRows(
  erased: ErasedKeys,
  { words: { i32 }, starts }: KeyWords,
  count: number,
  rows: GatheredRows,
): void {
  for (let row = 0; row < count; row++) {
    if (rows.found[row] !== FOUND) continue;
    if (erased.indexOf(i32, starts[row], starts[row + 1]) !== NOT_ERASED) rows.setMissing(row);
  }
}

/** Like `followLog()`, for the set that this worker keeps as long as `open`. */
export function erasedKeysOf(
  tables: TableStore,
  name: string,
  version: Version,
  open: object,
): ErasedKeys {
  return followLog(
    tables,
    name,
    version,
    erasedByVersion.getOrInsertComputed(open, () => new ErasedKeys()),
  );
}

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
