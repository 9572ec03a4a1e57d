// The second step of TABLE.ERASE: with the shards locked, it adds the rows that
// were found to the erasure log, and counts them in the manifest.
import { latin1 } from "../../bytes/latin1.ts";
import { fillPieces, joinBytes } from "../../bytes/piecewise_bytes.ts";
import { NOT_ERASED } from "../../table_format/erased_keys.ts";
import { blockBytes, ERASURE_LOG_BYTES_MAX, newLogStamp } from "../../table_format/erasure_log.ts";
import { hasSameVersions, type Version } from "../../table_format/manifest.ts";
import { erasedKey } from "../../table_format/table_keys.ts";
import type { CommandContext } from "../context/context.ts";
import { erasedCountOf, erasedKeysOf, erasureLogBytes, isRewritePending } from "./erased_rows.ts";
import { erasableManifest } from "./erasure_rules.ts";
import type { Findings, FoundRows } from "./erasure_search.ts";
import {
  logBytesOf,
  noteChange,
  removeErasedIds,
  withKey,
  writeManifest,
} from "./table_changes.ts";
import { nameAt, TableStore } from "./table_store.ts";

/** The number of IDs whose rows a group has hidden, or why it has changed nothing. */
export type Outcome = number | "outdated" | "full";

/**
 * Returns null as the methods of `c` return false. If only the manifest's write fails, the next attempt
 * finds its rows in the log, after those that the manifest counts.
 */
export function hideRows(c: CommandContext, findings: Findings): Outcome | null {
  const name = nameAt(c, 1);
  const tables = TableStore.of(c);
  const manifest = erasableManifest(tables, name);
  if (!hasSameVersions(manifest, findings.manifest)) return "outdated";
  const isNewLog = !manifest.versions.some(isRewritePending);
  if (!c.hasLogSpace(logBytesOf(manifest))) return null;
  if (isNewLog) removeErasedIds(c, name);
  const found = new Map(findings.found.map((it) => [it.version.id, it]));
  const indexes = new Set<number>();
  const blocks: Uint8Array[] = [];
  const versions = manifest.versions.map((version) => {
    const rows = found.get(version.id);
    return rows === undefined ? version : withErased(tables, name, version, rows, indexes, blocks);
  });
  if (indexes.size === 0 && manifest.claim === null) return 0;
  if (blocks.length > 0) {
    const added = joinBytes(isNewLog ? [newLogStamp(), ...blocks] : blocks);
    const offset = erasureLogBytes(tables, name);
    if (offset + added.length > ERASURE_LOG_BYTES_MAX) return "full";
    if (!c.hasLogSpace(added.length + logBytesOf(manifest))) return null;
    if (!appendToLog(c, name, offset, added)) return null;
  }
  if (!writeManifest(c, name, { ...manifest, versions, claim: null })) return null;
  noteChange(c, 1);
  return indexes.size;
}

/** Adds the positions of the IDs whose rows were visible to `indexes`, and any new block to `blocks`. */
function withErased(
  tables: TableStore,
  name: string,
  version: Version,
  { open, rows }: FoundRows,
  indexes: Set<number>,
  blocks: Uint8Array[],
): Version {
  if (rows.length === 0) return version;
  const erased = erasedKeysOf(tables, name, version, open);
  const seen = new Set<string>();
  const added = rows.filter(({ index, key }) => {
    const text = latin1(new Uint8Array(key.buffer, key.byteOffset, key.byteLength));
    const rank = erased.indexOf(key, 0, key.length);
    if (seen.has(text) || rank !== NOT_ERASED && rank < erasedCountOf(version)) return false;
    seen.add(text);
    indexes.add(index);
    return rank === NOT_ERASED;
  });
  if (added.length > 0) blocks.push(blockBytes(version, version.rowCount - erased.count, added));
  return { ...version, erasedCount: erased.count + added.length };
}

function appendToLog(c: CommandContext, name: string, offset: number, bytes: Uint8Array): boolean {
  const end = offset + bytes.length;
  return withKey(c, erasedKey(name), () => {
    c.findForWrite(1);
    if (!c.string.openString(1, offset, end)) return false;
    fillPieces(c.value, offset, bytes);
    c.string.changed(1, offset, end);
    c.notify("append", 1);
    return true;
  });
}
