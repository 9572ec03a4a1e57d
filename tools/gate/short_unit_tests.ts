// The test module that plain `deno test` runs: the unit tests of `deno task test`.
//
// Excluding the long files in deno.json would also keep them from being run by name. Each folder
// gets its own process, as in the task, because the tests of different folders cannot share a thread.
import assert from "node:assert/strict";
import { ROOT } from "../build/runtime_flags.ts";
import { gateSteps } from "./gate_steps.ts";
import { findTestFiles } from "./test_suites.ts";

const files = findTestFiles(ROOT, "tests/unit");

for (const { name, args } of gateSteps({ mode: "test", paths: [], title: undefined }, files)) {
  Deno.test(name, async () => {
    const child = new Deno.Command(Deno.execPath(), { args: [...args], cwd: ROOT }).spawn();
    assert.ok((await child.status).success, `see above, or run \`deno task test ${name}\``);
  });
}
