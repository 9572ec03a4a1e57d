// Runs a released cluster and its loader to write the fixtures of tables: its JetStream streams, the
// backup of each group, and an export.
//
//   deno run -A -c tests/deno.json tests/release/table_fixtures.ts CHECKOUT tests/fixtures/tables-X.Y.Z
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { gzipSync } from "node:zlib";
import { fillTables } from "../support/data/upgraded_tables.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { NodeGroup } from "../support/servers/node_group.ts";
import { runMayfly } from "../support/servers/server.ts";
import { saveStreams } from "../support/servers/stream_archive.ts";
import { giveSlots } from "../support/servers/table_cluster.ts";

/** Fails if `to` exists: a fixture is never rewritten. */
function compressFolder(from: string, to: string): void {
  Deno.mkdirSync(to);
  for (const { name } of Deno.readDirSync(from)) {
    Deno.writeFileSync(`${to}/${name}.gz`, gzipSync(Deno.readFileSync(`${from}/${name}`)));
  }
}

if (Deno.args.length !== 2) {
  console.error("usage: table_fixtures.ts CHECKOUT PREFIX_OF_THE_NEW_FIXTURES");
  Deno.exit(2);
}
const [checkout, prefix] = Deno.args.map((path) => resolve(path));
const mainPath = `${checkout}/src/main.ts`;
using backup = new DataDirectory();
using exported = new DataDirectory();
await using cluster = await NodeGroup.start();
cluster.mainPath = mainPath;
const first = await cluster.primary([await cluster.add()]);
await cluster.primary([await cluster.add("--cluster-group", "2")]);
await giveSlots(cluster, first, 2, "0-8191");
await fillTables(first, mainPath);
for (const words of [
  ["cluster", "backup", `${backup.path}/all`],
  ["export", `${exported.path}/dump.rdb`],
]) {
  const { code, stderr } = await runMayfly([...words, "-p", `${first.port}`], { mainPath });
  assert.equal(code, 0, stderr);
}
for (const node of [...cluster.nodes]) await cluster.kill(node);
await saveStreams(cluster.urls, `${prefix}-jetstream.json.gz`);
for (const group of ["group-1", "group-2"]) {
  compressFolder(`${backup.path}/all/${group}`, `${prefix}-${group}`);
}
compressFolder(exported.path, `${prefix}-backup`);
