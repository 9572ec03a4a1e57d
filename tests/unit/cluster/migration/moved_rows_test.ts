// suite: long
// Packed rows that have lost fields move to another shard group, where a search index covers them.
import assert from "node:assert/strict";
import { featureName, rowKey, thinnedRow } from "../../../support/data/feature_rows.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const ROWS: number = 600;

function rowsOf(node: LocalNode): string[] {
  return Array.from({ length: ROWS }, (_, n) => node.run(`HGETALL ${rowKey(n)}`));
}

Deno.test("moved rows stay packed, and no index sees their absent fields", OPTIONS, async () => {
  await using cluster = new LocalCluster({ isConnected: true });
  const source = cluster.add(1);
  const target = cluster.add(2);
  await until("both lead", () => cluster.nodes.every(({ node }) => node.member.role === "primary"));
  // An empty value is no number, so it would count as a failure.
  const schema = Array.from({ length: 10 }, (_, i) => [featureName(0, i), "NUMERIC"]).flat();
  assert.equal(await source.ask("FT.CREATE", "rows", "SCHEMA", ...schema), "+OK");
  for (let n = 0; n < ROWS; n++) {
    source.run(...thinnedRow(n).map((words) => words.join(" ")));
    if (n % 100 === 0) await source.committed();
  }
  const rows = rowsOf(source);
  await source.give([[0, 16_383]], target);
  assert.deepEqual(rowsOf(target), rows);
  assert.ok(target.store.totals().packedRows > ROWS * 0.95);
  const info = await target.ask("FT.INFO", "rows") as unknown[];
  const valueOf = (name: string): number => Number(info[info.indexOf(name) + 1]);
  assert.deepEqual([valueOf("num_docs"), valueOf("hash_indexing_failures")], [ROWS, 0]);
});
