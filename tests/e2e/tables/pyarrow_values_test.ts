// suite: long
// Loads the files of real Parquet writers, and compares each value with pyarrow's.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { currentBundle } from "../../../tools/build/server_bundle.ts";
import { serverCommand } from "../../../tools/build/server_command.ts";
import { needsFound, pythonWith } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const PYTHON = pythonWith("pyarrow", "pandas", "polars", "duckdb", "redis");

const NEEDS = needsFound(PYTHON !== null, "python3 module pyarrow");

async function runScript(name: string): Promise<void> {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const script = fileURLToPath(new URL(name, import.meta.url));
  const mayfly = serverCommand(`${ROOT}${await currentBundle(ROOT)}/main.js`);
  const { stdout, stderr } = await new Deno.Command(PYTHON!, {
    args: ["-B", script, `${server.port}`, folder.path, ...mayfly],
  }).output();
  assert.equal(new TextDecoder().decode(stdout).trim(), "ok", new TextDecoder().decode(stderr));
}

Deno.test(
  "import stores the values of pyarrow, pandas, Polars and DuckDB exactly",
  NEEDS,
  () => runScript("./pyarrow_values.py"),
);

Deno.test(
  "a versioned table returns the types and values of those writers, and they read its replies",
  NEEDS,
  () => runScript("./arrow_replies.py"),
);

Deno.test(
  "a table returns structs, maps and nested lists as pyarrow reads them",
  NEEDS,
  () => runScript("./nested_values.py"),
);

Deno.test(
  "both loaders take the times, intervals and mixed types that their writers meant",
  NEEDS,
  () => runScript("./writer_meanings.py"),
);

Deno.test(
  "an update converts values only exactly, and gives the table that a whole load would",
  NEEDS,
  () => runScript("./updated_values.py"),
);
