// suite: long
// Versioned tables on full, killed and restricted servers, and in their copies.
import assert from "node:assert/strict";
import { ids } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  statesOf,
  table,
  tableFilesIn,
  tableKeys,
} from "../../support/data/versioned_tables.ts";
import { needsNodeRuntime, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, fill, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { MayflyProcess, runMayfly, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const ROWS = 20_000;
const SLOWLY = ["--rate", "10000"];

function loadOf(folder: DataDirectory, night: number, rowCount = ROWS, textBytes = 8): string[] {
  return ["load", "users", nightFile(folder, night, rowCount, textBytes), ...BY_ID];
}

Deno.test("readers on several workers never mix versions, or fail, during refreshes", async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 3 });
  await table(0, server, ...loadOf(folder, 1));
  let isDone = false;
  const seen = new Set<number>();
  const readers = [10, 500, ROWS].map(async (count) => {
    while (!isDone) seen.add(await nightOf(server, count));
  });
  try {
    for (let night = 2; night <= 12; night++) {
      const keep = ["--keep", `${1 + night % 2}`, "-p", `${server.port}`];
      assert.equal((await runMayfly(["table", ...loadOf(folder, night), ...keep])).code, 0);
    }
  } finally {
    isDone = true;
    await Promise.all(readers);
  }
  assert.ok(seen.size > 6, `${[...seen]}`);
});

Deno.test("a refresh spares the readers a second connection of the loader", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const connectionsOf = async (night: number): Promise<number> => {
    await ask(server, "CONFIG", "RESETSTAT");
    await table(0, server, ...loadOf(folder, night, ROWS, 200));
    const stats = String(await ask(server, "INFO", "stats"));
    return Number(/total_connections_received:(\d+)/.exec(stats)![1]);
  };
  const firstCount = await connectionsOf(1);
  assert.equal(await connectionsOf(2), firstCount - 1);
});

Deno.test(
  "a killed or interrupted load leaves the served version and the rollback",
  needsUnix("signals"),
  async () => {
    using folder = new DataDirectory();
    using data = new DataDirectory();
    using clock = new ServerClock();
    await using server = await startServer({ flags: data.flags("never"), clock });
    for (const night of [0, 1]) await table(0, server, ...loadOf(folder, night), "--keep", "2");
    const files = tableFilesIn(data);
    const start = async (): Promise<MayflyProcess> => {
      const args = ["table", ...loadOf(folder, 2), "--rate", "1000", "-p", `${server.port}`];
      const loader = new MayflyProcess(args, {});
      await until("it has a file", () => tableFilesIn(data).length > files.length);
      return loader;
    };
    const interrupted = await start();
    interrupted.signal("SIGINT");
    await interrupted.exit;
    assert.match(interrupted.output().stderr, /the load was interrupted/);
    assert.deepEqual(tableFilesIn(data), files);
    const frozen = await start();
    frozen.signal("SIGSTOP");
    try {
      assert.match(await table(1, server, ...loadOf(folder, 3)), /another load .* is running/);
      clock.advance(60_000);
      await until("its file goes", () => `${tableFilesIn(data)}` === `${files}`);
      await server.untilLogged(/table 'users': a load was abandoned/);
    } finally {
      frozen.signal("SIGCONT");
    }
    assert.equal(await frozen.exit, 1);
    assert.match(frozen.output().stderr, /silent for 50 s/);
    assert.equal(await nightOf(server, ROWS), 1);
    await table(0, server, "rollback", "users");
    assert.equal(await nightOf(server, ROWS), 0);
  },
);

Deno.test("after kill -9 of the server, a table is wholly old or wholly new", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const flags = data.flags("interval");
  await using first = await startServer({ flags });
  await table(0, first, ...loadOf(folder, 1));
  const files = tableFilesIn(data);
  const lost = table(1, first, ...loadOf(folder, 2), ...SLOWLY);
  await until("it has a file", () => tableFilesIn(data).length > 1);
  await first.kill();
  await lost;
  await using second = await startServer({ flags });
  assert.equal(await nightOf(second, ROWS), 1);
  assert.deepEqual(tableFilesIn(data), files);
  await table(0, second, "drop", "users");
  assert.equal(await ask(second, "DBSIZE"), 0);
  await table(0, second, ...loadOf(folder, 3));
  await table(0, second, ...loadOf(folder, 4));
  await ask(second, "TABLE.ERASE", "users", "IDS", `${ROWS - 1}`);
  await second.kill();
  await using third = await startServer({ flags });
  await table(0, third, "verify", "users", nightFile(folder, 4, ROWS - 1));
  await table(0, third, "rollback", "users");
  await table(0, third, "verify", "users", nightFile(folder, 3, ROWS - 1));
});

