// `mayfly import` of a folder: parts, markers, partitions, and folders whose files are not the rows.
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { findTableParts } from "../../../src/cli/parquet/table_folder.ts";
import { LOCAL_FILES } from "../../../src/cli/sources/file_tree.ts";
import {
  hashesOf,
  ids,
  imports,
  USER_KEY,
  writeParquet,
} from "../../support/data/parquet_files.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

function touch(folder: DataDirectory, name: string): void {
  Deno.mkdirSync(dirname(`${folder.path}/${name}`), { recursive: true });
  Deno.writeTextFileSync(`${folder.path}/${name}`, "");
}

Deno.test("import reads parts and partitions, and passes over markers", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const first = "day=2027-01-02/_new=true/city=S%C3%A3o%2FPaulo 5%/zip=007/n=-3";
  const second = "day=1969-12-31/_new=false/city=__HIVE_DEFAULT_PARTITION__/zip=12/n=4";
  const time = "at=1970-01-01 00%3A01%3A00.250";
  writeParquet(folder, `${first}/${time}/part-0.snappy.parquet`, { id: [1n], x: [0.5] });
  writeParquet(folder, `${second}/at=1970-01-01T01%3A00%3A02%2B01/000000_0`, {
    id: [2n],
    x: [1.5],
  });
  writeParquet(folder, "_metadata", { id: [3n], x: [9.5] });
  writeParquet(folder, ".trash/part-0.parquet", { id: [4n], x: [9.5] });
  const markers = ["_SUCCESS", "._SUCCESS.crc", "_started_1", "_committed_1", "day_$folder$"];
  for (const name of [...markers, "README.md"]) touch(folder, name);
  const summary = await imports(0, server, folder.path, ...USER_KEY);
  assert.deepEqual(await hashesOf(server), {
    "user:1": {
      x: "0.5",
      day: "1798848000",
      _new: "1",
      city: "São/Paulo 5%",
      zip: "007",
      n: "-3",
      at: "60.25",
    },
    "user:2": { x: "1.5", day: "-86400", _new: "0", zip: "12", n: "4", at: "2" },
  });
  assert.match(summary, /day +date[^]*zip +string[^]* n +int64/);
  assert.equal(
    summary.split("\n").at(-1),
    `${folder.path}/.trash is hidden, and is left out` +
      `${folder.path}/README.md is not Parquet, and is left out`,
  );
});

Deno.test("import joins parts whose columns differ, and checks keys across them", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  writeParquet(folder, "part-9.parquet", { id: [1n], n: [2n ** 60n], x: [0.5], tag: ["a"] });
  writeParquet(folder, "part-10.parquet", { n: [2.5], id: [2n] });
  const summary = await imports(0, server, folder.path, ...USER_KEY);
  assert.match(summary, / n +int64 or float64, 0 nulls\n {2}x +float64, 1 null/);
  assert.deepEqual(await hashesOf(server), {
    "user:1": { n: "1152921504606846976", x: "0.5", tag: "a" },
    "user:2": { n: "2.5", x: "nan" },
  });
  await imports(0, server, folder.path, ...USER_KEY, "--latest", "n");
  writeParquet(folder, "part-11.parquet", { id: [1n] });
  assert.match(await imports(1, server, folder.path, ...USER_KEY), /row 1 of .*part-11.* repeated/);
});

Deno.test("import sends the rows of small parts together", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  for (const id of ids(0, 30)) writeParquet(folder, `n=${id}/0.parquet`, { id: [id], x: [0.5] });
  await imports(0, server, folder.path, ...USER_KEY);
  assert.match(`${await ask(server, "INFO", "commandstats")}`, /cmdstat_hsetrows:calls=1,/);
  const expected = ids(0, 30).map((id) => [`user:${id}`, { x: "0.5", n: `${id}` }]);
  assert.deepEqual(await hashesOf(server), Object.fromEntries(expected));
});

