// The stored formats of versioned tables: each stays readable, and damage is an error.
import assert from "node:assert/strict";
import { connect, ErrorReply } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import { expectNight, exports, untilNoStrings } from "../../support/data/stored_tables.ts";
import { stringsIn } from "../../support/data/rdb_strings.ts";
import { BY_ID, statesOf, table } from "../../support/data/versioned_tables.ts";
import fc from "../../support/seeded_fast_check.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const TYPED_IDS = ["IDS", "a", "1", "Łódź", "-2", "", "3", "a", "2"];
/** The first two rows of the table `types`. Its third has only nulls. */
const TYPED_VALUES: Readonly<Record<string, readonly unknown[]>> = {
  bool: [1, 0],
  int8: [-128, 127],
  uint16: [0, 65535],
  int32: [-1, 7],
  int64: [1 - 2 ** 53, 2 ** 40],
  uint64: [0, 2 ** 52],
  float16: ["0.5", "-2"],
  float32: ["0.1", "nan"],
  float64: ["0.25", "-inf"],
  decimal128: ["-1.05", "7.00"],
  decimal256: [`1${"0".repeat(45)}.5`, "0.0"],
  date: ["1970-01-01", "2027-01-05"],
  time: ["00:00:00.000001", "01:00:00"],
  timestamp: ["1970-01-01T00:00:01.500Z", "1969-12-31T23:59:59Z"],
  duration: ["90", "-1"],
  string: ["", "text"],
  bytes: ["ab", "c"],
  vector: [["0.5", "-1"], ["2", "3"]],
  numbers: [[], [1, null]],
  tags: [["x", null, "yz"], [""]],
  null: [null, null],
};

/** Resolves once the tables are files. */
async function startOnFixture(fixture: string, data: DataDirectory): Promise<RunningServer> {
  copyFixture(fixture, data.path);
  const server = await startServer({ flags: data.flags("never") });
  await untilNoStrings(server);
  return server;
}

/** Reads, verifies and refreshes the tables that both fixtures have. */
async function expectCommonTables(server: RunningServer): Promise<void> {
  using folder = new DataDirectory();
  const rows = [0, 1, 2].map((row) =>
    Object.entries(TYPED_VALUES).flatMap(([name, values]) => [name, values[row] ?? null])
  );
  assert.deepEqual(await ask(server, "TABLE.GET", "types", ...TYPED_IDS), [...rows, null]);
  assert.match(await table(0, server, "status", "types"), /timestamp\[ms, Asia\/Tokyo\], 1 null/);
  assert.deepEqual(await ask(server, "TABLE.GET", "live", "IDS", "1", "2", "5"), [
    ["clicks", 70, "taste", ["2"], "_status", 1],
    ["clicks", 2, "taste", null, "_status", 1],
    null,
  ]);
  assert.match(await table(0, server, "status", "live"), /198 rows/);
  const fileOf = (night: number): string => {
    const id = ids(0, 499);
    const columns = {
      id,
      night: new Float32Array(499).fill(night),
      half: id.map((n) => Number(n) / 2),
    };
    return writeParquet(folder, "users.parquet", columns);
  };
  await table(0, server, "verify", "users", fileOf(1), "--version", "1");
  await table(0, server, "verify", "users", fileOf(2));
  assert.match(await table(0, server, "load", "users", fileOf(3), ...BY_ID), /version 3 is served/);
}

Deno.test("tables of format 2 are read, verified and refreshed", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture("tables-v2", data);
  const states = ["1 previous", "2 served", "3 rolled back", "4 staged"];
  assert.deepEqual(await statesOf(server, "nights"), states);
  // The files still have the two erased rows. Those of version 2 are long, so its pages are packed.
  for (const n of [1, 2, 3, 4]) await expectNight(server, ["nights", n], n, 298, 300);
  await expectCommonTables(server);
});

Deno.test("tables of format 1 are read, verified and refreshed", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture("tables-v1", data);
  await expectCommonTables(server);
  const manifest = `${await ask(server, "GET", "mayfly-table:users:{users}")}`
    .replace(/"stamp":"\w+"/, `"stamp":"${"0".repeat(16)}"`)
    .replaceAll(/"pageCount":\d+/g, '"pageCount":1');
  await ask(server, "SET", "mayfly-table:users:{users}", manifest);
  assert.match(`${await ask(server, "TABLE.INFO", "users")}`, /bad_pages,[1-9]|damaged/);
  await ask(server, "SET", "mayfly-table:users:{users}", '{"format":3}');
  assert.match(`${await ask(server, "TABLE.GET", "users", "IDS", "1")}`, /by a later release/);
});

Deno.test("a damaged page, schema or manifest gives rows or an error, and nothing else", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture("tables-v1", data);
  await exports(0, server, `${data.path}/copy.rdb`);
  const strings = stringsIn(`${data.path}/copy.rdb`);
  using client = await connect(server.port);
  const numbers = ["COLUMNS", "5", "vector", "float32", "decimal128", "item", "bool"];
  const all = ["IDS", ...ids(0, 500).map(String)];
  const calls: Record<string, string[][]> = {
    types: [TYPED_IDS, ["ARROW", ...TYPED_IDS], [...numbers, "FP32", ...TYPED_IDS]],
    users: [all, ["ARROW", ...all], ["FP64", ...all]],
    live: [all, ["ARROW", ...all], ["FP32", ...all]],
  };
  const words = fc.oneof(fc.integer({ min: -2, max: 200 }), fc.integer());
  const edits = fc.array(fc.tuple(fc.nat(), words, fc.boolean()), { minLength: 1, maxLength: 4 });
  const cases = fc.tuple(
    fc.constantFrom("types", "types", "users", "live"),
    fc.nat(),
    edits,
    fc.nat(9),
  );
  const holds = fc.asyncProperty(cases, async ([name, choice, changes, cut]) => {
    const keys = [...strings.keys()].filter((key) => key.startsWith(`mayfly-table:${name}:`));
    const values = keys.map((key) => strings.get(key)!.slice());
    const target = choice % keys.length;
    for (const [at, word, isWord] of changes) {
      const view = new DataView(values[target].buffer);
      if (isWord) view.setInt32(4 * (at % (view.byteLength >> 2)), word, true);
      else view.setUint8(at % view.byteLength, 48 + Math.abs(word) % 10);
    }
    if (cut === 0) values[target] = values[target].subarray(0, choice % values[target].length);
    // A worker forgets a table's schemas once it has seen the table without a manifest.
    const replies = await client.pipeline([
      ["DEL", ...keys],
      ["TABLE.GET", name, "IDS", "0"],
      ["MSET", ...keys.flatMap((key, i) => [key, values[i]])],
      ...calls[name].map((call) => ["TABLE.GET", name, ...call]),
      ["TABLE.INFO", name],
      ["TABLE.ERASE", name, ...calls[name][0]],
    ]);
    for (const reply of replies.filter((it) => it instanceof ErrorReply)) {
      assert.match(reply.text, /^ERR .*(?:table|column|page|key)/);
    }
  });
  await fc.assert(holds, { numRuns: 400 });
  assert.equal(await server.stop(), 0);
});
