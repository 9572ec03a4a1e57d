// suite: long
// `mayfly table update`: what it refuses, which versions it keeps, and what may happen while it runs.
import assert from "node:assert/strict";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { type Columns, ids, imports, writeParquet } from "../../support/data/parquet_files.ts";
import { exports, manifestOf } from "../../support/data/stored_tables.ts";
import {
  BY_ID,
  nightFile,
  statesOf,
  table,
  tableFilesIn,
  untilWriting,
} from "../../support/data/versioned_tables.ts";
import { needs, needsNodeRuntime } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, fill, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { loadOf } from "../../support/servers/table_cluster.ts";

const ROWS = 2000;
const LONG_TEXT = 2000;

async function setUp(...flags: string[]) {
  const folder = new DataDirectory();
  const data = new DataDirectory();
  const server = await startServer({ workers: 2, flags: [...data.flags("never"), ...flags] });
  const file = (columns: Columns, name = `${crypto.randomUUID()}.parquet`): string =>
    writeParquet(folder, name, columns);
  const tool = (expected: number, name: string, ...args: string[]): Promise<string> =>
    table(expected, server, name, "users", ...args);
  return {
    ...{ folder, data, server, file, tool },
    load: (night: number, textBytes = 8, ...more: string[]) =>
      tool(0, "load", nightFile(folder, night, ROWS, textBytes), ...BY_ID, ...more),
    /** Gives the row 1 this night. */
    update: (expected: number, night: number, ...more: string[]) =>
      tool(expected, "update", file({ id: [1n], night: Float32Array.of(night) }), ...more),
    nights: (...keys: string[]) => nightsOf(server, ...keys),
    async [Symbol.asyncDispose]() {
      await server[Symbol.asyncDispose]();
      folder[Symbol.dispose]();
      data[Symbol.dispose]();
    },
  };
}

async function nightsOf(server: { port: number }, ...keys: string[]): Promise<unknown[]> {
  const rows = await ask(server, "TABLE.GET", "users", "COLUMNS", "1", "night", "IDS", ...keys);
  return (rows as string[][]).map((row) => row && Number(row[1]));
}