Deno.test("neither a load nor a switch serves a version whose file has vanished", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("never") });
  await table(0, server, ...loadOf(folder, 1));
  const files = tableFilesIn(data);
  const newPath = async (): Promise<string> =>
    `${data.path}/${await until("a file", () => tableFilesIn(data).find((it) => it !== files[0]))}`;
  const failing = table(1, server, ...loadOf(folder, 2), ...SLOWLY);
  Deno.removeSync(await newPath());
  assert.match(await failing, /file cannot be written: it was deleted/);
  assert.deepEqual(tableFilesIn(data), files);
  await table(0, server, ...loadOf(folder, 2), "--no-switch");
  Deno.truncateSync(await newPath(), 8192);
  assert.match(await table(1, server, "switch", "users"), /cannot be read/);
  assert.deepEqual(await statesOf(server), ["1 served", "2 staged"]);
  assert.match(await table(1, server, "status"), /version 2 of 'users' is incomplete/);
});

Deno.test("no policy, default TTL, rule or compression touches a table", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const settings = [
    ["--maxmemory-policy", "allkeys-lru", "--compress-min-bytes", "512"],
    ["--maxmemory-policy", "allkeys-random"],
    ["--default-ttl", "1h"],
    ["--cache-rule", "* evict=yes persist=no soft-ttl=1h", ...data.flags("never")],
    ["--disk-cache", "64mb", "--data-dir", `${data.path}/disk`],
  ];
  for (const flags of settings) {
    await using server = await startServer({ flags: ["--maxmemory", "16mb", ...flags] });
    await fill(server, "before:", 12_000, 2000);
    await table(0, server, ...loadOf(folder, 1, ROWS, 200));
    await fill(server, "after:", 12_000, 2000);
    await table(0, server, "verify", "users", nightFile(folder, 1, ROWS, 200));
    const [manifest] = await tableKeys(server);
    assert.equal(await ask(server, "TTL", manifest), -1, flags.join(" "));
  }
});

Deno.test("a version may exceed memory, and a full server still loads, switches, erases and drops", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({
    flags: ["--maxmemory", "32mb", ...data.flags("never")],
  });
  await table(0, server, ...loadOf(folder, 2, ROWS, 2000));
  await fill(server, "job:", 10_000, 4000);
  assert.match(`${await ask(server, "SET", "one-more", "x".repeat(4000))}`, /^-OOM/);
  await table(0, server, ...loadOf(folder, 3, ROWS, 400));
  await table(0, server, "rollback", "users");
  const erased = ids(1000, 2000).map(String);
  assert.equal(await ask(server, "TABLE.ERASE", "users", "IDS", ...erased), 1000);
  assert.equal(await nightOf(server, 1000), 2);
  await table(0, server, "drop", "users");
  assert.deepEqual(await tableKeys(server), []);
});

Deno.test("a loader needs only its table's keys, and a reader only its name", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const rights = ["~users", "~mayfly-table:users:*", "+@all", "-@dangerous"];
  await ask(server, "ACL", "SETUSER", "loader", "on", ">secret", ...rights);
  Deno.writeTextFileSync(`${folder.path}/password`, "secret\n");
  const login = ["--user", "loader", "--password-file", `${folder.path}/password`];
  for (const night of [1, 2, 3]) await table(0, server, ...loadOf(folder, night), ...login);
  await table(0, server, "rollback", "users", ...login);
  await table(0, server, "verify", "users", nightFile(folder, 2, ROWS), ...login);
  const other = ["load", "items", nightFile(folder, 1, 5), ...BY_ID];
  assert.match(await table(1, server, ...other, ...login), /NOPERM/);
  await table(0, server, ...other);
  await ask(server, "ACL", "SETUSER", "loader", "-@all", "+table.load", "+get", "+set");
  await table(0, server, ...loadOf(folder, 2), ...login);
  await ask(server, "ACL", "SETUSER", "default", "resetkeys", "%R~users");
  assert.equal(await nightOf(server, ROWS), 2);
  for (const call of ["GET items IDS 1", "INFO items", "DROP users", "SWITCH users 2"]) {
    assert.match(`${await ask(server, ...`TABLE.${call}`.split(" "))}`, /^-NOPERM/, call);
  }
});

