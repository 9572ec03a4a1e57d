// suite: long
// A backup streams the tables' files of its point in time, whatever their size and state.
import assert from "node:assert/strict";
import { connect, type RespClient } from "../../support/clients/resp_client.ts";
import { ids, imports } from "../../support/data/parquet_files.ts";
import { expectNight, exports, manifestOf } from "../../support/data/stored_tables.ts";
import { stringsIn } from "../../support/data/rdb_strings.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  statesOf,
  table,
  tableFilesIn,
} from "../../support/data/versioned_tables.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const ROW_COUNT = 2000;
/** With these rows, a version has 40 MB. */
const LARGE_ROW_COUNT = 20_000;
const LARGE_TEXT_BYTES = 2000;
const SMALL_MEMORY = ["--maxmemory", "16mb"];
const MARK_BYTES = 40;

function start(data: DataDirectory, ...flags: string[]): Promise<RunningServer> {
  return startServer({ workers: 2, flags: [...data.flags("never"), ...flags] });
}

async function loadNights(
  server: RunningServer,
  folder: DataDirectory,
  nights: number[],
): Promise<void> {
  for (const night of nights) {
    await table(0, server, "load", "users", nightFile(folder, night, ROW_COUNT), ...BY_ID);
  }
}

/** Begins a backup that its client does not read, and waits until it has its point in time. */
async function stalledBackup(server: RunningServer): Promise<RespClient> {
  const count = (): number => server.output().stderr.split("copied the keys for a backup").length;
  const before = count();
  const client = await connect(server.port);
  await client.send("*1\r\n$4\r\nSYNC\r\n");
  await until("the keys are copied", () => count() > before);
  return client;
}

async function pathOfVersion(
  server: RunningServer,
  data: DataDirectory,
  index: number,
): Promise<string> {
  return `${data.path}/snapshot-table-users-${(await manifestOf(server)).versions[index].id}.mfs`;
}

Deno.test("a table that exceeds memory is copied as it was, although it is dropped", async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  await using source = await start(data, ...SMALL_MEMORY);
  await table(
    0,
    source,
    "load",
    "users",
    nightFile(folder, 1, LARGE_ROW_COUNT, LARGE_TEXT_BYTES),
    ...BY_ID,
  );
  await table(0, source, "load", "users", nightFile(folder, 2, ROW_COUNT), ...BY_ID, "--force");
  using client = await stalledBackup(source);
  using leaving = await connect(source.port);
  await leaving.send("*1\r\n$4\r\nSYNC\r\n");
  await ask(source, "TABLE.ERASE", "users", "IDS", "1");
  await table(0, source, "drop", "users");
  leaving.close();
  const reply = await client.readToEnd();
  const file = `${folder.path}/dump.rdb`;
  Deno.writeFileSync(file, reply.subarray(reply.indexOf("\r".charCodeAt(0)) + 2, -MARK_BYTES));
  await until("the files are deleted after the backups", () => tableFilesIn(data).length === 0);

  await imports(0, source, file);
  await using started = await start(folder, ...SMALL_MEMORY, "--persistence", "off");
  for (const server of [source, started]) {
    await expectNight(server, ["users", 2], 2, ROW_COUNT);
    await table(0, server, "rollback", "users");
    assert.equal(await nightOf(server, LARGE_ROW_COUNT), 1);
  }
});

Deno.test("a pattern that selects a manifest brings no erased row back", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  await loadNights(server, folder, [1]);
  await ask(server, "TABLE.ERASE", "users", "IDS", "1234");
  const file = `${folder.path}/dump.rdb`;
  await exports(0, server, file, "--match", "mayfly-table:users:[^x][^r]*");
  const text = Deno.readTextFileSync(file);
  assert.deepEqual([text.includes("1233/1"), text.includes("1234/1")], [true, false]);
  await exports(0, server, file, "--match", "other*");
  assert.equal(stringsIn(file).size, 0);
});

Deno.test("a backup has what is left of a damaged table, and a restore says so", async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  const file = `${folder.path}/dump.rdb`;
  let paths: string[];
  {
    await using server = await start(data);
    await loadNights(server, folder, [1, 2, 3]);
    paths = await Promise.all([0, 1, 2].map((index) => pathOfVersion(server, data, index)));
  }
  Deno.removeSync(paths[0]);
  const bytes = Deno.readFileSync(paths[1]);
  bytes[1000] ^= 1;
  Deno.writeFileSync(paths[1], bytes);
  await using target = await startServer();
  {
    await using server = await start(data);
    await exports(1, server, file);
    await server.untilLogged(/backup lacks version 1.*backup has 1 damaged page of version 2/s);
  }
  assert.match(await imports(1, target, file), /restored, but its copy has 1 damaged page/);
  assert.deepEqual(await statesOf(target), ["2 previous", "3 served"]);
  const all = ids(0, ROW_COUNT).map(String);
  assert.match(
    `${await ask(target, "TABLE.GET", "users", "VERSION", "2", "IDS", ...all)}`,
    /damaged/,
  );

  Deno.removeSync(paths[2]);
  await using server = await start(data);
  assert.match(
    await exports(1, server, file),
    /'users' is damaged.* lacks the schema of version 3/,
  );
  assert.match(await imports(1, target, file, "--replace"), /lacks the schema of version 3/);
  assert.equal(await nightOf(target, ROW_COUNT), 3);
});

Deno.test("a restore that does not fit changes nothing, and stops a start", async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  await using source = await startServer();
  const limit = ["--table-disk-limit", "1mb"];
  await table(0, source, "load", "users", nightFile(folder, 1, ROW_COUNT, 1000), ...BY_ID);
  await exports(0, source, `${folder.path}/dump.rdb`);
  await using target = await start(data, ...limit);
  await loadNights(target, folder, [7]);
  assert.match(
    await imports(1, target, `${folder.path}/dump.rdb`, "--replace"),
    /does not fit on the disk/,
  );
  assert.deepEqual([await nightOf(target, ROW_COUNT), (await manifestOf(target)).claim], [7, null]);
  assert.equal(tableFilesIn(data).length, 1);
  await assert.rejects(
    start(folder, ...limit),
    /was not imported: the table 'users': .* does not fit/,
  );
  await using started = await start(folder);
  assert.equal(await nightOf(started, ROW_COUNT), 1);
});

Deno.test("a restore drops the versions before the rollback if they are in the way", async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  const file = `${folder.path}/dump.rdb`;
  await using server = await start(data, "--table-disk-limit", "1536kb");
  for (const night of [1, 2, 3]) {
    await table(0, server, "load", "users", nightFile(folder, night, ROW_COUNT, 200), ...BY_ID);
    if (night === 1) await exports(0, server, file);
  }
  await imports(0, server, file, "--replace");
  await server.untilLogged(/dropped version 1 to make room/);
  assert.deepEqual([await statesOf(server), await nightOf(server, ROW_COUNT)], [["1 served"], 1]);
});
