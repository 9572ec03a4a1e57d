// suite: long
// Sources that are not Parquet: their refusals, and the recipes of the guide and of those refusals.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { readPage } from "../../support/manual.ts";
import { imports, USER_KEY } from "../../support/data/parquet_files.ts";
import { BY_ID, table } from "../../support/data/versioned_tables.ts";
import { needsAll, needsFound, needsUnix, pythonWith } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { mayflyCommand, ROOT } from "../../support/servers/serve_task.ts";
import { startServer } from "../../support/servers/server.ts";

const NO_SERVER = { port: 1 };
const TABLES_PYTHON = pythonWith("pyarrow", "pandas", "polars", "duckdb");
const LAKE_PYTHON = pythonWith("deltalake", "pyiceberg");
const FEAST_PYTHON = pythonWith("feast");
const USERS =
  'import pyarrow as pa; users = pa.table({"user_id": [7, 8], "zip": ["00123", "00456"]})';
const OLD_USERS = 'users.set_column(1, "zip", [["old", "old"]])';

/** For each recipe of the guide: its Python, a program that writes its source, and the row with the ID. */
const RECIPES: Record<string, [string | null, string, string, unknown]> = {
  "CSV": [TABLES_PYTHON, 'open("users.csv", "w").write("user_id,zip\\n7,00123\\n")', "7", "00123"],
  ".npy": [
    TABLES_PYTHON,
    'import numpy; numpy.save("items.npy", numpy.float32([[1, 2], [3, 4]]))',
    "1",
    ["3", "4"],
  ],
  "DataFrame": [
    TABLES_PYTHON,
    `open("features.py", "w").write('${USERS}\\ndef build(): return users.to_pandas()')`,
    "7",
    "00123",
  ],
  "Delta": [
    LAKE_PYTHON,
    `${USERS}; from deltalake import write_deltalake
for rows in ${OLD_USERS}, users: write_deltalake("users_delta", rows, mode="overwrite")`,
    "7",
    "00123",
  ],
  "Iceberg": [
    LAKE_PYTHON,
    `${USERS}; from pyiceberg.catalog import load_catalog
catalog = load_catalog("default")
catalog.create_namespace("db")
table = catalog.create_table("db.users", users.schema)
table.append(${OLD_USERS})
table.overwrite(users)`,
    "7",
    "00123",
  ],
  "Feast": [
    FEAST_PYTHON,
    `import pandas as pd
from feast import Entity, FeatureStore, FeatureView, Field, FileSource
from feast.types import String
open("feature_store.yaml", "w").write("project: shop\\nprovider: local\\nregistry: registry.db\\nonline_store: null")
times = pd.to_datetime(["2026-01-02", "2026-01-01"], utc=True)
pd.DataFrame({"user_id": 7, "zip": ["00123", "old"], "event_timestamp": times}).to_parquet("events.parquet")
user = Entity(name="user", join_keys=["user_id"])
source = FileSource(path="events.parquet", timestamp_field="event_timestamp")
FeatureStore(".").apply([user, FeatureView(name="users", entities=[user], schema=[Field(name="zip", dtype=String)], source=source)])`,
    "7",
    "00123",
  ],
};

async function run(cwd: string, env: Record<string, string>, ...command: string[]) {
  const [program, ...args] = command;
  const { success, stderr } = await new Deno.Command(program, { args, cwd, env }).output();
  return { success, stderr: new TextDecoder().decode(stderr) };
}

for (const [name, [python, setup, id, value]] of Object.entries(RECIPES)) {
  const need = needsAll(
    needsUnix("sh"),
    needsFound(python !== null, `Python's libraries for ${name}`),
  );
  Deno.test(
    `the guide's recipe for ${name} loads its rows, and only after success`,
    need,
    async () => {
      using folder = new DataDirectory();
      await using server = await startServer();
      const recipe = /^```bash\n([^]*?)^```$/m.exec(readPage("docs/features.md"))![1].split("\n\n")
        .find((text) => text.split("\n")[0].includes(name))!;
      const words = mayflyCommand().map((word) => `'${word}'`).join(" ");
      const script = `python() { "${python}" "$@"; }; mayfly() { ${words} "$@"; }\n${recipe}`;
      const env = {
        MAYFLY_PORT: `${server.port}`,
        AWS_EC2_METADATA_DISABLED: "true",
        FEAST_USAGE: "False",
        PYICEBERG_CATALOG__DEFAULT__URI: `sqlite:///${folder.path}/catalog.db`,
        PYICEBERG_CATALOG__DEFAULT__WAREHOUSE: pathToFileURL(folder.path).href,
      };
      const failed = await run(folder.path, env, "sh", "-c", script);
      assert.ok(!failed.success && !failed.stderr.includes("mayfly:"), failed.stderr);
      for (const command of [[python!, "-c", setup], ["sh", "-c", script]]) {
        const { success, stderr } = await run(folder.path, env, ...command);
        assert.ok(success, stderr);
      }
      const [tableName] = await ask(server, "TABLE.LIST") as string[];
      const column = tableName === "items" ? "vector" : "zip";
      const rows = await ask(server, "TABLE.GET", tableName, "COLUMNS", "1", column, "IDS", id);
      assert.deepEqual(rows, [[column, value]]);
    },
  );
}

