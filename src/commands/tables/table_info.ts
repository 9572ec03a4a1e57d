// TABLE.INFO.
import { toWallMs } from "../../clock.ts";
import { NODE_REPLICA } from "../../process/shared_cluster_state.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import { liveNames, replyColumns, templateText } from "../../table_format/live_columns.ts";
import { isLoading, type Manifest, type Version } from "../../table_format/manifest.ts";
import type { Schema, TableColumn } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import { typeText } from "../../table_format/value_type.ts";
import { lastWholeLoad } from "../../table_format/version_states.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { type ReplyMap, writeValue } from "../context/reply_value.ts";
import { runInTimeSlices } from "../context/turns.ts";
import { ArgumentCopy } from "../rows/argument_copy.ts";
import { erasedCountOf, erasedKeysOf, isRewritePending } from "./erased_rows.ts";
import { openedFileVersion } from "./file_version.ts";
import { diskReadsOf, isResident } from "./resident_versions.ts";
import { OUTDATED, type ReadCall, readInAttempts } from "./read_attempts.ts";
import { keptCount, orErrorReply } from "./table_changes.ts";
import { isUnsettled, settleTable } from "./table_settling.ts";
import { nameAt, TableStore } from "./table_store.ts";
import { checkedFooter } from "./version_check.ts";

/** What a version's file shows. Without its schema, no page can be read. */
interface Findings {
  readonly schema: Schema | null;
  readonly badCount: number;
  readonly erasedCount: number;
  readonly isResident: boolean;
}

/** TABLE.INFO name */
export function tableInfo(c: CommandContext): void {
  const { store, services, session, nowMs, isInTransaction } = c;
  const own = { tables: TableStore.of(c), name: nameAt(c, 1), args: new ArgumentCopy(c) };
  const call = { store, services, session, nowMs, isInTransaction, ...own };
  runInTimeSlices(c, orErrorReply(readInAttempts(call, describeTable)));
}

function* describeTable(call: ReadCall, manifest: Manifest): WaitingWork<Finish> {
  const { services, tables, name, isInTransaction } = call;
  const wallMs = toWallMs(tables.nowMs);
  // A file that is on its way would look damaged.
  if (!isInTransaction && isUnsettled(services, name, manifest)) {
    if (services.cluster?.role === NODE_REPLICA && call.session.tracking === null) {
      throw new TableError("this replica lacks a file");
    }
    yield* resultOf(settleTable(call, name));
  }
  const versions: ReplyMap[] = [];
  for (const version of manifest.versions) {
    versions.push(describeVersion(version, yield* inspectFile(call, version), wallMs));
  }
  const kept = tables.requireManifest(name).versions;
  if (!manifest.versions.every(({ id }) => kept.some((it) => it.id === id))) throw OUTDATED;
  const { claim } = manifest;
  const load = isLoading(manifest, wallMs) ? claim : null;
  return (reply) =>
    writeValue(reply, {
      name,
      served: manifest.served || null,
      max_age_seconds: manifest.maxAgeS || null,
      loading: Number(load !== null),
      load_percent: load?.percent ?? null,
      abandoned: Number(load === null && claim !== null),
      versions,
      keep: keptCount(call, manifest),
      load_phase: claim?.phase ?? null,
      load_idle_seconds: claim?.progressAtMs ? secondsBetween(claim.progressAtMs, wallMs) : null,
      disk_reads: diskReadsOf(services, name),
      last_whole_load: lastWholeLoad(manifest)?.number ?? null,
    });
}

function secondsBetween(startMs: number, endMs: number): number {
  return Math.max(0, Math.floor((endMs - startMs) / 1000));
}

function describeVersion(version: Version, findings: Findings, wallMs: number): ReplyMap {
  const { number, state, loadedAtMs, rowCount, bytes, pageCount } = version;
  const { schema, badCount, erasedCount, isResident } = findings;
  const live = liveNames(schema ?? {});
  const describe = ({ name, type, length, nullCount }: TableColumn): ReplyMap => ({
    name,
    type: typeText(type, length),
    nulls: nullCount,
    live: Number(live.has(name)),
  });
  return {
    version: number,
    loaded_at_ms: loadedAtMs,
    age_seconds: secondsBetween(loadedAtMs, wallMs),
    rows: Math.max(0, rowCount - erasedCount),
    bytes,
    pages: pageCount,
    bad_pages: badCount,
    live_key: schema && templateText(schema),
    key: schema?.keys.map(describe) ?? [],
    columns: schema === null ? [] : replyColumns(schema).map(describe),
    state,
    resident: Number(isResident),
    rewrite_pending: Number(isRewritePending(version)),
    is_update: Number(version.origin !== undefined),
  };
}

function* inspectFile(
  { services, tables, name, isInTransaction }: ReadCall,
  version: Version,
): WaitingWork<Findings> {
  const fileName = fileNameOf(name, version.id);
  const known = { erasedCount: erasedCountOf(version), isResident: isResident(services, fileName) };
  try {
    const { schema } = yield* checkedFooter(services.tableFolder, name, version, !isInTransaction);
    const open = openedFileVersion(services, name, version) ?? version;
    const erased = isRewritePending(version) ? erasedKeysOf(tables, name, version, open) : null;
    return {
      ...known,
      schema: erased?.reduce(schema) ?? schema,
      badCount: services.versionMemory.badPagesOf(fileName),
    };
  } catch (error) {
    TableError.from(error);
    return { ...known, schema: null, badCount: version.pageCount };
  }
}
