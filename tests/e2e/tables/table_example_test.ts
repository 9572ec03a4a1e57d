// suite: long
// The example that serves a trained model from a table.
import assert from "node:assert/strict";
import { type Need, needsAll, needsFound, needsUnix, pythonWith } from "../../support/needs.ts";
import { mayflyCommand } from "../../support/servers/serve_task.ts";
import { startServer } from "../../support/servers/server.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

const PYTHON: string | null = pythonWith("pyarrow", "pandas", "redis");
const NEEDS: Need = needsAll(
  needsFound(PYTHON !== null, "python3 module pyarrow"),
  needsUnix("a POSIX shell"),
);

Deno.test("feature_table.py serves its offline predictions, also when rerun", NEEDS, async () => {
  await using server = await startServer();
  for (let run = 0; run < 2; run++) {
    await using example = new ShellProcess('exec "$PYTHON" -B examples/feature_table.py', {
      PYTHON: PYTHON!,
      EXAMPLE_REDIS_URL: `redis://127.0.0.1:${server.port}`,
      EXAMPLE_MAYFLY: mayflyCommand().map((word) => `'${word}'`).join(" "),
    });
    assert.equal(await example.exit, 0, example.output);
    const [accuracy, ...steps] = example.output.trim().split("\n");
    assert.match(accuracy, /^The model classifies [78]\d%/);
    assert.deepEqual(
      steps,
      ["the load", "the refresh", "the rollback", "a streamed click"].map((step) =>
        `After ${step}: 10000 of 10000 served predictions equal the offline ones.`
      ),
    );
  }
});
