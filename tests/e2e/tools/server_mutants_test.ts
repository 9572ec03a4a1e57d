// suite: long
// `deno task mutants` on this project: the mutant reaches the workers of a bundled server.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { findConditions } from "../../../tools/coverage/conditions.ts";
import { needs, needsAll, needsPlatform } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { runTask } from "./sample_project.ts";

const CHECKOUT = needsAll(needs("git"), needsPlatform(existsSync(`${ROOT}.git`), "a git checkout"));

Deno.test("an end-to-end test catches a mutant in the text protocol", CHECKOUT, async () => {
  using output = new DataDirectory();
  const path = "src/protocol/text_writer.ts";
  const { line } = findConditions(path, Deno.readTextFileSync(ROOT + path), 0)
    .find(({ text }) => text.includes("includesMessage"))!;
  const args = ["tcp/listening_test", "--in", `${path}:${line}`, "--output", output.path];
  const { stdout, stderr } = await runTask(ROOT, "mutants", ...args);
  assert.match(
    stdout,
    /^caught .*\n +tests\/e2e\/tcp\/listening_test\.ts failed$/m,
    stdout + stderr,
  );
});
