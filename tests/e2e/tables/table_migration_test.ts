// suite: long
// Tables in strings, as release 0.12.0 stores them, become files.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { ids, imports } from "../../support/data/parquet_files.ts";
import {
  expectFixtureTables,
  expectNight,
  exports,
  manifestOf,
  storeStrings,
  untilNoStrings,
} from "../../support/data/stored_tables.ts";
import { stringsIn } from "../../support/data/rdb_strings.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  table,
  tableFilesIn,
} from "../../support/data/versioned_tables.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { runMayfly, type RunningServer, startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const MANIFEST = "mayfly-table:users:{users}";
/** The IDs of the versions 1 and 5 of `users` in the fixture. */
const OLDER = "mayfly-table:users:c8ce2efa2a3c48e4";
const SERVED = "mayfly-table:users:91af41392ccf43d4";
const FIXTURE_FILE_COUNT = 6;
const ROW_COUNT = 20_000;

function start(data: DataDirectory, ...flags: string[]): Promise<RunningServer> {
  return startServer({ workers: 2, flags: [...data.flags("always"), ...flags] });
}

/** Returns the strings of a table with two versions of about 4 MB. The manifest is the last. */
async function largeStrings(): Promise<Map<string, Uint8Array>> {
  using folder = new DataDirectory();
  await using server = await startServer();
  for (const night of [1, 2]) {
    await table(0, server, "load", "users", nightFile(folder, night, ROW_COUNT, 200), ...BY_ID);
  }
  await exports(0, server, `${folder.path}/dump.rdb`);
  return stringsIn(`${folder.path}/dump.rdb`);
}

const LARGE_STRINGS = await largeStrings();

Deno.test("the data directory of 0.12.0 opens, and its strings become files", async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  copyFixture("tables-0.12.0", data.path);
  {
    await using server = await start(data);
    assert.equal(await nightOf(server, 590), 2);
    await untilNoStrings(server);
    await untilNoStrings(server, 3);
    await expectFixtureTables(server);
    const hasPages = ({ name }: Deno.DirEntry): boolean =>
      Deno.readTextFileSync(`${data.path}/${name}`).includes(SERVED);
    await untilReply(server, /rdb_saves:[1-9]/, "INFO", "persistence");
    assert.ok(
      ![...Deno.readDirSync(data.path)].filter(({ name }) => /mfs$/.test(name)).some(hasPages),
    );
    await server.kill();
  }
  assert.equal(tableFilesIn(data).length, FIXTURE_FILE_COUNT);
  await using server = await start(data);
  await expectFixtureTables(server);
  const loaded = await table(0, server, "load", "users", nightFile(folder, 3, 600), ...BY_ID);
  assert.match(loaded, /version 6 is served/);
  await table(0, server, "rollback", "users");
  assert.equal(await nightOf(server, 590), 2);
});

Deno.test("a backup of 0.12.0 is restored at startup and by an import", async () => {
  for (const persistence of ["on", "off"]) {
    using data = new DataDirectory();
    using backup = new DataDirectory();
    copyFixture("tables-0.12.0-backup", data.path);
    copyFixture("tables-0.12.0-backup", backup.path);
    await using server = await start(data, "--persistence", persistence);
    assert.equal((await manifestOf(server)).format, 2);
    await expectFixtureTables(server);
    assert.doesNotMatch(server.output().stderr, /into files|skipped/);
    await ask(server, "FLUSHALL");
    assert.match(await imports(0, server, `${backup.path}/dump.rdb`), /4 tables/);
    await expectFixtureTables(server);
    assert.equal(await ask(server, "DBSIZE"), 5);
    assert.match(await imports(0, server, `${backup.path}/dump.rdb`, "--verify"), /4 tables/);
  }
});

Deno.test("what 0.12.0's table lacks stays an error in its files", async () => {
  using released = new DataDirectory();
  using data = new DataDirectory();
  copyFixture("tables-0.12.0", released.path);
  const lines = (await runMayfly(["wal", "dump", released.path])).stdout.split("\n")
    .filter((line) => !line.includes(`"${SERVED}:2"`) && !line.includes(`"${OLDER}:{users}"`));
  Deno.writeTextFileSync(`${released.path}/lines`, lines.join("\n"));
  assert.equal((await runHere("wal", "load", `${released.path}/lines`, data.path)).error, "");
  await using server = await start(data);
  await untilNoStrings(server);
  await server.untilLogged(
    /schema of version 1 is missing.*version 5 has 1 missing or damaged page/s,
  );
  const replies: string[] = [];
  for (const id of ids(0, 60)) {
    replies.push(`${await ask(server, "TABLE.GET", "users", "IDS", `${id}`)}`);
  }
  const wrong = replies.filter((reply, id) => !reply.startsWith(`night,2,text,${id}/2`));
  assert.ok(wrong.length > 0 && wrong.length < 30, `${wrong.length} reads failed`);
  for (const reply of wrong) assert.match(reply, /^-ERR .*damaged/);
  assert.match(`${await ask(server, "TABLE.GET", "users", "VERSION", "1", "IDS", "1")}`, /^-ERR /);
});

