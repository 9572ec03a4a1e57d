// suite: long
// The snippets of docs/features.md and docs/hashes.md, run in their order.
import assert from "node:assert/strict";
import { readPage } from "../../support/manual.ts";
import { needs, needsAll, needsFound, pythonWith } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { mayflyCommand, ROOT } from "../../support/servers/serve_task.ts";
import { startServer } from "../../support/servers/server.ts";

const PYTHON = pythonWith("pyarrow", "pandas", "redis");
const NEEDS = needsAll(needsFound(PYTHON !== null, "python3 module pyarrow"), needs("redis-cli"));

for (const path of ["docs/features.md", "docs/hashes.md"]) {
  Deno.test(`the snippets of ${path} print what it says`, NEEDS, () => checkSnippets(path));
}

async function checkSnippets(path: string): Promise<void> {
  using folder = new DataDirectory();
  await using server = await startServer();
  const page = readPage(path);
  const programs = {
    "mayfly": mayflyCommand(),
    "redis-cli": ["redis-cli", "-e", "-p", `${server.port}`],
  };
  const steps = [...page.matchAll(/^```(python|js|sh)\n([^]*?)^```$/gm)].flatMap(
    ([, kind, code]) => {
      const program = code.replace("6379", `${server.port}`);
      if (kind === "python") return program;
      if (kind === "js") {
        const command = [Deno.execPath(), "eval", "-q", "-c", `${ROOT}tests/deno.json`, program];
        return `subprocess.run(${JSON.stringify(command)}, check=True)`;
      }
      return code.trim().split("\n").map((line) => {
        const [name, ...words] = line.replace(/ +#.*|'/g, "").split(" ");
        const command = JSON.stringify([...programs[name as keyof typeof programs], ...words]);
        return `subprocess.run(${command}, check=True, stdout=sys.stderr)`;
      });
    },
  );
  const { success, stdout, stderr } = await new Deno.Command(PYTHON!, {
    args: ["-u", "-c", ["import subprocess, sys", ...steps].join("\n")],
    cwd: folder.path,
    env: { MAYFLY_PORT: `${server.port}`, NO_COLOR: "1" },
  }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
  const outputs = page.matchAll(/^(?:print\(.* {2}#|console\.log\(.* \/\/) (.*)$/gm);
  const printed = Array.from(outputs, ([, text]) => text);
  assert.deepEqual(new TextDecoder().decode(stdout).trim().split("\n"), printed);
}
