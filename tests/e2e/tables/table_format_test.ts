// The stored format of versioned tables: its first version stays readable, and damage is an error.
import assert from "node:assert/strict";
import { type Argument, connect, ErrorReply } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import { BY_ID, table, tableKeys } from "../../support/data/versioned_tables.ts";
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

function startOnFixture(data: DataDirectory): Promise<RunningServer> {
  copyFixture("tables-v1", data.path);
  return startServer({ flags: data.flags("never") });
}

Deno.test("tables of format 1 are read, verified and refreshed", async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  await using server = await startOnFixture(data);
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
  const manifest = `${await ask(server, "GET", "mayfly-table:users:{users}")}`
    .replace(/"stamp":"\w+"/, `"stamp":"${"0".repeat(16)}"`)
    .replaceAll(/"pageCount":\d+/g, '"pageCount":1');
  await ask(server, "SET", "mayfly-table:users:{users}", manifest);
  assert.match(`${await ask(server, "TABLE.INFO", "users")}`, /is damaged: .* page count/);
  await ask(server, "SET", "mayfly-table:users:{users}", '{"format":2}');
  assert.match(`${await ask(server, "TABLE.GET", "users", "IDS", "1")}`, /by a later release/);
});

Deno.test("a damaged page, schema or manifest gives rows or an error, and nothing else", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture(data);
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
    const keys = await tableKeys(server, name);
    const originals = await client.command("MGET", ...keys) as Uint8Array[];
    const values = originals.map((value) => Uint8Array.from(value));
    const target = choice % keys.length;
    for (const [at, word, isWord] of changes) {
      const view = new DataView(values[target].buffer);
      if (isWord) view.setInt32(4 * (at % (view.byteLength >> 2)), word, true);
      else view.setUint8(at % view.byteLength, 48 + Math.abs(word) % 10);
    }
    if (cut === 0) values[target] = values[target].subarray(0, choice % values[target].length);
    const store = (
      all: Uint8Array[],
    ): Argument[] => ["MSET", ...keys.flatMap((it, i) => [it, all[i]])];
    // A worker forgets a table's schemas once it has seen the table without a manifest.
    const replies = await client.pipeline([
      ["DEL", ...keys],
      ["TABLE.GET", name, "IDS", "0"],
      store(values),
      ...calls[name].map((call) => ["TABLE.GET", name, ...call]),
      ["TABLE.INFO", name],
      ["TABLE.ERASE", name, ...calls[name][0]],
      store(originals),
    ]);
    for (const reply of replies.filter((it) => it instanceof ErrorReply)) {
      assert.match(reply.text, /^ERR .*(?:table|column|page|key)/);
    }
  });
  await fc.assert(holds, { numRuns: 400 });
  assert.equal(await server.stop(), 0);
});
