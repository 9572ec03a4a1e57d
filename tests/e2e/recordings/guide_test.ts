// suite: long
// The agent and the CI script of docs/recordings.md, with a real Ollama and git.
import assert from "node:assert/strict";
import { readPage } from "../../support/manual.ts";
import { needs, needsAll, needsPythonModule, pythonWith } from "../../support/needs.ts";
import { Ollama } from "../../support/proxy/real/model_servers.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { mayflyArguments } from "../../support/servers/serve_task.ts";
import { freePort } from "../../support/servers/server.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

const NEEDS = needsAll(needs("ollama"), needs("git"), needs("curl"), needsPythonModule("openai"));

Deno.test("the guide's tests replay from a clone, in another order", NEEDS, async () => {
  await using ollama = new Ollama();
  using root = new DataDirectory();
  await ollama.start();
  await ollama.create("llama3.2", { kind: "chat" });
  const ports = {
    MAYFLY_PORT: "0",
    MAYFLY_HTTP_PORT: `${freePort()}`,
    MAYFLY_PROXY_PORT: `${freePort()}`,
  };
  const readLocal = (path: string): string =>
    readPage(path)
      .replaceAll(":11434", `:${ollama.port}`)
      .replaceAll(":7171", `:${ports.MAYFLY_HTTP_PORT}`)
      .replaceAll(":7272", `:${ports.MAYFLY_PROXY_PORT}`)
      .replaceAll("python3", `"${pythonWith("openai")}" -B`)
      .replaceAll("mayfly serve", `"$DENO" '${mayflyArguments().join("' '")}' serve`);
  const page = readLocal("docs/recordings.md");
  const agent = readLocal("examples/test_agent.py");
  const [record, totals, script, miss] = page.matchAll(/^```\w+\n(.*?)\n```/gms).map((
    [, block],
  ) => block);
  const run = async (folder: string, commands: string, exitCode = 0): Promise<string> => {
    const shell = new ShellProcess(`set -e; cd "${root.path}/${folder}"\n${commands}`, ports);
    assert.equal(await shell.exit, exitCode, shell.output);
    return shell.output;
  };

  await run("", "git init first");
  Deno.writeTextFileSync(`${root.path}/first/test_agent.py`, agent);
  assert.ok((await run("first", script.replace(/.* &/, () => `${record} &`))).includes(totals));
  await run("first", "git add . && git -c user.name=a -c user.email=a@example.org commit -m tests");
  await run("", "git clone -c core.autocrlf=true first second");
  await ollama.stop();

  const order = ["weather", "unknown_model", "clock"].map((name) =>
    `test_agent.AgentTest.test_${name}`
  );
  const output = await run("second", script.replace("unittest", `unittest ${order.join(" ")}`));
  assert.match(output, /5 replayed, 0 misses, 0 unused files/);

  Deno.writeTextFileSync(`${root.path}/second/test_agent.py`, agent.replace("lunch", "dinner"));
  const swallowed = await run(
    "second",
    script.replace("unittest || status=1", "unittest || true"),
    1,
  );
  for (const part of miss.split("....")) assert.ok(swallowed.includes(part), swallowed);
});
