// The refusal of a version of Deno that is too old.
import assert from "node:assert/strict";
import { oldDenoError, PYPI_VERSION, TESTED_VERSION } from "../../../src/runtime/deno_version.ts";
import { readPage } from "../../support/manual.ts";
import { mayflyArguments, ROOT } from "../../support/servers/serve_task.ts";

const SCRIPT = 'Object.defineProperty(Deno, "version", { value: { deno: "2.9.8" } })';
const AS_OLD = `--preload=data:text/javascript,${encodeURIComponent(SCRIPT)}`;

async function runDeno(args: string[]): Promise<[code: number, output: string]> {
  const command = new Deno.Command(Deno.execPath(), { args, cwd: ROOT });
  const { code, stdout, stderr } = await command.output();
  return [code, new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr)];
}

function refusalOf(task: string): string {
  return "Deno 2.9.8 is too old, 2.9.9 or later is needed. " +
    `Run \`npx --yes deno@${TESTED_VERSION} task ${task}\` or \`uvx deno@${PYPI_VERSION} task ${task}\`\n`;
}

Deno.test("oldDenoError() compares versions as numbers", () => {
  const old = ["1.46.30", "2.8.10", "2.9.8"];
  const versions = [...old, "2.9.9", "2.9.10+abc", "2.10.0", "3.0.0-rc.1"];
  assert.deepEqual(versions.filter((each) => oldDenoError(each) !== null), old);
});

Deno.test("the server and its subcommands refuse an old Deno with the commands that work", async () => {
  for (const [subcommand, task] of [["serve", "serve"], ["ping", "mayfly ping"]]) {
    const args = [...mayflyArguments(undefined, [AS_OLD]), subcommand, "--help"];
    assert.deepEqual(await runDeno(args), [1, `mayfly: ${refusalOf(task)}`]);
  }
});

Deno.test("the test runner and the build of the executable refuse an old Deno", async () => {
  const run = ["run", "-A", "--quiet", AS_OLD];
  assert.deepEqual(await runDeno([...run, "tools/gate/run_tests.ts", "test", "--list"]), [
    2,
    `cannot run the tests: ${refusalOf("test")}`,
  ]);
  assert.deepEqual(await runDeno([...run, "tools/build/compile.ts"]), [
    1,
    `mayfly: ${refusalOf("compile")}`,
  ]);
});

Deno.test("the manual and the image name the versions that a refusal prints", () => {
  for (const page of ["README.md", "docs/running.md"]) {
    const commands = new Set(readPage(page).match(/(?:npx --yes|uvx) deno@[\d.]+/g));
    assert.deepEqual([...commands].sort(), [
      `npx --yes deno@${TESTED_VERSION}`,
      `uvx deno@${PYPI_VERSION}`,
    ]);
  }
  assert.ok(readPage("tools/build/release_deno.txt").includes(`\ndeno==${PYPI_VERSION} `));
});
