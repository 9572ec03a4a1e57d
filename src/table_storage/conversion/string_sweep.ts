// Deletes the schemas and pages of tables that have been turned into files, or dropped.
import { latin1 } from "../../bytes/latin1.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { record, type Shard } from "../../store/store.ts";
import { hasFiles, manifestIn } from "../../table_format/manifest.ts";
import { parseSchema } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import {
  manifestKey,
  pagePrefix,
  parseTableKey,
  type TableKey,
} from "../../table_format/table_keys.ts";
import { SpreadStrings } from "./spread_strings.ts";
import { askInternally } from "../../server/internal_command.ts";
import type { TableHost } from "../table_host.ts";

const CHAINS_PER_STEP = 64;

/**
 * One scan serves all tables of the internal `database`, however many there are. Returns whether it has
 * deleted anything. Throws if the server takes no writes.
 */
export function* sweepStrings(
  host: TableHost,
  database: number,
  names: ReadonlySet<string>,
): WaitingWork<boolean> {
  const { store, services: { settings, cluster } } = host.engine;
  const found: [string, TableKey][] = [];
  const visit = (shard: Shard, ref: number): void => {
    const start = record.keyStartOf(shard, ref);
    const end = start + record.keyBytesOf(shard, ref);
    if (record.databaseOf(shard, ref) !== database || !isTableKey(shard.u8, start, end)) return;
    const text = latin1(shard.u8.subarray(start, end));
    const parts = parseTableKey(text);
    if (parts?.id === undefined || !names.has(parts.name)) return;
    if (cluster === null || parts.page === undefined) found.push([text, parts]);
  };
  let hasDeleted = false;
  for (const _ of store.scanInSteps(CHAINS_PER_STEP, visit, database)) {
    if (found.length > 0) {
      const number = settings.databaseTable().indexOf(database);
      const keys = found.splice(0);
      if (cluster === null) yield* resultOf(deleteKeys(host, number, keys.map(([key]) => key)));
      else {
        for (const [key, parts] of keys) yield* resultOf(deleteVersion(host, number, key, parts));
      }
      hasDeleted = true;
    }
    yield null;
  }
  return hasDeleted;
}

async function deleteKeys(
  host: TableHost,
  database: number,
  keys: readonly string[],
): Promise<void> {
  const reply = await askInternally(host, database, ["DEL", ...keys]);
  if ("error" in reply) throw TableError.of(reply.error);
}

/** In a cluster, the schema is in the manifest's slot, and goes last, because it leads to the pages. */
async function deleteVersion(
  host: TableHost,
  database: number,
  schemaKey: string,
  { name, id }: TableKey,
): Promise<void> {
  using spread = new SpreadStrings(host, database);
  const manifest = manifestIn(await spread.get(manifestKey(name)), name);
  if (manifest !== null && !hasFiles(manifest)) return;
  const schema = await spread.get(schemaKey);
  await spread.deletePages(pagePrefix(name, id!), pageCountIn(schema));
  await deleteKeys(host, database, [schemaKey]);
}

function pageCountIn(schema: Uint8Array | null): number {
  try {
    return schema === null ? 0 : parseSchema(schema, "the schema").pageCount;
  } catch (error) {
    TableError.from(error);
    return 0;
  }
}
