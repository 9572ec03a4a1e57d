// The tutorial, and the first requests of the README and the proxy's guide, run as printed. Only the
// ports, the data directory and the npx prefix are replaced.
import assert from "node:assert/strict";
import { type Example, examples, outputPattern, readPage } from "../../support/manual.ts";
import { needs, needsAll, needsPlatform, needsUnix, pythonWith } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { freePort } from "../../support/servers/free_port.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

const NPX = "npx --yes deno@2.9.6";
const SHELL = needsAll(needsUnix("a POSIX shell"), needs("curl"));
const PYTHON = pythonWith("openai");
const OPENAI = needsPlatform(PYTHON !== null, "the Python module openai (see .ci/run)");
const NUMPY_PYTHON = pythonWith("redis", "numpy");
const NUMPY = needsPlatform(
  NUMPY_PYTHON !== null,
  "the Python modules redis and numpy (see .ci/run)",
);

/** A reader's terminals, with their own ports and data directory. */
class Terminals implements AsyncDisposable {
  readonly tasks: ShellProcess[] = [];
  readonly data = Deno.makeTempDirSync();
  readonly #ports = Object.fromEntries(
    [6379, 7171, 7272, 8000].map((port) => [port, String(freePort())]),
  );
  /** The variables and functions that earlier commands have defined. */
  #definitions = "";

  localize(text: string): string {
    return text.replace(/\b\d{4}\b/g, (port) => this.#ports[port] ?? port)
      .replace(NPX, 'exec "$DENO"').replace(" data/", ` "${this.data}"/`);
  }

  /** Checks a command's output. A task keeps running, and may print further lines. */
  async type({ command, output }: Example, env: Record<string, string> = {}): Promise<void> {
    const line = this.localize(command), expected = outputPattern(this.localize(output));
    const process = new ShellProcess(this.#definitions + line, {
      MAYFLY_PORT: this.#ports[6379],
      MAYFLY_HTTP_PORT: this.#ports[7171],
      MAYFLY_PROXY_PORT: this.#ports[7272],
      MAYFLY_DATA_DIR: this.data,
      ...env,
    });
    if (command.startsWith(NPX)) {
      this.tasks.push(process);
      return await process.untilPrinted(new RegExp(`^${expected.join("\n(?:.*\n)*")}$`, "m"));
    }
    assert.equal(await process.exit, 0, `${command}\n${process.output}`);
    assert.match(process.output.trimEnd(), new RegExp(`^${expected.join("\n")}$`));
    if (/^\w+(=|\(\))/.test(line)) this.#definitions += `${line}\n`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.tasks.map((task) => task[Symbol.asyncDispose]()));
    Deno.removeSync(this.data, { recursive: true });
  }
}

function codeBlock(page: string, language: string, index: number = 0): string {
  return readPage(page).split(`\`\`\`${language}\n`)[index + 1].split("\n```")[0];
}

/** Runs a Python program of the README, whose last comment has its lines of output. */
async function runProgram(terminals: Terminals, python: string, index: number): Promise<void> {
  const program = codeBlock("README.md", "python", index);
  const output = program.split("  # ").at(-1)!.replaceAll(", then ", "\n");
  await terminals.type(
    { command: '"$PYTHON" -c "$PROGRAM"', output },
    { PYTHON: python, PROGRAM: terminals.localize(program) },
  );
}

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
  const [model, server] = terminals.tasks;

  const dashboard = terminals.localize(
    /<(http:\/\/127\.0\.0\.1:7171.*)>/.exec(readPage("docs/tutorial.md"))![1],
  );
  assert.match(await (await fetch(dashboard)).text(), /<title>.*mayfly/);
  const metrics = await (await fetch(new URL("/metrics", dashboard))).text();
  assert.match(metrics, /^mayfly_proxy_requests_total\{model="simulated",result="hit"\} 1$/m);

  await untilAnswerIsLogged(terminals.data);
  await terminals.type(steps[crash]);
  assert.notEqual(await server.exit, 0);
  assert.doesNotMatch(server.output, /stopping/);
  for (const step of steps.slice(crash + 1)) await terminals.type(step);
  assert.deepEqual(model.output.match(/^call \d+/gm), ["call 1"]);

  await t.step("the lines for real models differ only in the URL", () => {
    const withoutUrl = (line: string) => line.replace(/https?:\/\/[\w.:]+( +# \w+)?$/, "");
    for (const line of codeBlock("docs/tutorial.md", "sh").split("\n")) {
      assert.equal(withoutUrl(line), withoutUrl(steps[1].command));
    }
  });

  await t.step("the request in the proxy's guide misses, and then hits", async () => {
    const [[{ command, output }]] = examples("docs/proxy.md");
    await terminals.type({ command, output });
    await terminals.type({ command, output: "...\ncache-status: mayfly; hit...\n..." });
  });
});

Deno.test("the README's model call has the printed output", needsAll(SHELL, OPENAI), async () => {
  await using terminals = new Terminals();
  const [model, serve] = codeBlock("README.md", "sh").split("\n");
  await terminals.type({ command: model, output: "Simulated model ..." });
  await terminals.type({ command: serve, output: "... ready: ..." });
  await runProgram(terminals, PYTHON!, 1);
});

Deno.test("the README's matrix has the printed output", needsAll(SHELL, NUMPY), async () => {
  await using terminals = new Terminals();
  await terminals.type({ command: `${NPX} task serve`, output: "... ready: ..." });
  await runProgram(terminals, NUMPY_PYTHON!, 0);
});
