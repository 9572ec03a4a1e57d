// suite: long
// RDB files carry the tables of a standalone server whole, and a restore of a table is a load.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { ids, imports } from "../../support/data/parquet_files.ts";
import {
  expectNight,
  exports,
  manifestOf,
  untilNoStrings,
} from "../../support/data/stored_tables.ts";
import { stringsIn } from "../../support/data/rdb_strings.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  statesOf,
  table,
  tableFilesIn,
  tableKeys,
} from "../../support/data/versioned_tables.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ImportFollower } from "../../support/servers/import_follower.ts";
import { ask } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const ROW_COUNT = 2000;
const KEPT_COUNT = 1990;
const STATES = ["1 previous", "2 served", "3 rolled back", "4 staged"];
const MANIFEST = "mayfly-table:users:{users}";
const CLAIM_ID = "0123456789abcdef";

type Server = { readonly port: number };

function start(data: DataDirectory, ...flags: string[]): Promise<RunningServer> {
  return startServer({ workers: 2, flags: [...data.flags("never"), ...flags] });
}

function addressOf({ port }: Server): string {
  return `redis://127.0.0.1:${port}`;
}

function load(
  server: Server,
  folder: DataDirectory,
  night: number,
  ...flags: string[]
): Promise<string> {
  return table(0, server, "load", "users", nightFile(folder, night, ROW_COUNT), ...BY_ID, ...flags);
}

/** Gives the table a version in each state, and erases rows that are then still in its files. */
async function fill(server: Server, folder: DataDirectory): Promise<void> {
  for (const night of [1, 2, 3]) await load(server, folder, night, "--max-age", "9000h");
  await table(0, server, "rollback", "users");
  await load(server, folder, 4, "--no-switch");
  await ask(server, "SET", "plain", "1");
  await ask(server, "TABLE.ERASE", "users", "IDS", ...ids(KEPT_COUNT, ROW_COUNT).map(String));
}

async function expectRestored(server: Server, source: Server): Promise<void> {
  assert.deepEqual(await statesOf(server), STATES);
  for (const n of [1, 2, 3, 4]) await expectNight(server, ["users", n], n, KEPT_COUNT, ROW_COUNT);
  const [actual, expected] = await Promise.all([server, source].map(async (each) => {
    const { format, maxAgeS, versions } = await manifestOf(each);
    return [format, maxAgeS, versions.map(({ loadedAtMs }) => loadedAtMs)];
  }));
  assert.deepEqual(actual, expected);
  assert.deepEqual(await tableKeys(server), [MANIFEST]);
  assert.match(`${await ask(server, "TABLE.INFO", "users")}`, /,rows,1990,/);
}

