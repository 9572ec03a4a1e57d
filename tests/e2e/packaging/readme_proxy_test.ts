// The README's second job, and the first request of the proxy's guide, run as printed.
import assert from "node:assert/strict";
import { examples, readPage } from "../../support/manual.ts";
import {
  type Need,
  needs,
  needsAll,
  needsPlatform,
  needsUnix,
  pythonWith,
} from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { codeBlock, runProgram, Terminals } from "../../support/servers/terminals.ts";

const SHELL: Need = needsAll(needsUnix("a POSIX shell"), needs("curl"));
const PYTHON: string | null = pythonWith("openai");
const OPENAI: Need = needsPlatform(PYTHON !== null, "the Python module openai (see .ci/run)");
const [MODEL, SERVE]: string[] = codeBlock("README.md", "sh", 1).split("\n");

async function startServer(terminals: Terminals): Promise<void> {
  // On a busy machine, a test can pause for longer than the age from which an answer is checked.
  const env = { MAYFLY_PROXY_REVALIDATE: "1d" };
  await terminals.type({ command: SERVE, output: "... ready: ..." }, env);
}

Deno.test("the request in the proxy's guide misses, and then hits", SHELL, async () => {
  await using terminals = new Terminals();
  await terminals.type({ command: MODEL, output: "Simulated model ..." });
  await startServer(terminals);
  const [[{ command, output }]] = examples("docs/proxy.md");
  await terminals.type({ command, output });
  await terminals.type({ command, output: "...\ncache-status: mayfly; hit...\n..." });
});

Deno.test(
  "the README's model runs once, also across a crash",
  needsAll(SHELL, OPENAI),
  async () => {
    await using terminals = new Terminals();
    await terminals.type({ command: MODEL, output: "Simulated model ..." });
    await startServer(terminals);
    await runProgram(terminals, PYTHON!, 1);
    const [model, server] = terminals.tasks;

    const readme = readPage("README.md");
    const dashboard = terminals.localize(/<(http:\/\/127\.0\.0\.1:7171.*?)>/.exec(readme)![1]);
    assert.match(await (await fetch(dashboard)).text(), /<title>.*mayfly/);

    await untilAnswerIsLogged(terminals.data);
    await terminals.type({ command: /`(kill -9 .*?)`/.exec(readme)![1], output: "" });
    assert.notEqual(await server.exit, 0);
    assert.doesNotMatch(server.output, /stopping/);
    await startServer(terminals);
    await runProgram(terminals, PYTHON!, 1, "mayfly; hit; ...\nmayfly; hit; ...");
    assert.deepEqual(model.output.match(/^call \d+/gm), ["call 1"]);
  },
);

/** A crash loses the last milliseconds of writes. No reader is that fast, but a test is. */
async function untilAnswerIsLogged(data: string): Promise<void> {
  await until(
    "the WAL has the answer",
    () =>
      [...Deno.readDirSync(data)].some(({ name }) =>
        name.endsWith(".log") && Deno.readTextFileSync(`${data}/${name}`).includes("Answer 1")
      ),
  );
}