Deno.test("a table that is copied key by key is converted only once it is whole", async () => {
  await using server = await startServer({ workers: 2 });
  const [first, ...rest] = LARGE_STRINGS;
  await storeStrings(server, rest);
  await server.untilLogged(/cannot be used until it is turned into files: its page .* is missing/);
  assert.equal((await manifestOf(server)).format, 1);
  using folder = new DataDirectory();
  await exports(1, server, `${folder.path}/dump.rdb`);
  assert.deepEqual(stringsIn(`${folder.path}/dump.rdb`), new Map(rest));
  await storeStrings(server, [first]);
  await untilNoStrings(server);
  await expectNight(server, ["users", 1], 1, ROW_COUNT);
});

Deno.test("reads and erasures wait while a table is converted", async () => {
  await using server = await startServer({ workers: 2 });
  await storeStrings(server, LARGE_STRINGS);
  let rowCount = ROW_COUNT;
  while (rowCount > ROW_COUNT - 100) {
    rowCount--;
    assert.equal(await ask(server, "TABLE.ERASE", "users", "IDS", `${rowCount}`), 1);
    assert.equal(await nightOf(server, rowCount), 2);
  }
  await until("the strings are deleted", async () => {
    assert.equal(await nightOf(server, rowCount), 2);
    return Number(await ask(server, "DBSIZE")) <= 2;
  });
  await expectNight(server, ["users", 1], 1, rowCount, ROW_COUNT);
  assert.match(await table(0, server, "status", "users"), /19,?900 rows/);
});

Deno.test("the conversion survives kill -9, and leaves neither strings nor other files", async () => {
  using data = new DataDirectory();
  {
    await using server = await start(data);
    await storeStrings(server, LARGE_STRINGS);
    await until("a file is being written", () => tableFilesIn(data).length > 0);
    await server.kill();
  }
  {
    await using server = await start(data);
    await untilNoStrings(server);
    // This is the state between the manifest's change and the deletion of the strings.
    await storeStrings(server, LARGE_STRINGS.entries().filter(([key]) => key !== MANIFEST));
    using folder = new DataDirectory();
    const summary = await exports(0, server, `${folder.path}/dump.rdb`);
    assert.match(summary, new RegExp(`: ${LARGE_STRINGS.size} keys`), "a backup has each key once");
    await server.kill();
  }
  await using server = await start(data);
  await untilNoStrings(server);
  await until("only the versions' files remain", () => tableFilesIn(data).length === 2);
  await expectNight(server, ["users", 1], 1, ROW_COUNT);
  await expectNight(server, ["users", 2], 2, ROW_COUNT);
});

Deno.test("without space the table's commands say why, until the files fit", async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  await using server = await start(data, "--table-disk-limit", "12mb");
  await table(0, server, "load", "other", nightFile(folder, 9, ROW_COUNT, 200), ...BY_ID);
  await storeStrings(server, LARGE_STRINGS);
  await server.untilLogged(/'users': it cannot be used until .* does not fit on the disk/);
  await assert.rejects(
    nightOf(server, ROW_COUNT),
    /until it is turned into files: .* does not fit/,
  );
  assert.equal(await ask(server, "SET", "plain", "1"), "+OK");
  await table(0, server, "drop", "other");
  await untilNoStrings(server);
  assert.equal(await nightOf(server, ROW_COUNT), 2);
});

Deno.test("a server that is above maxmemory converts its tables", async () => {
  await using server = await startServer({ flags: ["--maxmemory-policy", "noeviction"] });
  await storeStrings(server, LARGE_STRINGS.entries().filter(([key]) => key !== MANIFEST));
  using client = await connect(server.port);
  await client.pipeline([
    ["SET", MANIFEST, LARGE_STRINGS.get(MANIFEST)!],
    ["CONFIG", "SET", "maxmemory", "4mb"],
  ]);
  await untilNoStrings(server);
  assert.equal(await nightOf(server, 1000), 2);
});

Deno.test("a table that cannot be converted can be dropped, with its strings", async () => {
  await using server = await startServer();
  await storeStrings(server, [...LARGE_STRINGS].slice(1));
  assert.match(`${await ask(server, "TABLE.INFO", "users")}`, /^-ERR .*its page .* is missing/);
  const script = ["EVAL", "return redis.call('TABLE.GET', 'users', 'IDS', 1)", "1", "users"];
  assert.match(
    `${await ask(server, ...script)}`,
    /^-TRYAGAIN the table 'users' is being converted/,
  );
  assert.equal(await ask(server, "TABLE.DROP", "users"), 1);
  assert.equal(await ask(server, "DBSIZE"), 0);
});
