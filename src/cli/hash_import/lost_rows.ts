// Finds out whether the server has lost rows of a load. Its replies do not show that.
import { latin1 } from "../../bytes/latin1.ts";
import { counted } from "../../config/counted.ts";
import type { Endpoint } from "../client/connection.ts";
import { watchServers } from "../transfer/server_checks.ts";
import { RowBatch } from "../rows/row_batch.ts";
import type { TableTarget } from "../rows/table_target.ts";
import type { ValueSet } from "../rows/value_set.ts";

/** Throws if one of `keys` is missing that is not among the rows without fields. */
export type RowCheck = (keys: ValueSet, emptyRows: ValueSet) => Promise<void>;

/** Call it before the load. The check looks for the rows only if a node may have evicted keys. */
export async function watchRows(target: TableTarget): Promise<RowCheck> {
  const { map } = target;
  const askInfo = (node: Endpoint): Promise<string> =>
    target.withLink(node, async (link) => latin1(await link.ask(["INFO"]) as Uint8Array));
  const findEvictions = await watchServers(target.nodes, false, askInfo);
  return async (keys, emptyRows) => {
    // A cluster loses no row in a restart or a failover, but its count of evictions.
    const evictions = await findEvictions().catch((error) => {
      if (map === null) throw error;
    });
    if (evictions?.length !== 0 || target.map !== map) await findRows(target, keys, emptyRows);
  };
}

async function findRows(target: TableTarget, keys: ValueSet, emptyRows: ValueSet): Promise<void> {
  const batches = keys.blocks.values()
    .map((block) => new RowBatch(block).filter((row) => !emptyRows.has(block, row)));
  let missingCount = 0;
  let example = "";
  await target.run(batches, async (batch, link) => {
    for (const [row, fieldCount] of (await link.countFields(batch)).entries()) {
      if (fieldCount > 0) continue;
      missingCount++;
      example ||= JSON.stringify(batch.keys.textOf(row));
    }
  });
  if (missingCount === 0) return;
  throw new Error(
    `the server has evicted or lost ${counted(missingCount, "loaded row")}, such as ${example}: ` +
      "raise its maxmemory",
  );
}
