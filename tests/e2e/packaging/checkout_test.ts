// suite: long
// A checkout works wherever users put it, and with the line-ending settings of Git for Windows.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../support/servers/free_port.ts";
import { needs } from "../../support/needs.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { currentBundle } from "../../../tools/build/server_bundle.ts";

async function run(program: string, args: string[], cwd: string, more = {}): Promise<string> {
  const env = { NO_COLOR: "1", ...more };
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd, env }).output();
  const text = new TextDecoder().decode(stdout);
  assert.ok(success, `${args.join(" ")}\n${text}${new TextDecoder().decode(stderr)}`);
  return text;
}

async function withCopy(paths: string[], use: (folder: string) => Promise<void>): Promise<void> {
  const parent = await Deno.makeTempDir({ prefix: "mayfly-checkout-" });
  try {
    const folder = join(parent, "my prøjects", "mayfly");
    for (const path of paths) cpSync(ROOT + path, join(folder, path), { recursive: true });
    await use(folder);
  } finally {
    await Deno.remove(parent, { recursive: true });
  }
}

// The bundle is copied, because serve_task_test.ts builds one in such a path.
const BUNDLE = await currentBundle(ROOT);

for (
  const [how, tools] of Object.entries({
    "as a bundle": ["tools", BUNDLE],
    "without its tools": [],
  })
) {
  Deno.test(`the serve task keeps its data in a path with spaces and non-ASCII letters, ${how}`, () =>
    withCopy(["deno.json", "deno.lock", "package.json", "src", ...tools], async (folder) => {
      const ports = { MAYFLY_PORT: `${freePort()}`, MAYFLY_HTTP_PORT: `${freePort()}` };
      await run(
        Deno.execPath(),
        ["run", "-A", `${ROOT}tests/release/smoke_check.ts`],
        folder,
        ports,
      );
      const files = [...Deno.readDirSync(join(folder, "data"))];
      assert.ok(files.some(({ name }) => name.startsWith("snapshot-")));
    }));
}

Deno.test("the test task runs in a path with spaces and non-ASCII letters", () =>
  withCopy(["deno.json", "deno.lock", "package.json", "src", "tests", "tools"], async (folder) => {
    const args = ["task", "test", "support/launcher", "--filter", "runMayfly()"];
    assert.match(await run(Deno.execPath(), args, folder), /\n1 passed, 0 failed, 0 skipped\n$/);
  }));

Deno.test("a clone with core.autocrlf has the same bytes as the repository", needs("git"), () => {
  const files = ["tools/build/container_entry.sh", "src/main.ts", "tests/fixtures/redis-8.6.rdb"];
  return withCopy([".gitattributes", ...files], async (folder) => {
    const git = (...args: string[]) => run("git", ["-c", "core.autocrlf=true", ...args], folder);
    await git("init", "--quiet");
    await git("add", ".");
    await git("checkout-index", "--all", "--prefix=clone/");
    for (const path of files) {
      const cloned = Deno.readFileSync(join(folder, "clone", path));
      assert.ok(cloned.toHex() === Deno.readFileSync(ROOT + path).toHex(), `${path} has changed`);
    }
  });
});

Deno.test("a plain deno bench, which has no permissions, loads and runs the microbenchmarks", async () => {
  const output = await run(Deno.execPath(), ["bench", "--no-check", "--filter=rare word"], ROOT);
  assert.match(output, /^\| a rare word.* [nµm]s \|/m);
  assert.equal(output.match(/_bench\.ts$/gm)?.length, 4, output);
});
