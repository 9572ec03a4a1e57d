// suite: long
// Snapshots with the absent names of packed rows, in real servers and their tools.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { rowKey, thinnedRow, writeRows } from "../../support/data/feature_rows.ts";
import { runMayfly, type RunningServer, startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { runHere } from "../../support/servers/tool_run.ts";

/** Enough for a turn of each loading thread. */
const ROWS: number = 12_000;

interface Table {
  readonly rows: string[];
  readonly packedCount: number;
}

function flagsOf(dataDir: string): string[] {
  return ["--persistence", "on", "--data-dir", dataDir, "--maxmemory", "256mb"];
}

async function tableOf({ port }: RunningServer): Promise<Table> {
  using client = await connect(port, { timeoutMs: 60_000 });
  const reads = Array.from({ length: ROWS }, (_, n) => ["HGETALL", rowKey(n)]);
  const rows = (await client.pipeline(reads)).map((reply) => String(plain(reply)));
  return { rows, packedCount: await infoNumber(client, "packed_hashes") };
}

/** Saves a table of rows that have lost different fields, and kills the server. */
async function saveTable(dataDir: string): Promise<Table> {
  await using server = await startServer({ workers: 4, flags: flagsOf(dataDir) });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  await writeRows(client, ROWS, thinnedRow);
  await client.command("SAVE");
  const snapshotBytes = await infoNumber(client, "snapshot_bytes");
  const bytesMax = await infoNumber(client, "snapshot_max_bytes");
  assert.ok(snapshotBytes <= bytesMax, `${bytesMax} bytes`);
  const table = await tableOf(server);
  await server.kill();
  return table;
}

async function expectTable(server: RunningServer, saved: Table): Promise<void> {
  const { rows, packedCount } = await tableOf(server);
  assert.deepEqual(rows, saved.rows);
  assert.ok(packedCount >= saved.packedCount * 0.99, `${packedCount} rows are packed`);
}

Deno.test("a table with deleted fields stays packed after kill -9", async () => {
  const folder = await Deno.makeTempDir();
  const flags = flagsOf(`${folder}/data`);
  const saved = await saveTable(`${folder}/data`);
  {
    await using server = await startServer({ workers: 4, flags });
    await expectTable(server, saved);
  }
  await Deno.remove(folder, { recursive: true });
});

Deno.test("wal dump prints the blocks of a table, and wal load restores them", async () => {
  const folder = await Deno.makeTempDir();
  const saved = await saveTable(`${folder}/data`);
  const { stdout } = await runMayfly(["wal", "dump", `${folder}/data`], {
    outputCharsMax: 2 ** 26,
  });
  assert.match(stdout, /"setHashes"/);
  await Deno.writeTextFile(`${folder}/dump`, stdout);
  assert.equal((await runHere("wal", "load", `${folder}/dump`, `${folder}/loaded`)).error, "");
  {
    await using server = await startServer({ workers: 4, flags: flagsOf(`${folder}/loaded`) });
    await expectTable(server, saved);
  }
  await Deno.remove(folder, { recursive: true });
});
