// Which keys of tables a copy carries. Only SYNC turns a table's files into strings, so a scan finds a
// manifest that would name missing files.
import { latin1 } from "../../bytes/latin1.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { hasFiles, manifestIn } from "../../table_format/manifest.ts";
import { isErasedKey } from "../../table_format/table_keys.ts";
import { CommandBatch } from "./command_batch.ts";
import { textOf, type Words } from "./log_reader.ts";
import type { SkippedKeys } from "./skipped_keys.ts";
import { manifestNameOf, stringIn } from "./table_inventory.ts";

export const NEEDS_SYNC =
  "a scan cannot copy a table's files (give the user +sync +replconf %R~*, " +
  "and do not skip point-in-time, or pass --skip tables)";

/** Returns a key's string, or null if it has another type. */
export type ReadString = () => Uint8Array | null;

/** Returns whether any key may be stored as it is. Reports a table that is left out for its files. */
export function isCopyable(
  key: Uint8Array,
  read: ReadString,
  database: number,
  skipped: SkippedKeys,
): boolean {
  if (!isTableKey(key, 0, key.length)) return true;
  const name = manifestNameOf(key);
  if (name === null) return !isErasedKey(latin1(key));
  const manifest = manifestIn(read(), name);
  if (manifest === null || !hasFiles(manifest)) return true;
  if (manifest.versions.length > 0) skipped.add(NEEDS_SYNC, name, database);
  return false;
}

/** Returns the part of a batch that `isCopyable()` accepts. */
export function copyablePart(
  batch: CommandBatch,
  database: number,
  skipped: SkippedKeys,
): CommandBatch {
  return filterTableKeys(batch, (key, read) => isCopyable(key, read, database, skipped));
}

/** Returns the batch without the keys of tables for which `keeps` returns false. */
export function filterTableKeys(
  batch: CommandBatch,
  keeps: (key: Uint8Array, read: ReadString) => boolean,
): CommandBatch {
  if (!hasTableKeys(batch)) return batch;
  const rest = new CommandBatch();
  for (const [entry, words] of batch.commands().entries()) {
    const key = batch.keyOf(entry);
    if (!isTableKey(key, 0, key.length) || keeps(key, () => stringStoredBy(words))) {
      rest.copyEntry(batch, entry);
    }
  }
  return rest;
}

export function hasTableKeys(batch: CommandBatch): boolean {
  for (let entry = 0; entry < batch.count; entry++) {
    const key = batch.keyOf(entry);
    if (isTableKey(key, 0, key.length)) return true;
  }
  return false;
}

/** Returns the string that a SET or a RESTORE stores, or null. */
export function stringStoredBy([command, _key, value, payload]: Words): Uint8Array | null {
  const name = textOf(command);
  if (name === "SET" && value instanceof Uint8Array) return value;
  return name === "RESTORE" && payload instanceof Uint8Array ? stringIn(payload) : null;
}
