// suite: long
// Tables in the files of a real server: after kill -9, through the tools, and to and from 0.10.0.
import assert from "node:assert/strict";
import {
  checkTable,
  connectTo,
  expectFloatCells,
  TABLE_CALL,
} from "../../support/clients/float_tables.ts";
import { plain } from "../../support/clients/resp_client.ts";
import { numbered } from "../../support/data/row_commands.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { extractCommit, needsCommit } from "../../support/servers/released_source.ts";
import { runMayfly, type RunningServer, startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const RELEASE_0_10_0 = "215bb6ad";

function start(
  data: DataDirectory,
  flags: string[] = [],
  mainPath?: string,
): Promise<RunningServer> {
  const options = { workers: 2, flags: [...data.flags("always"), ...flags] };
  return startServer(mainPath === undefined ? options : { ...options, mainPath });
}

async function loadAndKill(data: DataDirectory): Promise<void> {
  await using server = await start(data);
  using client = await connectTo(server);
  await client.command(...TABLE_CALL);
  await server.kill();
}

async function packedCount(server: RunningServer): Promise<number> {
  return Number(/packed_hashes:(\d+)/.exec(`${await ask(server, "INFO", "memory")}`)![1]);
}

Deno.test("float cells survive kill -9, a snapshot, and wal dump and load", async () => {
  using data = new DataDirectory();
  using copy = new DataDirectory();
  await loadAndKill(data);
  const { stdout } = await runMayfly(["wal", "dump", data.path], { outputCharsMax: 2 ** 26 });
  await Deno.writeTextFile(`${data.path}/dump`, stdout);
  assert.equal((await runHere("wal", "load", `${data.path}/dump`, copy.path)).error, "");
  for (const directory of [data, data, copy]) {
    await using server = await start(directory);
    await expectFloatCells(server);
    await ask(server, "SAVE");
    await server.kill();
  }
});

Deno.test("0.10.0 opens a table once it is saved without shared names", {
  ...needsCommit(RELEASE_0_10_0),
}, async () => {
  using data = new DataDirectory();
  using source = new DataDirectory();
  await loadAndKill(data);
  {
    await using server = await start(data, ["--hash-share-names", "no"]);
    assert.equal(await ask(server, "SAVE"), "+OK");
    await server.stop();
  }
  await using old = await start(data, [], extractCommit(RELEASE_0_10_0, source.path));
  await checkTable(old);
});

Deno.test("a store that 0.10.0 has filled with values of up to 254 bytes loads in as much memory", {
  ...needsCommit(RELEASE_0_10_0),
}, async () => {
  using data = new DataDirectory();
  using source = new DataDirectory();
  const flags = ["--maxmemory", "16mb", "--maxmemory-policy", "noeviction"];
  const names = numbered("a_long_name_of_a_feature_", 20);
  const pairs = names.flatMap((name, i) => [name, "v".repeat(i < 4 ? 251 + i : 3)]);
  let size: unknown;
  let packed: number;
  {
    await using old = await start(data, flags, extractCommit(RELEASE_0_10_0, source.path));
    using client = await connectTo(old);
    const writes = numbered("row:", 16_000).map((key) => ["HSET", key, ...pairs]);
    assert.match(`${plain((await client.pipeline(writes)).at(-1)!)}`, /OOM/);
    size = await ask(old, "DBSIZE");
    packed = await packedCount(old);
    await old.stop();
  }
  for (const files of ["those of 0.10.0", "blocks"]) {
    await using server = await start(data, flags);
    assert.equal(await ask(server, "DBSIZE"), size, files);
    assert.ok(await packedCount(server) >= packed, files);
    assert.equal(`${await ask(server, "HGETALL", "row:5000")}`, `${pairs}`);
    await ask(server, "SAVE");
  }
});
