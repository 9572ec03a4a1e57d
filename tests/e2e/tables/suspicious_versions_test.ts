// suite: long
// The nights that a load refuses, the ordinary ones that it serves, and `--allow`.
import assert from "node:assert/strict";
import { ByteWriter, parquetWriteBuffer, type SchemaElement } from "hyparquet-writer";
import { writeMetadata } from "hyparquet-writer/src/metadata.js";
import { parquetMetadata } from "hyparquet/src/metadata.js";
import {
  type Columns,
  ids,
  imports,
  USER_KEY,
  writeParquet,
} from "../../support/data/parquet_files.ts";
import { BY_ID, loadColumns, table } from "../../support/data/versioned_tables.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";

const LIVE = ["--live", "user:{id}", "--live-columns", "clicks:int64"];
const PARTS = ids(0, 20).map((i) => `day=a b/part-${i}.parquet`);

function rows(id: unknown[], nullCount = 0): Columns {
  return { id, x: id.map((_, i) => i < nullCount ? null : 0.5) };
}

function login({ path }: DataDirectory, user: string): string[] {
  Deno.writeTextFileSync(`${path}/password`, "pw");
  return ["--user", user, "--password-file", `${path}/password`];
}

function writeParts(folder: DataDirectory): void {
  for (const [i, part] of PARTS.entries()) writeParquet(folder, part, rows(ids(5 * i, 5 * i + 5)));
}

/** Returns a `_metadata` whose row groups are in these files. */
function summaryOf(parts: readonly string[]): Uint8Array {
  const footer = parquetMetadata(parquetWriteBuffer({ columnData: [{ name: "id", data: [1n] }] }));
  const [group] = footer.row_groups;
  footer.row_groups = parts.map((path) => ({
    ...group,
    columns: [{ ...group.columns[0], file_path: path }],
  }));
  const writer = new ByteWriter();
  const magic = new TextEncoder().encode("PAR1");
  writer.appendBytes(magic);
  writeMetadata(writer, footer as Parameters<typeof writeMetadata>[1]);
  writer.appendBytes(magic);
  return new Uint8Array(writer.getBuffer());
}

Deno.test("a load is refused if over half of the served keys are gone", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  await ask(server, "ACL", "SETUSER", "loader", "on", ">pw", "+table.load", "+get", "+set");
  await ask(server, "ACL", "SETUSER", "loader", "~users", "~mayfly-table:users:*");
  const load = (expected: number, id: unknown[], ...flags: string[]): Promise<string> =>
    loadColumns(expected, server, folder, rows(id), ...login(folder, "loader"), ...flags);
  const codes = (from: number, to: number): string[] =>
    ids(from, to).map((id) => `${id}`.padStart(7, "0"));
  await load(0, codes(0, 999));
  await load(0, codes(1000, 2000));
  const refusal = await load(1, ids(1000, 2000).map(String));
  assert.match(
    refusal,
    /lacks about 100 % of the served keys, such as "0001\d+"\. .*--allow keys$/,
  );
  await load(1, codes(1501, 2501));
  await load(0, codes(1500, 2500));
  await load(0, codes(0, 50_000));
  assert.match(await load(1, codes(30_000, 150_000)), /lacks about (?:5[5-9]|6[0-5]) % of/);
  await load(0, codes(20_000, 70_000));
  await load(0, codes(100_000, 150_000), "--allow", "keys");
  assert.doesNotMatch(server.output().stderr, /0001\d\d\d/);
});

Deno.test("keys with a timestamp may all change", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  for (const night of [1, 2]) {
    const columns = { ...rows(ids(0, 1000)), at: ids(0, 1000).map(() => new Date(night)) };
    await loadColumns(0, server, folder, columns, "--key", "id,at");
  }
});

Deno.test("keys with a date in text may all change, as a partition's do", async () => {
  await using server = await startServer();
  for (const day of ["2027-01-08", "2027-01-09"]) {
    using folder = new DataDirectory();
    writeParquet(folder, `day=${day}/part.parquet`, rows(ids(0, 1000)));
    await table(0, server, "load", "users", folder.path, "--key", "id,day");
  }
});

