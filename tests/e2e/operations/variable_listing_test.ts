// suite: long
// The server lists its environment to find misspelled variables, if its launcher allows that.
import assert from "node:assert/strict";
import { needsUnix } from "../../support/needs.ts";
import { mayflyArguments } from "../../support/servers/serve_task.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";
import { shellLine } from "../packaging/program_run.ts";

const SHELL = needsUnix("a POSIX shell");
const SERVE = "serve --port 0 --http-port 0 --persistence off --workers 1";

async function startupLog(args: readonly string[]): Promise<string> {
  await using server = new ShellProcess(`exec "$DENO" ${shellLine(args)} ${SERVE}`, {
    MAYFLY_PASSWORD: "hunter2",
    MAYFLY_REQUIREPASS: "hunter2",
  });
  await server.untilPrinted(/ready: /);
  return server.output;
}

Deno.test("the task and the packages' flags warn about an unknown variable", SHELL, async () => {
  for (const args of [["task"], mayflyArguments()]) {
    const log = await startupLog(args);
    assert.deepEqual(log.match(/\w+(?= is not a setting)/g), ["MAYFLY_PASSWORD"]);
    assert.match(log, /WARN.*did you mean MAYFLY_REQUIREPASS/);
    assert.doesNotMatch(log, /hunter2/);
  }
});

Deno.test("a server that may not list its environment starts silently", SHELL, async () => {
  for (const flag of ["--quiet", "--deny-env=HOME"]) {
    const args = mayflyArguments().map((each) => each === "--ignore-env" ? flag : each);
    assert.doesNotMatch(await startupLog(args), /MAYFLY_PASSWORD/);
  }
});

Deno.test(
  "a password that is not UTF-8 is refused, although the list omits it",
  SHELL,
  async () => {
    await using server = new ShellProcess(
      `export MAYFLY_REQUIREPASS="$(printf 'a\\377')"
    exec "$DENO" ${shellLine(mayflyArguments())} ${SERVE}`,
    );
    await server.untilPrinted(/MAYFLY_REQUIREPASS/);
    assert.equal(await server.exit, 2);
  },
);
