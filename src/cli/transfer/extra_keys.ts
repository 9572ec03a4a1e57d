// The second pass of `mayfly import --verify`: finds the keys that only the target has.
import { latin1, latin1Bytes } from "../../bytes/latin1.ts";
import { slotOf } from "../../bytes/slots.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { RdbFileReader } from "../../rdb/file_reader.ts";
import type { Endpoint } from "../client/connection.ts";
import { ERROR } from "../client/reply_reader.ts";
import { ClusterMap } from "./cluster_map.ts";
import { CommandBatch } from "./command_batch.ts";
import { addCommand } from "./import_commands.ts";
import type { LiveOptions } from "./live_source.ts";
import type { ProgressLine } from "./progress_line.ts";
import { RetryingConnection } from "./retrying_connection.ts";
import { NO_DATABASE, ServerSource } from "./server_source.ts";
import type { SkippedKeys } from "./skipped_keys.ts";
import { findSourceNodes } from "./source_nodes.ts";
import { isTablePart } from "./table_inventory.ts";

/** The memory for the names that are looked up together. Each lookup in a file reads all of it. */
const SERVER_LOOKUP_BYTES = 1 << 20, FILE_LOOKUP_BYTES = 1 << 26;
const NAME_OVERHEAD_BYTES = 48;
const NO_KEY = -2, NO_TTL = -1;

/**
 * Adds the keys to `found`, unless they expire within `toleranceMs`. `source` is a server, or the
 * path of an RDB file.
 */
export async function findExtraKeys(
  source: Endpoint | string,
  target: Endpoint,
  choice: LiveOptions & { readonly toleranceMs: number },
  found: SkippedKeys,
  line: ProgressLine,
): Promise<void> {
  const { nodes, verify } = await findSourceNodes(target), names = new Set<string>();
  const isFile = typeof source === "string";
  // A table's manifest stands for all its keys, which differ by the server.
  const filter = (key: Uint8Array): boolean =>
    choice.skip?.includes("tables") ? !isTableKey(key, 0, key.length) : !isTablePart(key);
  let count = 0, bytes = 0;
  for (const node of nodes) {
    using scan = new ServerSource(node, { ...choice, filter });
    const reader = await scan.reader(), { keys } = reader;
    for (let database = await reader.find(), next; database !== null; database = next) {
      for (let i = 0; i < keys.count; i++, count++) {
        names.add(latin1(keys.keyOf(i)));
        bytes += keys.keyOf(i).length + NAME_OVERHEAD_BYTES;
      }
      line.show(`looking for extra keys: ${count} keys`);
      next = await reader.find();
      if (next === database && bytes < (isFile ? FILE_LOOKUP_BYTES : SERVER_LOOKUP_BYTES)) continue;
      if (isFile) removeKeysOfFile(source, database, names);
      else await removeKeysOfServer(source, database, names);
      await readTtls(node, database, [...names], (name, ttlMs) => {
        if (ttlMs !== NO_TTL && ttlMs <= choice.toleranceMs) return;
        found.add("only in the target", new TextDecoder().decode(latin1Bytes(name)), database!);
      });
      names.clear();
      bytes = 0;
    }
  }
  await verify();
}

function removeKeysOfFile(path: string, database: number, names: Set<string>): void {
  using file = Deno.openSync(path, { read: true });
  const reader = new RdbFileReader((into) => file.readSync(into), false), nowMs = Date.now();
  while (names.size > 0 && reader.next()) {
    const isExpired = reader.expiresAtMs !== 0 && reader.expiresAtMs <= nowMs;
    if (reader.database === database && !isExpired) names.delete(latin1(reader.key));
  }
}

async function removeKeysOfServer(
  seed: Endpoint,
  database: number,
  names: Set<string>,
): Promise<void> {
  const map = await ClusterMap.read(seed);
  const byNode = Map.groupBy(names, (name) => map?.owners[slotOf(latin1Bytes(name))] ?? seed);
  for (const [node, own] of byNode) {
    await readTtls(node, database, own, (name, ttlMs) => ttlMs === NO_KEY || names.delete(name))
      .catch((error: Error) => {
        if (!NO_DATABASE.test(error.message)) throw error;
      });
  }
}

/** Reports each key's reply to PTTL. Throws for an error reply. */
async function readTtls(
  node: Endpoint,
  database: number,
  names: readonly string[],
  onTtl: (name: string, ttlMs: number) => void,
): Promise<void> {
  using link = new RetryingConnection(node);
  const batch = new CommandBatch(), { replies } = link;
  for (const name of names) addCommand(batch, ["PTTL", latin1Bytes(name)]);
  await link.send(batch, database, 1, (entry) => {
    if (replies.kind === ERROR) throw new Error(`${node.name} rejected PTTL: ${replies.text()}`);
    onTtl(names[entry], replies.number);
  });
}