Deno.test(
  "a table survives backups, and a trip through Redis",
  needsAll(needs("redis-cli"), needsReference()),
  async (test) => {
    using data = new DataDirectory();
    using folder = new DataDirectory();
    await using source = await start(data);
    await using target = await startServer({ workers: 2 });
    const file = `${folder.path}/backup.rdb`;
    await fill(source, folder);
    execFileSync("redis-cli", ["-p", `${source.port}`, "--rdb", file], { stdio: "ignore" });
    await using redis = await startReference({ file });

    await test.step("the file has no byte of an erased row", () => {
      const text = Deno.readTextFileSync(file);
      assert.deepEqual([text.includes("1989/2"), text.includes("1995/2")], [true, false]);
    });

    await test.step("an import takes it from a file, from the server and from Redis", async () => {
      const exported = `${folder.path}/exported.rdb`;
      await exports(0, source, exported);
      for (const from of [file, exported, addressOf(source), addressOf(redis)]) {
        await ask(target, "FLUSHALL");
        assert.match(await imports(0, target, from), /1 key stored.*\n {2}1 table/);
        await expectRestored(target, source);
        assert.match(await imports(0, target, from, "--verify"), /1 key equal.*\n {2}1 table/);
      }
      await ask(redis, "CONFIG", "RESETSTAT");
      await imports(0, redis, addressOf(source), "--verify");
      assert.match(`${await ask(redis, "INFO", "stats")}`, /sync_full:0\r/, "Redis has not forked");
    });

    await test.step("an import into Redis skips and names it", async () => {
      await using empty = await startReference();
      assert.match(
        await imports(1, empty, addressOf(source)),
        /1 key stored.*\n {2}1 skipped: .*tables need a mayfly server: "users"\n/,
      );
      assert.deepEqual(await ask(empty, "KEYS", "*"), ["plain"]);
      await imports(0, empty, addressOf(source), "--replace", "--skip", "tables");
    });

    await test.step("a scan of Redis and --follow bring it too", async () => {
      await ask(target, "FLUSHALL");
      await imports(0, target, addressOf(redis), "--skip", "point-in-time");
      await expectRestored(target, source);
      await ask(target, "FLUSHALL");
      await using follower = new ImportFollower(redis.port, target.port);
      await follower.untilPrinted(/caught up/);
      assert.equal((await follower.interrupt()).code, 0);
      await untilNoStrings(target);
      await expectRestored(target, source);
    });

    await test.step("a server starts from Redis's dump", async () => {
      using restored = new DataDirectory();
      await ask(redis, "SAVE");
      Deno.copyFileSync(`${redis.directory}/dump.rdb`, `${restored.path}/dump.rdb`);
      await (await start(restored)).kill();
      await using server = await start(restored);
      await expectRestored(server, source);
      assert.equal(tableFilesIn(restored).length, 4);
    });

    await test.step("a manifest without its files reaches no target", async () => {
      await ask(redis, "FLUSHALL");
      await ask(target, "FLUSHALL");
      const manifest = `${await ask(source, "GET", MANIFEST)}`;
      await ask(redis, "SET", MANIFEST, manifest);
      await using follower = new ImportFollower(redis.port, target.port);
      await follower.untilPrinted(/caught up/);
      await ask(redis, "SET", MANIFEST, manifest);
      assert.equal((await follower.interrupt()).code, 1);
      assert.match(await imports(1, target, addressOf(redis)), /cannot copy a table's files/);
      assert.equal(await ask(target, "DBSIZE"), 0);
    });
  },
);

Deno.test("a restore of a table is a load", async (test) => {
  using sourceData = new DataDirectory();
  using data = new DataDirectory();
  using folder = new DataDirectory();
  await using source = await start(sourceData);
  await using target = await start(data);
  const file = `${folder.path}/backup.rdb`;
  await fill(source, folder);
  await exports(0, source, file);
  await load(target, folder, 9, "--version", "20");

  await test.step("it keeps an existing table without --replace", async () => {
    assert.match(await imports(1, target, file), /already exists .* rows differ: "users"/);
    assert.match(await imports(1, target, file, "--verify"), /rows differ: "users"/);
    await imports(0, target, file, "--skip", "existing");
    assert.equal(await nightOf(target, ROW_COUNT), 9);
  });

  await test.step("it does not take the table from a running load", async () => {
    assert.equal(await ask(target, "TABLE.LOAD", "BEGIN", "users", CLAIM_ID), "+OK");
    assert.match(await imports(1, target, file, "--replace"), /another load .* is running/);
    await ask(target, "TABLE.LOAD", "ABORT", "users", CLAIM_ID);
    assert.equal(await nightOf(target, ROW_COUNT), 9);
  });

  await test.step("it invalidates WATCH and client-side caches, and leaves no orphan", async () => {
    using watcher = await connect(target.port);
    using tracker = await connect(target.port);
    await tracker.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"]]);
    await tracker.command("TABLE.GET", "users", "IDS", "1");
    await watcher.command("WATCH", "users");
    await imports(0, target, file, "--replace");
    assert.equal((await watcher.pipeline([["MULTI"], ["PING"], ["EXEC"]])).at(-1), null);
    assert.match(JSON.stringify(plain(await tracker.reply())), /invalidate.*users/);
    await expectRestored(target, source);
    await until("the replaced file is deleted", () => tableFilesIn(data).length === 4);
  });

  await test.step("it can be repeated, and --verify finds one row's difference", async () => {
    assert.match(await imports(0, target, file), /2 skipped: they already exist/);
    await ask(target, "TABLE.ERASE", "users", "IDS", "7");
    assert.match(await imports(1, target, addressOf(source), "--verify"), /rows differ/);
    await imports(0, target, addressOf(source), "--verify", "--skip", "tables");
  });

  await test.step("later loads count on from the highest number", async () => {
    assert.match(await load(target, folder, 5), /version 21 is served/);
  });

  await test.step("--verify finds a table that only one side has", async () => {
    await table(0, target, "drop", "users");
    await table(0, target, "load", "items", nightFile(folder, 1, 10), ...BY_ID);
    const text = await imports(1, target, file, "--verify");
    assert.match(text, /the table is missing in the target: "users"/);
    assert.match(text, /1 different: only in the target: "mayfly-table:items:\{items\}"/);
  });

  await test.step("a scan takes the other keys, and names the tables", async () => {
    const named = /1 skipped: a scan cannot copy a table's files .*: "users"/;
    await ask(target, "FLUSHALL");
    await ask(source, "ACL", "SETUSER", "default", "-sync");
    assert.match(await imports(1, target, addressOf(source)), named);
    assert.deepEqual(await ask(target, "KEYS", "*"), ["plain"]);
    assert.match(await exports(1, source, file), named);
    assert.deepEqual([...stringsIn(file).keys()], ["plain"]);
    for (const rule of ["-sync", "+sync"]) {
      await ask(source, "ACL", "SETUSER", "default", rule);
      await imports(0, target, addressOf(source), "--skip", "tables");
      await exports(0, source, file, "--skip", "tables");
      assert.deepEqual(
        [await ask(target, "KEYS", "*"), [...stringsIn(file).keys()]],
        [["plain"], ["plain"]],
      );
    }
  });
});
