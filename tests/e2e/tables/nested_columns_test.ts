// suite: long
// Nested columns and keys of times and bytes: stored, damaged, on Node.js, and in a cluster.
import assert from "node:assert/strict";
import { tableFromIPC } from "apache-arrow";
import { ParquetDataset } from "../../../src/cli/parquet/parquet_dataset.ts";
import { storedColumn, typedColumns } from "../../../src/cli/tables/typed_columns.ts";
import { ArrowArray } from "../../../src/commands/tables/arrow_array.ts";
import { unstoredBytesOf } from "../../../src/commands/tables/readable_values.ts";
import { TableError } from "../../../src/table_format/table_error.ts";
import type { ValueType } from "../../../src/table_format/value_type.ts";
import { WordBuffer } from "../../../src/table_format/word_buffer.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { nestedFile } from "../../support/data/nested_files.ts";
import { table } from "../../support/data/versioned_tables.ts";
import { needs, needsNodeRuntime } from "../../support/needs.ts";
import fc from "../../support/seeded_fast_check.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { runMayfly, type RunningServer, startServer } from "../../support/servers/server.ts";

const EDITS = fc.array(fc.tuple(fc.nat(), fc.oneof(fc.nat(8), fc.nat(255))), { maxLength: 3 });

/** Returns the stored values of the column `shops`, without its nulls. */
function storedValues(path: string): { type: ValueType; values: Uint8Array[] } {
  const dataset = new ParquetDataset(path, assert.fail);
  const [column] = typedColumns(dataset, ["day"], ["shops"]).columns;
  const values: Uint8Array[] = [];
  for (const file of dataset.files()) {
    let rowCount = 0;
    for (const { cells, indexes } of storedColumn(column, file, null).pages(file.handle)) {
      for (let i = 0; i < cells.count; i++) if (!cells.isNull(i)) values.push(cells.bytesOf(i));
      rowCount += indexes?.length ?? cells.count;
      if (rowCount >= file.rowCount) break;
    }
  }
  return { type: column.type, values };
}

/** Writes one value as Arrow, and checks that it stays within the measured bytes. */
function convert(type: ValueType, value: Uint8Array): void {
  const stored = WordBuffer.copyOf(value);
  const array = new ArrowArray(type, "field");
  unstoredBytesOf(type, stored.view, 0, value.length);
  array.measure(stored.view, 0, value.length);
  const bytesMax = array.bytesFor(1);
  const out = WordBuffer.of(bytesMax + 64);
  let end = 0;
  const addBuffer = (bytes: number): number => {
    const start = end;
    end += 8 * Math.ceil(bytes / 8);
    return start;
  };
  array.place({ addNode: () => {}, addBuffer }, out);
  array.write(0, stored, 0, value.length);
  array.finish();
  assert.ok(end <= bytesMax && out.u8.subarray(end).every((byte) => byte === 0));
}

function edited(whole: Uint8Array, edits: readonly (readonly [number, number])[]): Uint8Array {
  const bytes = whole.slice();
  for (const [at, byte] of edits) bytes[at % bytes.length] = byte;
  return bytes;
}

Deno.test("a damaged file gives well-formed nested values, or an error", () => {
  using folder = new DataDirectory();
  const path = nestedFile(folder, 12);
  const whole = Deno.readFileSync(path);
  const read = (): ReturnType<typeof storedValues> | null => {
    try {
      return storedValues(path);
    } catch {
      return null;
    }
  };
  assert.equal(read()?.values.length, 9);
  const holds = fc.property(EDITS, (edits) => {
    Deno.writeFileSync(path, edited(whole, edits));
    const stored = read();
    if (stored?.type.name === "map") {
      for (const value of stored.values) convert(stored.type, value);
    }
  });
  fc.assert(holds, { numRuns: 600 });
});

Deno.test("a damaged nested value gives a reply within its bounds, or an error", () => {
  using folder = new DataDirectory();
  const { type, values } = storedValues(nestedFile(folder, 3));
  const holds = fc.property(fc.constantFrom(...values), EDITS, (value, edits) => {
    try {
      convert(type, edited(value, edits));
    } catch (error) {
      if (!(error instanceof TableError)) throw error;
    }
  });
  fc.assert(holds, { numRuns: 2000 });
});

Deno.test("a stored table with nested columns and each kind of key is read", async () => {
  using data = new DataDirectory();
  copyFixture("tables-v2-nested", data.path);
  await using server = await startServer({ flags: data.flags("never") });
  const uuid = "00000000-0000-0000-0000-00000000ABCD";
  const ids = [
    ...["IDS", "2027-01-08", "1970-01-01T00:00:01.5Z", "\0A", uuid],
    ...["2027-01-08", "1970-01-01T00:00:00Z", "", uuid],
  ];
  assert.deepEqual(
    await ask(server, "TABLE.GET", "nested", "COLUMNS", "2", "counts", "visits", ...ids),
    [
      ["counts", ["books", 3, "toys", null], "visits", [["shop", "a", "paid", 1, "taste", [
        "0.5",
        "2",
      ]], null]],
      ["counts", [], "visits", null],
    ],
  );
  using client = await connect(server.port);
  const reply = await client.command(
    "TABLE.GET",
    "nested",
    "COLUMNS",
    "2",
    "vector",
    "taste",
    "FP32",
    ...ids,
  );
  const matrix = new Float32Array(Uint8Array.from((reply as Uint8Array[])[0]).buffer);
  assert.deepEqual([...matrix], [0, 4, NaN, 1, 2, 0.5]);
});

async function expectShops(server: RunningServer): Promise<void> {
  const ids = ["IDS", "1970-01-03", "1970-01-04", "1969-01-01"];
  assert.deepEqual(await ask(server, "TABLE.GET", "t", ...ids), [
    ["shops", ["a", [["paid", 1, "n", 2], null], "b", null]],
    ["shops", null],
    null,
  ]);
  using client = await connect(server.port);
  const stream = await client.command("TABLE.GET", "t", "ARROW", ...ids) as Uint8Array;
  const shops = tableFromIPC(Uint8Array.from(stream)).getChild("shops")!;
  assert.deepEqual([shops.get(0).a.get(0).n, shops.nullCount], [2n, 2]);
}

Deno.test("nested columns and dates as keys work on Node.js", needsNodeRuntime(), async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ runtime: "node" });
  const args = [
    "table",
    "load",
    "t",
    nestedFile(folder, 9),
    "--key",
    "day",
    "-p",
    `${server.port}`,
  ];
  const { code, stderr } = await runMayfly(args, { runtime: "node" });
  assert.deepEqual([code, stderr], [0, ""]);
  await expectShops(server);
});

Deno.test("nested columns and dates as keys work in a cluster", needs("nats-server"), async () => {
  using folder = new DataDirectory();
  await using group = await NodeGroup.start();
  const nodes = await group.addPair();
  await table(0, nodes[0], "load", "t", nestedFile(folder, 5000), "--key", "day");
  for (const node of nodes) await expectShops(node);
  assert.equal(await ask(nodes[0], "TABLE.ERASE", "t", "IDS", "1970-01-03"), 1);
});