Deno.test("a table comes back from an export and a backup", needsReference(), async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  for (const night of [1, 2]) await table(0, server, ...loadOf(folder, night));
  const port = ["-p", `${server.port}`];
  const [exported, saved] = ["exported", "saved"].map((name) => `${folder.path}/${name}.rdb`);
  assert.equal((await runHere("export", exported, ...port)).code, 0);
  assert.ok(
    (await new Deno.Command("redis-cli", { args: [...port, "--rdb", saved] }).output()).success,
  );
  for (const file of [exported, saved]) {
    await ask(server, "FLUSHALL", "SYNC");
    assert.equal((await runHere("import", file, ...port)).code, 0);
    await table(0, server, "verify", "users", nightFile(folder, 2, ROWS));
    await table(0, server, "verify", "users", nightFile(folder, 1, ROWS), "--version", "1");
  }
  await using redis = await startReference();
  assert.match(
    await table(1, redis, ...loadOf(folder, 1)),
    /has no TABLE.LOAD: tables need a mayfly server/,
  );
});

Deno.test("on Node.js, a table that spills is loaded and served", needsNodeRuntime(), async () => {
  using folder = new DataDirectory();
  using temporary = new DataDirectory();
  await using server = await startServer({ runtime: "node" });
  const args = ["table", ...loadOf(folder, 1, 100_000, 1000), "-p", `${server.port}`];
  const env = { TMPDIR: temporary.path, NODE_DISABLE_COMPILE_CACHE: "1" };
  const { code, stderr } = await runMayfly(args, { runtime: "node", env });
  assert.deepEqual([code, stderr, [...Deno.readDirSync(temporary.path)]], [0, "", []]);
  assert.equal(await nightOf(server, 100_000), 1);
  const rows = await ask(server, "TABLE.GET", "users", "COLUMNS", "1", "text", "IDS", "99999");
  assert.deepEqual(rows, [["text", "99999/1".padEnd(1000)]]);
  await table(0, server, "verify", "users", args[3]);
});

Deno.test("a load switches only once its file is synced", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const holdPath = `${folder.path}/hold`;
  const preload = new URL("../../support/faults/held_syncs.ts", import.meta.url);
  preload.searchParams.set("path", holdPath);
  await using server = await startServer({ flags: data.flags("never"), preloads: [preload.href] });
  await table(0, server, ...loadOf(folder, 1));
  Deno.writeTextFileSync(holdPath, "");
  const loading = table(0, server, ...loadOf(folder, 2));
  await untilReply(server, /cmd=table\.load\|commit/, "CLIENT", "LIST");
  await until("a sync is running", () => Deno.statSync(holdPath).size);
  assert.equal(await nightOf(server, ROWS), 1);
  Deno.removeSync(holdPath);
  await loading;
  assert.equal(await nightOf(server, ROWS), 2);
});

Deno.test("the log has a line for each load, switch, rollback and drop", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  await table(0, server, ...loadOf(folder, 1, 5));
  await table(0, server, ...loadOf(folder, 2, 5), "--no-switch");
  await table(1, server, ...loadOf(folder, 3, 1));
  for (const operation of ["switch", "rollback", "drop"]) {
    await table(0, server, operation, "users");
  }
  await server.untilLogged(/table 'users': dropped/);
  const lines = [...server.output().stderr.matchAll(/table 'users': (.*)/g)].map(([, it]) => it);
  assert.equal(lines.filter((it) => it === "a load has begun").length, 3);
  const changes = lines.filter((it) => !/has begun|resident/.test(it));
  assert.deepEqual(changes.map((text) => text.replace(/, [\d.]+ KiB/, "")), [
    "loaded version 1 (5 rows), which is served",
    "loaded version 2 (5 rows), which is staged",
    'a load was refused: "it is suspicious: it has 1 rows instead of 5"',
    "switched to version 2",
    "rolled back to version 1",
    "dropped",
  ]);
});

Deno.test("a running load shows its progress, and a killed one counts as abandoned", async () => {
  using folder = new DataDirectory();
  using clock = new ServerClock();
  await using server = await startServer({ clock });
  const args = ["table", ...loadOf(folder, 1), "--rate", "500", "-p", `${server.port}`];
  const loader = new MayflyProcess(args, {});
  const running = /loading,1,load_percent,[5-9]\d,abandoned,0/;
  await untilReply(server, running, "TABLE.INFO", "users").finally(() => loader.signal("SIGKILL"));
  await loader.exitWithin(WAIT_MS);
  clock.advance(60_000);
  await untilReply(server, /loading,0,load_percent,,abandoned,1/, "TABLE.INFO", "users");
  await table(0, server, ...loadOf(folder, 1));
  assert.match(`${await ask(server, "TABLE.INFO", "users")}`, /abandoned,0/);
});
