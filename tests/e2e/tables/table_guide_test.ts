// suite: long
// The snippets of docs/features.md, run in their order.
import assert from "node:assert/strict";
import { readPage } from "../../support/manual.ts";
import { needs, needsAll, needsFound, pythonWith } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { mayflyCommand } from "../../support/servers/serve_task.ts";
import { startServer } from "../../support/servers/server.ts";

const PYTHON = pythonWith("pyarrow", "pandas", "redis");
const NEEDS = needsAll(needsFound(PYTHON !== null, "python3 module pyarrow"), needs("redis-cli"));

Deno.test("the feature guide's snippets print what it says", NEEDS, async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const page = readPage("docs/features.md");
  const programs = {
    "mayfly": mayflyCommand(),
    "redis-cli": ["redis-cli", "-e", "-p", `${server.port}`],
  };
  const steps = [...page.matchAll(/^```(python|sh)\n([^]*?)^```$/gm)].flatMap(([, kind, code]) => {
    if (kind === "python") return code.replace("6379", `${server.port}`);
    return code.trim().split("\n").map((line) => {
      const [name, ...words] = line.replace(/ +#.*|'/g, "").split(" ");
      const command = JSON.stringify([...programs[name as keyof typeof programs], ...words]);
      return `subprocess.run(${command}, check=True, stdout=sys.stderr)`;
    });
  });
  const { success, stdout, stderr } = await new Deno.Command(PYTHON!, {
    args: ["-c", ["import subprocess, sys", ...steps].join("\n")],
    cwd: folder.path,
    env: { MAYFLY_PORT: `${server.port}` },
  }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
  const printed = Array.from(page.matchAll(/^print\(.* {2}# (.*)$/gm), ([, text]) => text);
  assert.deepEqual(new TextDecoder().decode(stdout).trim().split("\n"), printed);
});
