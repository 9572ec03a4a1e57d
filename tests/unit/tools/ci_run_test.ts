// `.ci/run` runs the checks and both test tasks, and adds up their totals.
import assert from "node:assert/strict";
import { NODE_VERSION_TESTED } from "../../../src/runtime/node/node_version.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

/** Runs the script's last part, which follows the installation, with a Deno that runs these shell commands. */
async function run(
  test: string,
  long: string,
  lineCount = 1,
  check = "echo 0 passed, 0 failed, 0 skipped",
  onNode = "echo 0 passed, 0 failed, 0 skipped",
): Promise<[code: number, ...lastLines: string[]]> {
  const script = Deno.readTextFileSync(`${ROOT}.ci/run`);
  const deno = `pinned_deno() { case "$1 $2" in
    "task check") ${check};;
    "task test:short") ${test};;
    "task test:all") ${onNode};;
    "task test:long") ${long};; esac; }`;
  const { code, stdout } = await new Deno.Command("bash", {
    args: ["-euo", "pipefail", "-c", `${deno}\n${script.slice(script.indexOf("# All tasks"))}`],
    env: { MAYFLY_RUNTIME: "deno", tested_node: "tested" },
  }).output();
  return [code, ...new TextDecoder().decode(stdout).trimEnd().split("\n").slice(-lineCount)];
}

Deno.test(".ci/run ends with the total of all tasks, and fails if any does", {
  ...needsAll(needsUnix("a POSIX shell"), needs("bash")),
}, async () => {
  const good = "echo progress; echo 5 passed, 0 failed, 1 skipped";
  const bad = "echo 3 passed, 2 failed, 0 skipped; return 1";
  assert.deepEqual(await run(good, good), [0, "10 passed, 0 failed, 2 skipped"]);
  assert.deepEqual(await run(bad, good), [1, "8 passed, 2 failed, 1 skipped"]);
  assert.deepEqual(await run(good, bad), [1, "8 passed, 2 failed, 1 skipped"]);
  assert.deepEqual(await run(good, good, 1, bad), [1, "13 passed, 2 failed, 2 skipped"]);
  assert.deepEqual(await run(good, good, 1, good, bad), [1, "18 passed, 2 failed, 3 skipped"]);
  const named = `echo "repeat with: $MAYFLY_RUNTIME \${PATH%%:*}"; ${good}`;
  assert.equal((await run(good, good, 2, good, named))[1], "repeat with: node tested");
  const reported = `printf 'slowest: a\\nFAILED a\\n  why\\n'; ${bad}`;
  assert.deepEqual(await run(reported, good, 3), [
    1,
    "FAILED a",
    "  why",
    "8 passed, 2 failed, 1 skipped",
  ]);
  assert.deepEqual(await run(good, "echo no total"), [1, "5 passed, 1 failed, 1 skipped"]);
  assert.deepEqual(await run(`${good}; return 9`, good), [1, "10 passed, 1 failed, 2 skipped"]);
});

Deno.test(".ci/run installs the newest tested Node.js", () => {
  const script = Deno.readTextFileSync(`${ROOT}.ci/run`);
  assert.ok(script.includes(` node_version=${NODE_VERSION_TESTED}\n`));
});
