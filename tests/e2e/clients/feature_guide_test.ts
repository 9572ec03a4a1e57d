// suite: long
// The imports of docs/hashes.md keep a DataFrame's values, if they are read as that page says.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needsPlatform, pythonWith } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { mayflyCommand } from "../../support/servers/serve_task.ts";
import { startServer } from "../../support/servers/server.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

const SCRIPT = fileURLToPath(new URL("feature_guide_checks.py", import.meta.url));
const PYTHON = pythonWith("pyarrow", "pandas", "redis");
const PANDAS = needsPlatform(
  PYTHON !== null,
  "the Python modules pandas and pyarrow (see .ci/run)",
);

Deno.test("the feature guide's imports store what it says", PANDAS, async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 2 });
  await using checks = new ShellProcess('cd "$FOLDER" && exec "$PYTHON" -B "$SCRIPT"', {
    PYTHON: PYTHON!,
    SCRIPT,
    FOLDER: folder.path,
    GUIDE_PORT: String(server.port),
    GUIDE_COMMAND: JSON.stringify(mayflyCommand()),
  });
  assert.equal(await checks.exit, 0, checks.output);
  assert.match(checks.output, /^Ran [1-9]\d* test/m);
});