Deno.test("import refuses a folder whose files are not its rows", async () => {
  const cases = [
    ["_temporary/0/part", "", /_temporary shows that a job has not finished/],
    ["data/day=1/.spark-staging-5/part", "", /has not finished/],
    ["_started_7", "", /_started_7 shows that a job has not finished/],
    ["data/day=1/empty.parquet", "", /empty\.parquet cannot be read: .* unfinished/],
    ["_delta_log/0.json", "", /is a Delta table/],
    ["data/_delta_log/0.json", "/data/day=1", /is a Delta table/],
    [".hoodie/hoodie.properties", "", /is a Hudi table/],
    ["metadata/v1.metadata.json", "", /is an Iceberg table/],
    ["metadata/v1.metadata.json", "/data", /is an Iceberg table/],
    ["_spark_metadata/0", "", /is a Spark stream/],
    ["data/_spark_metadata/0", "/data/day=1", /is a Spark stream/],
    ["data/day=1/.part-1.parquet.Xa81Qz", "", /Xa81Qz is a temporary file/],
    ["data/day=1/.part-0.parquet.Xa81Qz", "", /Xa81Qz is a temporary file/],
    ["data/day=1/part-1.parquet.6eF5b5da", "", /6eF5b5da is a temporary file/],
    ["data/day=1/000001_0._COPYING_", "", /_COPYING_ is a temporary file/],
    ["data/day=1/.000001_0.crc", "", /checksum of 000001_0, which is missing/],
    ["data/day=1/part-1.parquet.md5", "", /checksum of part-1\.parquet, which is missing/],
    ["data/.~tmp~/part", "", /has not finished/],
    ["_old/day=1/part-0.parquet", "", /_old.*part-0\.parquet is Parquet under a hidden name/],
    ["data/.part-1.parquet", "", /is Parquet under a hidden name/],
    ["other/_SUCCESS", "/other", /has no Parquet files/],
  ] as const;
  for (const [marker, inner, message] of cases) {
    using folder = new DataDirectory();
    writeParquet(folder, "data/day=1/part-0.parquet", { id: [1n], x: [0.5] });
    touch(folder, marker);
    assert.match(await imports(1, { port: 1 }, folder.path + inner, ...USER_KEY), message);
  }
});

Deno.test("findTableParts() tells parts from their copies and from the files that describe them", () => {
  using folder = new DataDirectory();
  const names = [
    "_NULL_/a",
    "a.parquet",
    "b.parquet.gzip",
    "c.parquet.007",
    "v=1.tmp/d.pq.parquet",
  ];
  const parts = names.map((name) => writeParquet(folder, name, { id: [1n] }));
  const others = [".a.parquet.crc", "._a.parquet", "a.parquet.md5", "all.md5", "x.parquet.json"];
  for (const name of others) Deno.writeTextFileSync(`${folder.path}/${name}`, "text");
  Deno.symlinkSync("nothing", `${folder.path}/.#lock`);
  const find = (): string[] =>
    findTableParts(LOCAL_FILES, folder.path, () => {}).parts.map(({ path }) => path);
  assert.deepEqual(find().sort(), parts);
  Deno.writeTextFileSync(`${folder.path}/_committed_1`, '{"added":["a.parquet"],"removed":["z"]}');
  assert.equal(find().length, parts.length);
  Deno.mkdirSync(`${folder.path}/v=2`);
  assert.throws(find, /the partition .*v=2 is empty: finish the copy/);
  Deno.writeTextFileSync(`${folder.path}/v=2/_SUCCESS`, "");
  Deno.copyFileSync(parts[1], `${parts[1]}.bak`);
  assert.throws(find, /a\.parquet\.bak is a temporary file or a copy of a part/);
  Deno.renameSync(`${parts[1]}.bak`, `${folder.path}/z`);
  assert.throws(find, /_committed_1 shows that a job has replaced z/);
});

Deno.test("import names a file that is missing, truncated, encrypted or of another format", async () => {
  using folder = new DataDirectory();
  const path = writeParquet(folder, "t.parquet", { id: [1n], x: [0.5] });
  const whole = Deno.readFileSync(path);
  const text = (value: string): Uint8Array => new TextEncoder().encode(value);
  const cases = [
    [whole.subarray(0, -1), /has no Parquet footer/],
    [text("id,x\n1,0.5\n"), /is CSV, not Parquet/],
    [text("PAR1"), /has no Parquet footer/],
    [text("PARE....PARE"), /it is encrypted/],
    [text("PAR1....PAR1"), /its footer has a wrong length/],
  ] as const;
  for (const [bytes, message] of cases) {
    Deno.writeFileSync(path, bytes);
    assert.match(await imports(1, { port: 1 }, path, ...USER_KEY), message);
  }
  assert.match(
    await imports(1, { port: 1 }, `${path}x`, ...USER_KEY),
    /t\.parquetx cannot be read/,
  );
});