Deno.test("an update refuses bad input by its cause, and changes nothing", async () => {
  await using test = await setUp();
  const { file, tool, folder, server } = test;
  const one = file({ id: [1n], text: ["a"] });
  assert.match(await tool(1, "update", one), /no version to update: load it first/);
  assert.equal(await ask(server, "DBSIZE"), 0);
  await test.load(1, 8, "--live", "u:{id}", "--live-columns", "clicks:int64");
  file({ id: [1n], text: ["a"] }, "parts/1.parquet");
  file({ id: [2n], night: Float32Array.of(1) }, "parts/2.parquet");
  file({ id: [1n] }, "listed/part-1.parquet");
  Deno.writeTextFileSync(
    `${folder.path}/listed/_committed_1`,
    JSON.stringify({ added: ["part-1.parquet", "part-2.parquet"] }),
  );
  const feed = file({ id: [1n], text: ["a"], _change_type: ["delete"] });
  const others = { id: ids(ROWS, 2 * ROWS), text: Array(ROWS).fill("") };
  const refusals: [RegExp, ...string[]][] = [
    [/does not store: "extra"/, file({ id: [1n], text: ["a"], extra: [1] })],
    [/"clicks" \(only live\)/, file({ id: [1n], clicks: [1n] })],
    [/is a change feed/, feed, "--columns", "text"],
    [/is a change feed/, "--delete", feed],
    [/has no column "id"/, file({ text: ["a"] })],
    [/has no column "id"/, "--delete", file({ text: ["a"] })],
    [/has no column "nihgt"/, one, "--columns", "nihgt"],
    [/name it with --delete/, file({ id: [1n] })],
    [/"night".* 0.1 does not fit float32/, file({ id: [1n], night: [0.1] })],
    [/"text" is int64 in .* but string/, file({ id: [1n], text: [5n] })],
    [/key's column "id" has the type float64/, file({ id: [1], text: ["a"] })],
    [/"id" is null in row 2/, "--delete", file({ id: [1n, null] })],
    [/"1" is repeated: keep .* --latest/, file({ id: [1n, 1n], text: ["a", "b"] })],
    [/"1" is both among the changes and in --delete/, one, "--delete", one],
    [/key "1" is longer than/, file({ id: [1n], text: ["x".repeat(2 ** 22 - 16)] })],
    [/lacks the column "night", which other files/, `${folder.path}/parts`],
    [/--allow parts/, "--delete", `${folder.path}/listed`],
    [/1700 rows instead of 2000\. If that .* --allow rows/, "--delete", file({ id: ids(0, 300) })],
    [/about 100 % of the served keys/, file(others), "--delete", file({ id: ids(0, ROWS) })],
    [/"text" has only nulls/, file({ id: ids(0, ROWS), text: Array(ROWS).fill(null) })],
    [/--version must be above 1/, one, "--version", "1"],
  ];
  for (const [message, ...args] of refusals) {
    assert.match(await tool(1, "update", ...args), message);
  }
  assert.match(`${await ask(server, "INFO", "stats")}`, /table_loads_refused:21\b/);
  assert.match(await tool(2, "update"), /needs a source of changes, --delete, or both/);
  await tool(2, "update", "--delete", one, "--latest", "text");
  await tool(2, "update", "--delete", one, "--delete", one);
  await tool(2, "update", one, "--no-switch", "--keep", "1");
  assert.deepEqual(await statesOf(server), ["1 served"]);
  await tool(0, "verify", nightFile(folder, 1, ROWS));
  const partial = await tool(1, "load", nightFile(folder, 2, 20), ...BY_ID);
  assert.match(partial, /run mayfly table update users instead/);
});

Deno.test("an update takes a load's flags, and keeps what the served version declares", async () => {
  await using test = await setUp();
  const { file, tool, folder, server } = test;
  const rows = { id: ids(0, 50), night: new Float32Array(50), zip: Array(50).fill("x") };
  for (const name of ["done", "undone"]) file(rows, `${name}/part.parquet`);
  Deno.writeTextFileSync(`${folder.path}/done/_SUCCESS`, "");
  const live = [...BY_ID, "--live", "u:{id}", "--live-columns", "clicks:int64"];
  await tool(0, "load", `${folder.path}/done`, ...live, "--max-age", "2h");
  await ask(server, "HSET", "u:1", "clicks", "4");
  file({ at: [2n, 1n], night: [7, 8], id: [1n, 1n], skipped: [0, 0] }, "hour/zip=007/a.parquet");
  const flags = ["--latest", "at", "--columns", "zip,night", "--version", "20", "--no-switch"];
  const gone = ["--delete", file({ id: [2n, 2n, 99n, 99n], other: [0, 0, 0, 0] })];
  assert.match(
    await tool(0, "update", `${folder.path}/hour`, ...flags, ...gone),
    /20 is staged, updated in[^]*0 rows added, 1 changed, 0 unchanged, 1 deleted; 1 deletion found no row\n.*left out 1 row/,
  );
  assert.deepEqual(await test.nights("1", "2"), [0, 0]);
  await tool(0, "switch");
  assert.deepEqual(
    await ask(server, "TABLE.GET", "users", "IDS", "1", "2"),
    [["night", "7", "zip", "007", "clicks", 4, "_status", 1], null],
  );
  await tool(0, "update", file({ id: [3n], night: [1], at: [1n] }), "--latest", "at");
  assert.match(await tool(0, "status"), /--max-age is 2 h/);
  assert.match(await tool(1, "load", `${folder.path}/undone`, ...live), /lacks _SUCCESS/);
});

Deno.test("the last whole load outlasts the updates, a backup, and a lack of space", async () => {
  await using test = await setUp("--table-disk-limit", "17mb");
  const { tool, server, folder } = test;
  await test.load(1, LONG_TEXT);
  await test.load(2, LONG_TEXT);
  await tool(0, "rollback");
  for (const hour of [3, 4, 5]) await test.update(0, hour);
  assert.match(await test.update(0, 6), /version 3, which no rollback needs, was dropped/);
  const states = ["1 previous", "4 previous", "5 previous", "6 served"];
  assert.deepEqual(await statesOf(server), states);
  const status = await tool(0, "status");
  assert.match(status, /^users: version 6 is served, the last whole load is version 1\b/);
  assert.match(status, /version 4: previous, updated [^]*version 1: previous, loaded /);
  await using copy = await startServer();
  await exports(0, server, `${folder.path}/backup.rdb`);
  await imports(0, copy, `${folder.path}/backup.rdb`);
  assert.match(await table(0, copy, "status"), /the last whole load is version 1\b/);
  for (const night of [1, 4, 5, 6]) {
    await table(0, copy, "switch", "users", "--version", `${night}`);
    assert.deepEqual(await nightsOf(copy, "0", "1"), [1, night]);
  }
  assert.match(await tool(0, "rollback"), /version 5 is served, updated /);
  await test.update(0, 7, "--keep", "1");
  assert.deepEqual(await statesOf(server), ["1 previous", "7 served"]);
  await test.load(8, LONG_TEXT, "--keep", "2");
  assert.deepEqual(await statesOf(server), ["7 previous", "8 served"]);
});

Deno.test("a rollback ends a running update, and a staged one", async () => {
  await using test = await setUp();
  const { tool, server } = test;
  for (const night of [1, 2]) await test.load(night);
  const running = test.update(1, 3, "--rate", "100");
  await untilWriting(server);
  assert.match(await test.update(1, 4), /another load .* is running/);
  assert.match(`${await ask(server, "TABLE.ERASE", "users", "IDS", "1")}`, /is running/);
  await tool(0, "rollback");
  assert.match(await running, /switched from version 2 to 1 during the update/);
  assert.equal(tableFilesIn(test.data).length, 2);
  await tool(0, "switch", "--version", "2");
  await test.update(0, 3, "--no-switch");
  await tool(0, "switch", "--version", "2");
  assert.match(await test.update(1, 4), /version 3 .* is staged/);
  await tool(0, "rollback");
  assert.match(await tool(1, "switch"), /no version is staged/);
  assert.deepEqual(await statesOf(server), ["1 served", "2 rolled back", "3 rolled back"]);
});

Deno.test("an update goes on after a rewrite of its file, and erased rows stay erased", async () => {
  await using test = await setUp();
  const { server, tool, file, folder } = test;
  await test.load(1, LONG_TEXT);
  await ask(server, "TABLE.ERASE", "users", "IDS", `${ROWS - 2}`, `${ROWS - 1}`);
  const [before] = (await manifestOf(server)).versions;
  const text = [`${ROWS - 2}/1`.padEnd(LONG_TEXT)];
  const back = file({ id: [BigInt(ROWS - 2)], night: Float32Array.of(1), text });
  const running = tool(0, "update", back, "--rate", "400");
  await untilWriting(server);
  await ask(server, "COMPACT");
  assert.match(await running, /1 row added/);
  assert.notEqual((await manifestOf(server)).versions[0].id, before.id);
  await tool(0, "verify", nightFile(folder, 1, ROWS - 1, LONG_TEXT));
});

Deno.test("an update does not copy a damaged version", async () => {
  await using test = await setUp();
  await test.load(1, 4 * LONG_TEXT);
  const path = `${test.data.path}/${tableFilesIn(test.data)[0]}`;
  const bytes = Deno.readFileSync(path);
  for (
    const [at, reason] of [[bytes.length >> 1, /page \d+/], [bytes.length - 1, /footer/]] as const
  ) {
    bytes[at] ^= 1;
    Deno.writeFileSync(path, bytes);
    const refusal = await test.update(1, 2);
    assert.match(refusal, /cannot be updated, .* is damaged.*: roll it back, or load the whole/);
    assert.match(refusal, reason);
  }
});

Deno.test("an update's file is as dense as a load's, whatever share of it changes", async () => {
  await using test = await setUp();
  const { file, tool, server } = test;
  const rowsOf = (from: number, to: number): string => {
    const id = ids(from, to);
    return file({ id, text: id.map((it) => `${it}`.padEnd(Number(it % 90n))) });
  };
  await tool(0, "load", rowsOf(0, 3), ...BY_ID);
  const updates: [number, ...string[]][] = [
    [80_000, rowsOf(3, 80_000)],
    [80_000, rowsOf(0, 80_000), "--delete", rowsOf(80_000, 200_000)],
    [8000, "--delete", rowsOf(8000, 80_000), "--force"],
  ];
  for (const [count, ...args] of updates) {
    await tool(0, "update", ...args);
    await tool(0, "verify", rowsOf(0, count));
    await table(0, server, "load", "whole", rowsOf(0, count), ...BY_ID, "--force");
    const [updated, whole] = await Promise.all(
      ["users", "whole"].map(async (it) => (await manifestOf(server, it)).versions.at(-1)!.bytes),
    );
    assert.ok(updated < 1.05 * whole, `${updated} bytes instead of ${whole}`);
  }
  assert.match(await tool(0, "update", "--delete", rowsOf(0, 8000), "--force"), /\n {2}0 rows, /);
  await tool(0, "update", rowsOf(0, 5));
  await tool(0, "verify", rowsOf(0, 5));
});

Deno.test("an update works on a full server, and needs permission to read the table", async () => {
  await using test = await setUp("--maxmemory", "32mb");
  const { server } = test;
  await test.load(1);
  await fill(server, "job:", 10_000, 4000);
  assert.match(`${await ask(server, "SET", "one-more", "x".repeat(4000))}`, /^-OOM/);
  const rules = ["on", ">pw", "+table.load", "+get", "+set", "~mayfly-table:users:*"];
  await ask(server, "ACL", "SETUSER", "loader", ...rules, "%W~users");
  Deno.writeTextFileSync(`${test.folder.path}/password`, "pw");
  const login = ["--user", "loader", "--password-file", `${test.folder.path}/password`];
  assert.match(await test.update(1, 2, ...login), /NOPERM/);
  await ask(server, "ACL", "SETUSER", "loader", "~users");
  await test.update(0, 2, ...login);
  assert.deepEqual(await test.nights("0", "1"), [1, 2]);
});

Deno.test("a write's reply changes only with the commands of other clients", async () => {
  await using server = await startServer({ workers: 2 });
  const step = (name: string, ...args: string[]): Promise<unknown> =>
    ask(server, "TABLE.LOAD", name, "users", "0123456789abcdef", ...args);
  assert.match(`${await step("BEGIN", "UPDATES")}`, /syntax error/);
  await step("BEGIN");
  await step("CREATE", "100");
  assert.match(`${await step("RENEW", "50")}`, /^-ERR wrong number/);
  const count = await step("WRITE", "0", "0", "a");
  assert.equal(await step("RENEW", "50", "writing", "0"), "+OK");
  assert.equal(await step("WRITE", "0", "1", "b"), count);
  await ask(server, "GET", "other");
  assert.equal(await step("WRITE", "0", "2", "c"), Number(count) + 1);
});

Deno.test("updates open from stored files, and a table of 0.12.0 takes one", async () => {
  for (const fixture of ["tables-v2-updated", "tables-0.12.0"]) {
    using data = new DataDirectory();
    copyFixture(fixture, data.path);
    await using server = await startServer({ flags: data.flags("never") });
    const before = await nightsOf(server, "0", "1");
    const path = writeParquet(data, "changes/a.parquet", { id: [0n], night: [9] });
    await table(0, server, "update", "users", path);
    assert.deepEqual(await nightsOf(server, "0", "1"), [9, before[1]]);
    if (fixture === "tables-0.12.0") continue;
    assert.deepEqual(before, [1, 4]);
    assert.deepEqual(await statesOf(server), [
      "1 previous",
      "3 previous",
      "4 previous",
      "5 served",
    ]);
  }
});

Deno.test("an update runs on Node.js", needsNodeRuntime(), async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ runtime: "node" });
  await table(0, server, ...loadOf(folder, 1, ROWS, LONG_TEXT));
  const args = ["table", "update", "users", nightFile(folder, 2, 10), "-p", `${server.port}`];
  const { code, stderr } = await runMayfly(args, { runtime: "node" });
  assert.equal(code, 0, stderr);
  assert.deepEqual(await nightsOf(server, "9", "10"), [2, 1]);
});

Deno.test(
  "an update outlasts a failover, and reaches every node",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const [primary, replica] = await cluster.addPair();
    const third = await cluster.add();
    await table(0, primary, ...loadOf(folder, 1, ROWS, LONG_TEXT));
    await table(0, replica, "update", "users", nightFile(folder, 2, 10));
    const running = table(0, replica, "update", "users", nightFile(folder, 3, 5), "--rate", "500");
    await untilWriting(primary);
    await cluster.stop(primary);
    assert.match(await running, /version 3 is served/);
    for (const node of [replica, third]) {
      await untilReply(node, /^night,3,/, "TABLE.GET", "users", "IDS", "4");
      assert.deepEqual(await nightsOf(node, "4", "9", "10"), [3, 2, 1]);
      assert.match(await table(0, node, "status"), /the last whole load is version 1\b/);
    }
  },
);
