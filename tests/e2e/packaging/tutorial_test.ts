// The tutorial, and the first requests of the README and the proxy's guide, run as printed.
import assert from "node:assert/strict";
import { examples, readPage } from "../../support/manual.ts";
import { needs, needsAll, needsPlatform, needsUnix, pythonWith } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { codeBlock, runProgram, Terminals } from "../../support/servers/terminals.ts";

const SHELL = needsAll(needsUnix("a POSIX shell"), needs("curl"));
const PYTHON = pythonWith("openai");
const OPENAI = needsPlatform(PYTHON !== null, "the Python module openai (see .ci/run)");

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

Deno.test("the tutorial's commands have the printed output", SHELL, async (t) => {
  await using terminals = new Terminals();
  const steps = examples("docs/tutorial.md").flat();
  const crash = steps.findIndex(({ command }) => command.startsWith("kill -9 "));
  for (const step of steps.slice(0, crash)) await terminals.type(step);
  const askedAtMs = Date.now();
  const [model, server] = terminals.tasks;

  const dashboard = terminals.localize(
    /<(http:\/\/127\.0\.0\.1:7171.*)>/.exec(readPage("docs/tutorial.md"))![1],
  );
  assert.match(await (await fetch(dashboard)).text(), /<title>.*mayfly/);
  const metrics = await (await fetch(new URL("/metrics", dashboard))).text();
  assert.match(metrics, /^mayfly_proxy_requests_total\{model="simulated",result="hit"\} 1$/m);
  assert.deepEqual(model.output.match(/^call \d+/gm), ["call 1"]);

  await t.step("the request in the proxy's guide misses, and then hits", async () => {
    const [[{ command, output }]] = examples("docs/proxy.md");
    await terminals.type({ command, output });
    await terminals.type({ command, output: "...\ncache-status: mayfly; hit...\n..." });
  });

  await untilAnswerIsLogged(terminals.data);
  await terminals.type(steps[crash]);
  assert.notEqual(await server.exit, 0);
  assert.doesNotMatch(server.output, /stopping/);
  // A reader may have taken longer than the age from which an answer is checked.
  const aged = { MAYFLY_PROXY_REVALIDATE: "1s" };
  await terminals.type(steps[crash + 1], aged);
  await until("the answer is old", () => Date.now() > askedAtMs + 2000);
  for (const step of steps.slice(crash + 2)) await terminals.type(step);
  assert.deepEqual(model.output.match(/^call \d+/gm), ["call 1", "call 2"]);

  await t.step("the lines for real models differ only in the URL", () => {
    const withoutUrl = (line: string) => line.replace(/https?:\/\/[\w.:]+( +# \w+)?$/, "");
    for (const line of codeBlock("docs/tutorial.md", "sh").split("\n")) {
      assert.equal(withoutUrl(line), withoutUrl(steps[1].command));
    }
  });
});

Deno.test("the README's model call has the printed output", needsAll(SHELL, OPENAI), async () => {
  await using terminals = new Terminals();
  const [model, serve] = codeBlock("README.md", "sh", 1).split("\n");
  await terminals.type({ command: model, output: "Simulated model ..." });
  await terminals.type({ command: serve, output: "... ready: ..." });
  await runProgram(terminals, PYTHON!, 1);
});