Deno.test("empty embeddings count as nulls, and so do structs and maps without values", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const [optional, required] = ["OPTIONAL", "REQUIRED"] as const;
  const schema: SchemaElement[] = [
    { name: "root", num_children: 4 },
    { name: "id", type: "INT64", repetition_type: required },
    { name: "e", converted_type: "LIST", repetition_type: optional, num_children: 1 },
    { name: "list", repetition_type: "REPEATED", num_children: 1 },
    { name: "element", type: "FLOAT", repetition_type: optional },
    { name: "s", repetition_type: optional, num_children: 1 },
    { name: "x", type: "DOUBLE", repetition_type: optional },
    { name: "m", converted_type: "MAP", repetition_type: optional, num_children: 1 },
    { name: "key_value", repetition_type: "REPEATED", num_children: 2 },
    { name: "key", type: "BYTE_ARRAY", converted_type: "UTF8", repetition_type: required },
    { name: "value", type: "DOUBLE", repetition_type: optional },
  ];
  const load = (expected: number, emptyCount: number, s: unknown, m: unknown): Promise<string> => {
    const id = ids(0, 1000);
    const e = id.map((_, i) => i < emptyCount ? [] : [1, 2]);
    const columns = { id, e, s: id.map(() => s), m: id.map(() => m) };
    const path = writeParquet(folder, "users.parquet", columns, { schema });
    return table(expected, server, "load", "users", path, ...BY_ID);
  };
  const one = { x: 1 };
  await load(0, 100, one, one);
  assert.match(await load(1, 990, one, one), /"e" has 99 % nulls and empty lists instead of 10 %/);
  assert.match(await load(1, 100, { x: null }, one), /"s" has no values but NaN and nulls/);
  assert.match(await load(1, 100, one, {}), /"m" has no values but NaN and nulls/);
  assert.match(await load(1, 100, one, { x: NaN }), /"m" has no values but NaN and nulls/);
  await load(0, 590, one, one);
  await load(0, 990, one, one);
});

Deno.test("erased rows count neither as lost rows nor as lost keys", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  await loadColumns(0, server, folder, rows(ids(0, 3000)));
  await ask(server, "TABLE.ERASE", "users", "IDS", ...ids(0, 2000).map(String));
  await loadColumns(0, server, folder, rows(ids(2000, 3000)));
});

Deno.test("a load is refused if a column's share of nulls rises by over 50 points", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const load = (expected: number, count: number, nulls: number, ...flags: string[]) =>
    loadColumns(expected, server, folder, rows(ids(0, count), nulls), ...flags);
  await load(0, 999, 0);
  await load(0, 999, 900);
  await load(0, 1000, 125);
  assert.match(await load(1, 1000, 630), /"x" has 63 % nulls instead of 13 %\. .*--allow nulls$/);
  await load(0, 3000, 1875);
  await load(0, 3000, 0);
  await load(0, 3000, 2900, "--allow", "nulls");
});

Deno.test("each refusal names the check that lifts it, and no other check does", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const [id, a, b] = [ids(0, 2), [1, 2], [3, 4]];
  const served = { id, a, b };
  const nights: Record<string, [Columns, string[]]> = {
    "rows": [{ id: [0n], a: [1], b: [3] }, LIVE],
    "nulls": [{ id, a: [NaN, NaN], b }, LIVE],
    "columns": [{ id, a }, LIVE],
    "order": [{ id, b, a }, LIVE],
    "types": [{ id, a: ["1", "2"], b }, LIVE],
    "key-columns": [{ id: ["0", "1"], a, b }, LIVE],
    "live": [served, []],
  };
  for (const [check, [columns, flags]] of Object.entries(nights)) {
    await loadColumns(0, server, folder, served, ...LIVE, "--force");
    const others = Object.keys(nights).filter((it) => it !== check).join(",");
    const refusal = await loadColumns(1, server, folder, columns, ...flags, "--allow", others);
    assert.ok(refusal.endsWith(`pass --allow ${check}`), refusal);
    await loadColumns(0, server, folder, columns, ...flags, "--allow", check);
  }
  const twice = { id: [0n], a: [1] };
  assert.match(await loadColumns(1, server, folder, twice), /pass --allow rows,columns$/);
  await loadColumns(0, server, folder, twice, "--allow", "rows", "--allow", "columns");
  assert.match(await loadColumns(2, server, folder, twice, "--allow", "row"), /checks are rows, /);
});

Deno.test("--allow ties accepts a tie of --latest between files", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  for (const x of [1, 2]) writeParquet(folder, `${x}.parquet`, { id: [1n], at: [5n], x: [x] });
  const load = ["load", "users", folder.path, ...BY_ID, "--latest", "at"];
  const importing = [folder.path, ...USER_KEY, "--latest", "at"];
  assert.match(await table(1, server, ...load), /pass --allow ties/);
  assert.match(await imports(1, server, ...importing), /pass --allow ties/);
  await table(0, server, ...load, "--allow", "ties");
  await imports(0, server, ...importing, "--allow", "ties");
});

Deno.test("a folder needs its _SUCCESS if the served one had it, also after a rewrite and a restart", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const load = ["load", "users", folder.path, ...BY_ID];
  writeParts(folder);
  {
    await using server = await startServer({ flags: data.flags("interval") });
    await table(0, server, ...load);
    Deno.writeTextFileSync(`${folder.path}/_SUCCESS`, "");
    await table(0, server, ...load);
    await ask(server, "TABLE.ERASE", "users", "IDS", "1");
    await ask(server, "COMPACT");
  }
  await using server = await startServer({ flags: data.flags("interval") });
  Deno.removeSync(`${folder.path}/_SUCCESS`);
  assert.match(await table(1, server, ...load), /it lacks _SUCCESS, .*--allow success$/);
  const file = { ...rows(ids(0, 100)), day: ids(0, 100).map(String) };
  await loadColumns(0, server, data, file, "--no-switch");
  await table(0, server, ...load, "--allow", "success");
  await table(0, server, ...load);
});

