// TABLE._FILES CONVERT, with which the migration replaces a manifest of strings. Unlike SET, it works at
// `maxmemory`, which the strings may have filled.
import { isPrefix } from "../../bytes/piecewise_bytes.ts";
import { parseManifest, STAMP_BYTES } from "../../table_format/manifest.ts";
import { manifestKey } from "../../table_format/table_keys.ts";
import type { CommandContext } from "../context/context.ts";
import { type Change, removeErasedIds, writeManifest } from "./table_changes.ts";
import { nameAt, TableStore } from "./table_store.ts";

/** TABLE._FILES CONVERT name stamp manifest. It replies with 0 if the table has another stamp by now. */
export const CONVERT_TO_FILES: Change = {
  run(c: CommandContext): void {
    const name = nameAt(c, 2);
    const stamp = TableStore.of(c).copyOf(manifestKey(name), STAMP_BYTES);
    if (stamp === null || !isPrefix(c.argBytes(3), stamp)) return c.reply.integer(0);
    if (!writeManifest(c, name, parseManifest(c.argBytes(4), name))) return;
    // They are those of an earlier table with this name, which a client has overwritten.
    removeErasedIds(c, name);
    c.reply.integer(1);
  },
};
