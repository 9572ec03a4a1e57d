// TABLE._FILES, with which the server's own rewrites change a table under its lock.
import { trimmedLog } from "../../table_format/erasure_log.ts";
import type { Version } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { erasedKey } from "../../table_format/table_keys.ts";
import { TYPE_STRING } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { restoreString } from "../strings/string_kind.ts";
import { erasedCountOf, isRewritePending } from "./erased_rows.ts";
import {
  type Change,
  logBytesOf,
  removeErasedIds,
  withKey,
  writeManifest,
} from "./table_changes.ts";
import { nameAt, TableStore } from "./table_store.ts";

const NAME_AT = 2;

/** TABLE._FILES REPLACE name id new-id bytes removed-rows. No read changes, so no cache is invalidated. */
export const REPLACE_FILE: Change = {
  run(c: CommandContext): void {
    const name = nameAt(c, NAME_AT);
    const manifest = TableStore.of(c).requireManifest(name);
    const old = manifest.versions.find(({ id }) => id === c.argText(3));
    if (old === undefined) throw new TableError("the version was dropped");
    const removedCount = c.argInteger(6);
    const version: Version = {
      ...old,
      id: c.argText(4),
      bytes: c.argInteger(5),
      rowCount: old.rowCount - removedCount,
      erasedCount: Math.max(0, erasedCountOf(old) - removedCount),
    };
    const versions = manifest.versions.map((it) => it === old ? version : it);
    if (writeManifest(c, name, { ...manifest, versions })) c.reply.ok();
  },
};

/** TABLE._FILES TRIM name. It removes the IDs that no version needs from the erasure log. */
export const TRIM_ERASURE_LOG: Change = {
  run(c: CommandContext): void {
    const name = nameAt(c, NAME_AT);
    const tables = TableStore.of(c);
    const pending = tables.manifestOf(name)?.versions.filter(isRewritePending) ?? [];
    if (!c.hasLogSpace(logBytesOf(null))) return;
    if (pending.length === 0) {
      removeErasedIds(c, name);
      return c.reply.ok();
    }
    const key = erasedKey(name);
    const rest = tables.withString(key, (log) => log && trimmedLog(log, pending));
    if (rest === null || withKey(c, key, () => restoreString(c, rest, 0, TYPE_STRING))) {
      c.reply.ok();
    }
  },
};
