// suite: long
// `deno task serve` as a user runs it: from a bundle that follows the source, or from source where none can be built.
import assert from "node:assert/strict";
import { cpSync, existsSync } from "node:fs";
import { serverEntry } from "../../../tools/build/server_entry.ts";
import { assertSmokeCheck } from "./smoke_run.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

/** Code for each rewrite of the bundle to match. */
const REWRITTEN = 'import("./lazy.cjs"); console.log(class { #a() {} }); self.b = () => {};';

const RUNTIME_CHECKS = [
  "src/runtime/deno_version.ts",
  "src/runtime/version_rank.ts",
  "src/runtime/node/node_version.ts",
  "src/runtime/node/environment_access.ts",
];

/** Adds what a build needs besides `src/main.ts`. */
function addOtherModules(root: string): void {
  Deno.mkdirSync(`${root}src/threads`);
  Deno.mkdirSync(`${root}src/cli/sources`, { recursive: true });
  Deno.writeTextFileSync(`${root}src/cli/sources/aws_exports.ts`, "export const sdk = 1;");
  Deno.writeTextFileSync(`${root}src/lazy.cjs`, 'exports.os = require("node:os");');
  Deno.writeTextFileSync(`${root}src/runtime/node/preload.ts`, "self.b = () => {};");
}

/** A project with the real configuration in a folder whose name has a space and non-ASCII letters. */
async function withProject(paths: string[], use: (root: string) => Promise<void>): Promise<void> {
  const root = `${await Deno.makeTempDir({ prefix: "mayfly größe " })}/`;
  try {
    for (const path of ["deno.json", "deno.lock", "tools", ...paths]) {
      cpSync(ROOT + path, root + path, { recursive: true });
    }
    await use(root);
  } finally {
    await Deno.remove(root, { recursive: true });
  }
}

Deno.test("deno task serve serves from a bundle, with Lua, the dashboard and snapshots", () =>
  withProject(["src", "tests/support", "tests/release"], async (root) => {
    await assertSmokeCheck(root);
    assert.equal([...Deno.readDirSync(`${root}dist/serve`)].length, 1);
  }));

Deno.test("serverEntry() rebuilds after a change, and falls back to the source with the reason", () =>
  withProject(RUNTIME_CHECKS, async (root) => {
    const warnings: string[] = [];
    const entryOf = (code: string, rest = REWRITTEN) => {
      Deno.writeTextFileSync(`${root}src/main.ts`, code + rest);
      return serverEntry(root, (reason) => warnings.push(reason));
    };
    addOtherModules(root);
    const first = await entryOf("console.log(1234);"), second = await entryOf("console.log(5678);");
    assert.match(Deno.readTextFileSync(root + first), /1234/);
    assert.match(Deno.readTextFileSync(root + second), /5678/);
    Deno.writeTextFileSync(root + second, "reused");
    assert.equal(Deno.readTextFileSync(root + await entryOf("console.log(5678);")), "reused");
    assert.deepEqual(warnings, []);

    assert.equal(await entryOf("console.log(1234);", ""), "src/main.ts");
    assert.match(
      warnings.pop()!,
      /lazyImports\(\), plainMembers\(\), youngClosures\(\) matched nothing/,
    );
    assert.equal(await entryOf('import "./missing.ts";'), "src/main.ts");
    assert.match(warnings.pop()!, /^src\/main\.ts:1:\d+: .*Could not resolve "\.\/missing\.ts"/);
    assert.equal([...Deno.readDirSync(`${root}dist/serve`)].length, 2);
    Deno.removeSync(`${root}dist`, { recursive: true });
    Deno.writeTextFileSync(`${root}dist`, "no folder can be created here");
    assert.equal(await entryOf("console.log(1234);"), "src/main.ts");
    assert.equal(warnings.length, 1);
  }));

Deno.test("server_entry.ts announces a build, and removes only abandoned temporary folders", () =>
  withProject(RUNTIME_CHECKS, async (root) => {
    const start = async () => {
      const args = ["run", "-A", "--quiet", "tools/build/server_entry.ts"];
      const { stdout, stderr } = await new Deno.Command(Deno.execPath(), { args, cwd: root })
        .output();
      const log = new TextDecoder().decode(stderr);
      assert.match(
        new TextDecoder().decode(stdout),
        /^\S+ --ignore-env dist\/serve\/\w+\/main\.js\n$/,
        log,
      );
      return log;
    };
    const plant = (name: string, ageMinutes: number) => {
      const path = `${root}dist/serve/${name}`, at = new Date(Date.now() - ageMinutes * 60_000);
      Deno.mkdirSync(`${path}/threads`, { recursive: true });
      Deno.utimeSync(path, at, at);
      return path;
    };
    const temporaries = () =>
      Array.from(Deno.readDirSync(`${root}dist/serve`), ({ name }) => name).filter((name) =>
        name.endsWith(".tmp")
      );
    addOtherModules(root);
    Deno.writeTextFileSync(`${root}src/main.ts`, REWRITTEN);
    plant("abandoned.tmp", 60);
    plant("running.tmp", 1);
    // The running build is older than all the bundles that are kept.
    for (let i = 0; i < 8; i++) plant(`bundle${i}`, 0);

    const logs = await Promise.all([start(), start()]);
    assert.match(logs.join(""), /^(mayfly: building the server.*\n){1,2}$/);
    assert.deepEqual(temporaries(), ["running.tmp"]);

    const oldBundle = plant("old", 60);
    plant("running.tmp", 60);
    assert.equal(await start(), "");
    assert.deepEqual(temporaries(), []);
    assert.ok(existsSync(oldBundle));
  }));
