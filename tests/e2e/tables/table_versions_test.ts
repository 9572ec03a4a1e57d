// `mayfly table`: what a load refuses, and how versions are switched, erased and dropped.
import assert from "node:assert/strict";
import { type Columns, ids, writeParquet } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  loadColumns,
  nightFile,
  nightOf,
  statesOf,
  table,
  untilWriting,
} from "../../support/data/versioned_tables.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const GOOD = { id: ids(0, 10), a: Array(10).fill(0.1), b: ids(0, 10) };

async function setUp() {
  const folder = new DataDirectory();
  const server = await sharedServer({ workers: 2 });
  return {
    folder,
    server,
    load: (expected: number, columns: Columns, ...flags: string[]) =>
      loadColumns(expected, server, folder, columns, ...flags),
    loadNight: (night: number, name = "users", ...flags: string[]) =>
      table(0, server, "load", name, nightFile(folder, night, 500), ...BY_ID, ...flags),
    async [Symbol.asyncDispose]() {
      folder[Symbol.dispose]();
      await server[Symbol.asyncDispose]();
    },
  };
}

Deno.test("without persistence two versions are kept, and a rollback serves the older", async () => {
  await using test = await setUp();
  const { server, loadNight } = test;
  assert.match(await loadNight(1), /^users: version 1 is served.*\n {2}500 rows, /);
  assert.match(await table(1, server, "rollback", "users"), /keeps no older version/);
  await loadNight(2);
  assert.match(await loadNight(3), /500 rows, [\d.]+ KiB \(version 2: 500 rows, /);
  assert.deepEqual(await statesOf(server), ["2 previous", "3 served"]);
  assert.equal(await ask(server, "DBSIZE"), 1);
  assert.match(
    `${await ask(server, "TABLE.GET", "users", "VERSION", "1", "IDS", "0")}`,
    /no version/,
  );
  assert.match(await table(0, server, "rollback", "users"), /version 2 is served/);
  assert.equal(await nightOf(server, 500), 2);
  assert.deepEqual(
    await ask(server, "TABLE.GET", "users", "VERSION", "3", "COLUMNS", "1", "night", "IDS", "0"),
    [["night", "3"]],
  );
  await table(1, server, "rollback", "users");
  // The load replaces the bad night, and not the one that is served.
  assert.match(await loadNight(4), /version 4 is served/);
  await table(0, server, "rollback", "users");
  assert.equal(await nightOf(server, 500), 2);
  await table(0, server, "drop", "users");
  assert.equal(await ask(server, "DBSIZE"), 0);
  assert.match(await table(1, server, "drop", "users"), /no such table/);
  assert.match(await loadNight(5), /version 1 is served/);
});

Deno.test("staged versions are switched together, or not at all", async () => {
  await using test = await setUp();
  const { server, loadNight } = test;
  const nights = async () => [await nightOf(server, 500), await nightOf(server, 500, "items")];
  for (const name of ["users", "items"]) {
    await loadNight(1, name);
    const staged = await loadNight(2, name, "--no-switch", "--version", "20270108");
    assert.match(staged, /version 20270108 is staged/);
  }
  assert.deepEqual(await ask(server, "TABLE.LIST"), ["items", "users"]);
  const refused = await ask(server, "TABLE.SWITCH", "users", "20270108", "items", "2");
  assert.match(`${refused}`, /'items' has no version 2/);
  assert.deepEqual(await nights(), [1, 1]);
  await table(0, server, "switch", "users", "items");
  assert.deepEqual(await nights(), [2, 2]);
  await table(0, server, "switch", "users", "items");
  await table(0, server, "rollback", "users", "items");
  assert.deepEqual(await nights(), [1, 1]);
  assert.match(await table(1, server, "switch", "users"), /no version is staged .* with --version/);
  await loadNight(3, "items", "--no-switch");
  assert.match(
    await table(1, server, "switch", "users", "items"),
    /no version is staged for 'users'/,
  );
  assert.deepEqual(await nights(), [1, 1]);
  await table(0, server, "switch", "users", "--version", "20270108");
  await table(1, server, "switch", "users", "items");
  assert.deepEqual(await nights(), [2, 1]);
  assert.match(await loadNight(3, "users", "--keep", "1"), /version 20270109 /);
  assert.doesNotMatch(await table(0, server, "status", "users"), /version 1\b/);
  await test.load(2, GOOD, "--no-switch", "--keep", "1");
});

Deno.test("--keep lasts, rolled-back versions go first, and a rollback can be repeated", async () => {
  await using test = await setUp();
  const { server, loadNight } = test;
  await loadNight(1, "users", "--keep", "4");
  for (const night of [2, 3, 4, 5]) await loadNight(night);
  await loadNight(6, "users", "--no-switch");
  for (const night of [4, 3]) {
    await table(0, server, "rollback", "users");
    assert.equal(await nightOf(server, 500), night);
  }
  const states = ["2 previous", "3 served", "4 rolled back", "5 rolled back"];
  assert.deepEqual(await statesOf(server), [...states, "6 staged"]);
  await loadNight(7, "users", "--no-switch");
  assert.deepEqual(await statesOf(server), [...states, "7 staged"]);
  await table(0, server, "switch", "users");
  assert.deepEqual(await statesOf(server), [
    "2 previous",
    "3 previous",
    "5 rolled back",
    "7 served",
  ]);
  assert.match(await table(1, server, "drop", "users", "--version", "7"), /is served: switch/);
  assert.match(await table(1, server, "drop", "users", "--version", "6"), /has no version 6/);
  await table(0, server, "drop", "users", "--version", "3");
  await table(0, server, "rollback", "users");
  assert.equal(await nightOf(server, 500), 2);
  await loadNight(8, "users", "--keep", "1");
  assert.deepEqual(await statesOf(server), ["8 served"]);
  for (const night of [9, 10]) await loadNight(night);
  assert.equal((await statesOf(server)).length, 3);
  await test.load(2, GOOD, "--keep", "101");
});

Deno.test("a refused load keeps both versions, and names the cause", async () => {
  await using test = await setUp();
  const { server, load } = test;
  assert.match(await load(1, { id: [1n, 1n], a: [1, 2] }), /the key "1" is repeated/);
  assert.equal(await ask(server, "DBSIZE"), 0);
  await load(0, GOOD);
  await load(0, GOOD);
  const states = await statesOf(server);
  const { id, a, b } = GOOD;
  const faults: [Columns, RegExp][] = [
    [{ ...GOOD, id: [...ids(0, 9), 3n] }, /the key "3" is repeated/],
    [{ ...GOOD, id: [...ids(0, 9), null] }, /"id" is null in row 10 of/],
    [{ id: ["a", null], a: [1, 2] }, /"id" is null in row 2 of/],
    [{ id: ["a", "b\0"], a: [1, 2] }, /"id" has a zero byte in row 2 of/],
    [{ ...GOOD, id: a }, /"id" has the type float64/],
    [{ ...GOOD, _status: a }, /_status is reserved/],
    [{ id }, /no columns besides/],
    [{ id: [1n], a: ["x".repeat(2 ** 22)] }, /the row with the key "1" is longer than/],
  ];
  for (const [columns, error] of faults) assert.match(await load(1, columns, "--force"), error);
  const doubts: [Columns, RegExp][] = [
    [{ id: id.slice(2), a: a.slice(2), b: b.slice(2) }, /it has 8 rows instead of 10/],
    [{ ...GOOD, id: id.map(String) }, /its key is "id" \(string\) instead of "id" \(int64\)/],
    [{ id, a }, /it lacks the column "b"/],
    [{ id, b, a }, /it moves the column "a"/],
    [{ id, a, c: a, b }, /it moves the column "b"/],
    [{ ...GOOD, a: Float32Array.from(a) }, /"a" is float32 instead of float64/],
    [{ ...GOOD, b: a }, /"b" is float64 instead of int64/],
    [{ ...GOOD, a: a.map(() => null) }, /"a" has only nulls/],
    [{ ...GOOD, a: [null, ...a.slice(1).fill(NaN)] }, /"a" has no values but NaN and nulls/],
  ];
  for (const [columns, error] of doubts) assert.match(await load(1, columns), error);
  assert.match(await load(1, GOOD, "--version", "2"), /--version must be above 2/);
  assert.deepEqual(await statesOf(server), states);
  assert.match(`${await ask(server, "INFO", "stats")}`, /table_loads_refused:16\b/);
  const grown = { id: id.slice(1), a: a.slice(1), b: b.slice(1), c: a.slice(1) };
  assert.match(await load(0, grown), /c +float64, 0 nulls \(version 2: none\)/);
  assert.match(await load(0, { id, a }, "--force"), /b +dropped \(version 3: int64, 0 nulls\)/);
});

Deno.test("--latest keeps each key's newest row, and counts only the nulls of those", async () => {
  await using test = await setUp();
  const { server, folder } = test;
  const part = (name: string, at: bigint[], x: (number | null)[]) =>
    writeParquet(folder, `events/${name}.parquet`, { id: ["a", "b", "a"], at, x });
  part("1", [5n, 9n, 10n], [null, 2, 3]);
  part("2", [1n, 11n, 2n], [null, 5, null]);
  const path = `${folder.path}/events`;
  const load = ["load", "users", path, ...BY_ID, "--latest", "at", "--columns", "x"];
  assert.match(await table(0, server, ...load), /x +float64, 0 nulls\n.* left out 4 rows/);
  assert.deepEqual(await ask(server, "TABLE.GET", "users", "IDS", "a", "b"), [
    ["x", "3"],
    ["x", "5"],
  ]);
  await table(0, server, "verify", "users", path, "--latest", "at");
  part("2", [1n, 9n, 2n], [4, 7, 6]);
  assert.match(await table(1, server, ...load), /the key "b" has its latest value both in/);
  assert.match(await table(0, server, ...load, "--force"), /1 key had several latest rows/);
  assert.deepEqual(await ask(server, "TABLE.GET", "users", "IDS", "b"), [["x", "7"]]);
});

Deno.test("verify names the rows and columns that differ", async () => {
  await using test = await setUp();
  const { server, folder, load } = test;
  await load(0, { id: ids(0, 5), x: [0, NaN, 2, 3, 4], text: ["a", "b", null, "d", "e"] });
  const other = { id: [0n, 1n, 2n, 3n, 9n], x: [0, null, 2, 3, 4], text: ["a", "b", "", "d", "e"] };
  const text = await table(1, server, "verify", "users", writeParquet(folder, "other", other));
  assert.match(text, /^users: 2 of 5 rows equal in version 1/);
  for (const line of ['"x" has another value: "1"', '"text" has another value: "2"']) {
    assert.ok(text.includes(line), text);
  }
  assert.match(text, /the table lacks the row: "9"/);
  assert.match(text, /the file lacks the row: "4"/);
  const retyped = writeParquet(folder, "retyped", { ...other, x: ids(0, 5) });
  assert.match(await table(1, server, "verify", "users", retyped), /"x" is int64 in .* float64 in/);
});

Deno.test("an erasure changes both versions, and waits for no running load", async () => {
  await using test = await setUp();
  const { server, folder, loadNight } = test;
  await loadNight(1);
  await loadNight(2);
  assert.equal(await ask(server, "TABLE.ERASE", "users", "IDS", "499", "498", "499", "700"), 2);
  for (const night of [2, 1]) {
    await ask(server, "TABLE.SWITCH", "users", `${night}`);
    assert.deepEqual(await ask(server, "TABLE.GET", "users", "IDS", "498", "499"), [null, null]);
    await table(0, server, "verify", "users", nightFile(folder, night, 498));
  }
  assert.equal((await table(0, server, "status")).match(/ 498 rows, /g)!.length, 2);
  await table(0, server, "drop", "users");
  await loadNight(1);
  const slow = ["load", "users", nightFile(folder, 2, 50_000), ...BY_ID, "--rate", "1000"];
  const running = table(1, server, ...slow);
  await untilWriting(server);
  assert.match(`${await ask(server, "TABLE.ERASE", "users", "IDS", "1")}`, /^-ERR .*load/);
  assert.match(await test.load(1, GOOD), /another load of the table 'users' is running/);
  assert.match(
    await table(0, server, "status"),
    /a load is running \(\d+ %, writing, last progress \d+ s ago\)/,
  );
  assert.equal(await nightOf(server, 500), 1);
  await table(0, server, "drop", "users");
  assert.match(await running, /was dropped, or another load has taken it over/);
  assert.equal(await ask(server, "DBSIZE"), 0);
});

Deno.test("status fails for a stale table, which is still served", async () => {
  await using test = await setUp();
  const { server, loadNight } = test;
  assert.equal(await table(0, server, "status"), "there are no tables\n");
  await loadNight(1, "users", "--max-age", "26h");
  await loadNight(2);
  assert.match(
    await table(0, server, "status"),
    /^users: version 2 is served, its --max-age is 1 d 2 h\n {2}version 2: served, loaded \d+ s ago, 500 rows, .*\n {4}id +int64, key\n {4}night +float32, 0 nulls\n/,
  );
  await loadNight(3, "users", "--max-age", "1");
  await until("it ages", async () =>
    /age_seconds,[1-9]\d*,rows[^]*age_seconds,[1-9]/.test(
      `${await ask(server, "TABLE.INFO", "users")}`,
    ));
  assert.match(await table(1, server, "status"), /'users' is stale/);
  assert.equal(await nightOf(server, 500), 3);
});

Deno.test("a table has 4,096 columns, or rows of 1 MiB, in any database", async () => {
  await using test = await setUp();
  const { server, load } = test;
  const wide = Object.fromEntries(ids(0, 4096).map((i) => [`c${i}`, [i, null]]));
  await load(0, { id: [1n, 2n], ...wide });
  const last = await ask(server, "TABLE.GET", "users", "COLUMNS", "1", "c4095", "IDS", "1", "2");
  assert.deepEqual(last, [["c4095", 4095], ["c4095", null]]);
  assert.match(await load(1, { id: [1n, 2n], ...wide, more: [1, 2] }), /at most 4096 columns/);
  const text = ids(0, 6).map((id) => `${id}`.repeat(2 ** 20));
  await load(0, { id: ids(0, 6), text }, "--force");
  const rows = await ask(server, "TABLE.GET", "users", "IDS", ...ids(0, 6).map(String));
  assert.ok((rows as string[][]).every((row, i) => row[1] === text[i]));
  assert.match(await load(0, GOOD, "--db", "3"), /version 1 /);
  await ask(server, "SWAPDB", "0", "3");
  assert.deepEqual(await ask(server, "TABLE.GET", "users", "IDS", "4"), [["a", "0.1", "b", 4]]);
});

Deno.test("a load's ID, which becomes part of a file's name, must be hexadecimal", async () => {
  await using test = await setUp();
  for (const id of ["../../0000000000", "0".repeat(15), "0".repeat(17)]) {
    const reply = await ask(test.server, "TABLE.LOAD", "BEGIN", "users", id);
    assert.match(`${reply}`, /16 hexadecimal digits/);
  }
  assert.equal(await ask(test.server, "DBSIZE"), 0);
});

Deno.test("a repeated commit replies with its version, and changes nothing", async () => {
  await using test = await setUp();
  const { server } = test;
  await test.loadNight(1);
  const manifest = await ask(server, "GET", "mayfly-table:users:{users}") as string;
  const [{ id, pageCount, bytes, rowCount }] = JSON.parse(manifest).versions;
  const counts = [pageCount, bytes, rowCount].map(String);
  assert.equal(await ask(server, "TABLE.LOAD", "COMMIT", "users", id, ...counts), 1);
  assert.equal(await ask(server, "GET", "mayfly-table:users:{users}"), manifest);
});