Deno.test("a folder that lacks a listed part is refused, also in a first load and in import", async () => {
  await using server = await startServer();
  const names = PARTS.map((part) => part.split("/")[1]);
  const json = (value: object): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
  const writers: Record<string, Uint8Array>[] = [
    { "_metadata": summaryOf(PARTS) },
    { "_SUCCESS": json({ filenames: PARTS.map((part) => `/warehouse/users/${part}`) }) },
    { "_SUCCESS": json({ filenames: PARTS.map((part) => encodeURI(`s3a://bucket/t/${part}`)) }) },
    {
      "day=a b/_committed_1": json({ added: ["old.parquet"], removed: [] }),
      "day=a b/_committed_2": json({ added: names, removed: ["old.parquet"] }),
    },
  ];
  for (const [i, files] of writers.entries()) {
    using folder = new DataDirectory();
    writeParts(folder);
    for (const name in files) Deno.writeFileSync(`${folder.path}/${name}`, files[name]);
    await table(0, server, "load", `whole${i}`, folder.path, ...BY_ID);
    Deno.removeSync(`${folder.path}/${PARTS[7]}`);
    // Spark gives the parts of all partitions the same names.
    writeParquet(folder, `day=c/${names[7]}`, rows([100n]));
    const message = /lacks the part ".*part-7\.parquet", which .*\/_\w+ lists\. .*--allow parts$/;
    for (const name of [`whole${i}`, `first${i}`]) {
      assert.match(await table(1, server, "load", name, folder.path, ...BY_ID), message);
    }
    assert.match(await imports(1, server, folder.path, ...USER_KEY), message);
    await table(0, server, "load", `first${i}`, folder.path, ...BY_ID, "--allow", "parts");
    await imports(0, server, folder.path, ...USER_KEY, "--allow", "parts");
  }
});

Deno.test("a list of another form lists no parts", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  writeParts(folder);
  for (const text of ["", "done", "null", '{"filenames":[1],"added":"a"}', "\0\0\0\0PAR1"]) {
    for (const name of ["_SUCCESS", "_metadata", "_committed_1"]) {
      Deno.writeTextFileSync(`${folder.path}/${name}`, text);
    }
    await table(0, server, "load", "users", folder.path, ...BY_ID);
  }
});

Deno.test("a decimal's precision may follow the night's values, but its scale may not shrink", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const load = (expected: number, precision: number, scale: number): Promise<string> => {
    const path = writeParquet(
      folder,
      "night.parquet",
      { id: [1n], price: [1.5] },
      {
        schema: [
          { name: "root", num_children: 2 },
          { name: "id", type: "INT64", repetition_type: "REQUIRED" },
          {
            name: "price",
            type: "INT64",
            repetition_type: "REQUIRED",
            converted_type: "DECIMAL",
            precision,
            scale,
          },
        ],
      },
    );
    return table(expected, server, "load", "users", path, ...BY_ID);
  };
  for (const precision of [9, 4, 12]) await load(0, precision, 2);
  assert.match(await load(1, 12, 1), /--allow types$/);
});

Deno.test("a new column follows the live and partition columns, which keep their places", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const expected = [["a", "1", "day", 7, "clicks", 4, "b", "2", "c", "3", "_status", 1]];
  const load = (server: { port: number }, code: number, columns: Columns): Promise<string> => {
    writeParquet(folder, "day=7/part.parquet", { id: [1n], ...columns });
    return table(code, server, "load", "users", folder.path, ...BY_ID, ...LIVE);
  };
  {
    await using server = await startServer({ flags: data.flags("always") });
    await ask(server, "HSET", "user:1", "clicks", "4");
    await load(server, 0, { a: [1] });
    assert.match(await load(server, 1, { b: [2], a: [1] }), /moves the column "a"/);
    await load(server, 0, { a: [1], b: [2] });
    await load(server, 0, { a: [1], b: [2], c: [3] });
    await load(server, 0, { a: [1], b: [2], c: [3] });
    await table(0, server, "verify", "users", folder.path);
  }
  await using server = await startServer({ flags: data.flags("always") });
  assert.deepEqual(await ask(server, "TABLE.GET", "users", "IDS", "1"), expected);
});

Deno.test("verify counts the rows whose live cells hide the file's", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const path = writeParquet(folder, "users.parquet", { id: ids(0, 5000), clicks: ids(0, 5000) });
  const live = LIVE.with(3, "clicks:int64,other:int64");
  await table(0, server, "load", "users", path, ...BY_ID, ...live);
  await ask(server, "HSET", "user:1", "other", "1");
  for (const id of ids(4950, 5010)) await ask(server, "HSET", `user:${id}`, "clicks", "1");
  const verify = ["verify", "users", path];
  assert.match(
    await table(0, server, ...verify),
    /\n {2}50 rows have live cells that hide the file's/,
  );
  await ask(server, "ACL", "SETUSER", "job", "on", ">pw", "+@all", "~users", "~mayfly-table:*");
  const restricted = await table(0, server, ...verify, ...login(folder, "job"));
  assert.match(restricted, /5000 rows equal.*\n.*needs permission to read the hashes/);
});