Deno.test(
  "the example turns a Delta table's change feed into an update",
  needsFound(LAKE_PYTHON !== null, "python3 module deltalake"),
  async () => {
    using folder = new DataDirectory();
    await using server = await startServer();
    const python = async (...args: string[]): Promise<void> => {
      const { success, stderr } = await run(folder.path, {}, LAKE_PYTHON!, ...args);
      assert.ok(success, stderr);
    };
    await python(
      "-c",
      `${USERS}; import pyarrow.parquet as pq; from deltalake import DeltaTable, write_deltalake
pq.write_table(users, "night.parquet")
write_deltalake("delta", users, configuration={"delta.enableChangeDataFeed": "true"})
DeltaTable("delta").update(new_values={"zip": "changed"})
DeltaTable("delta").delete("user_id = 8")
write_deltalake("delta", pa.table({"user_id": [7, 9], "zip": ["last", None]}), mode="overwrite")
DeltaTable("delta").update(new_values={"user_id": 10}, predicate="user_id = 9")`,
    );
    const [night, changes, gone] = ["night", "changes", "gone"]
      .map((name) => `${folder.path}/${name}.parquet`);
    await table(0, server, "load", "users", night, "--key", "user_id");
    const example = `${ROOT}examples/delta_changes.py`;
    for (const servedVersion of ["0", "4"]) {
      await python(example, "delta", "user_id", servedVersion);
      await table(0, server, "update", "users", changes, "--delete", gone);
      const rows = await ask(server, "TABLE.GET", "users", "IDS", "7", "8", "9", "10");
      assert.deepEqual(rows, [["zip", "last"], null, null, ["zip", null]]);
    }
    await assert.rejects(python(example, "delta", "user_id", "5"), /has no version 5/);
  },
);

Deno.test(
  "a refusal names a file's format, whatever its name, and a recipe that converts it",
  needsFound(TABLES_PYTHON !== null, "python3 module pyarrow"),
  async () => {
    using folder = new DataDirectory();
    await using server = await startServer();
    const writers = {
      "CSV": "rows.write_csv(PATH)",
      "JSON": "rows.write_ndjson(PATH)",
      "Arrow or Feather": "rows.write_ipc(PATH)",
      "an Arrow stream": "rows.write_ipc_stream(PATH)",
      "a NumPy array (.npy)": 'numpy.save(open(PATH, "wb"), numpy.ones((2, 3), "f4"))',
    };
    const start = 'import duckdb, numpy, pandas, polars; PATH = "rows"\n' +
      'rows = polars.DataFrame({"id": [0, 1], "x": [0.5, 2]})\n';
    const python = async (code: string): Promise<void> => {
      const { success, stderr } = await run(folder.path, {}, TABLES_PYTHON!, "-c", start + code);
      assert.ok(success, stderr);
    };
    const path = `${folder.path}/rows`;
    for (const [format, writer] of Object.entries(writers)) {
      await python(writer);
      const refusal = await table(1, server, "load", "t", path, ...BY_ID);
      assert.ok(refusal.includes(`it is ${format}, not Parquet`), refusal);
      assert.equal(await imports(1, server, path), refusal);
      await python(refusal.split("in Python with ")[1]);
      const converted = `${folder.path}/out.parquet`;
      assert.match(await table(0, server, "load", "t", converted, ...BY_ID, "--force"), /2 rows/);
    }
  },
);

Deno.test("a refusal names compressed text, and the text files of a folder", async () => {
  using folder = new DataDirectory();
  Deno.writeFileSync(`${folder.path}/part-0.csv.gz`, Uint8Array.of(0x1f, 0x8b, 8));
  for (const path of [folder.path, `${folder.path}/part-0.csv.gz`]) {
    assert.match(await table(1, NO_SERVER, "load", "t", path, ...BY_ID), /is CSV, .*read_csv/);
  }
});

Deno.test("a pipe is refused without being opened", needsUnix("mkfifo"), async () => {
  using folder = new DataDirectory();
  await run(folder.path, {}, "mkfifo", "rows");
  const path = `${folder.path}/rows`;
  const message = /it is a pipe .*write a file, and load it only after success/;
  assert.match(await table(1, NO_SERVER, "load", "t", path, ...BY_ID), message);
  assert.match(await imports(1, NO_SERVER, path, ...USER_KEY), message);
});

Deno.test("another URL is refused by its scheme, without its secrets", async () => {
  const cases = {
    "https://user:secret@127.0.0.1/a?signature=secret": /with https:\/\/.*download it/,
    "gs://secret/a": /with gs:\/\/.*download it/,
    "s3a://secret/a": /write s3:\/\/ instead/,
  };
  for (const [url, message] of Object.entries(cases)) {
    const refusal = await table(1, NO_SERVER, "load", "t", url, ...BY_ID);
    assert.match(refusal, message);
    assert.doesNotMatch(refusal, /secret/);
    assert.equal(await imports(1, NO_SERVER, url), refusal);
  }
});
