// suite: long
// `deno task serve` as a user runs it: from a bundle that follows the source, or from source where none can be built.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { serverEntry } from "../../../tools/build/server_entry.ts";
import { assertSmokeCheck } from "./smoke_run.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

/** Code for each rewrite of the bundle to match. */
const REWRITTEN = 'import("./lazy.cjs"); console.log(class { #a() {} });';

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
  withProject([], async (root) => {
    const warnings: string[] = [];
    const entryOf = (code: string, rest = REWRITTEN) => {
      Deno.writeTextFileSync(`${root}src/main.ts`, code + rest);
      return serverEntry(root, (reason) => warnings.push(reason));
    };
    Deno.mkdirSync(`${root}src/threads`, { recursive: true });
    Deno.writeTextFileSync(`${root}src/lazy.cjs`, 'exports.os = require("node:os");');
    const first = await entryOf("console.log(1234);"), second = await entryOf("console.log(5678);");
    assert.match(Deno.readTextFileSync(root + first), /1234/);
    assert.match(Deno.readTextFileSync(root + second), /5678/);
    Deno.writeTextFileSync(root + second, "reused");
    assert.equal(Deno.readTextFileSync(root + await entryOf("console.log(5678);")), "reused");
    assert.deepEqual(warnings, []);

    assert.equal(await entryOf("console.log(1234);", ""), "src/main.ts");
    assert.match(
      warnings.pop()!,
      /lazyImports\(\), lazyRequire\(\), plainMembers\(\) matched nothing/,
    );
    assert.equal(await entryOf('import "./missing.ts";'), "src/main.ts");
    assert.equal([...Deno.readDirSync(`${root}dist/serve`)].length, 2);
    Deno.removeSync(`${root}dist`, { recursive: true });
    Deno.writeTextFileSync(`${root}dist`, "no folder can be created here");
    assert.equal(await entryOf("console.log(1234);"), "src/main.ts");
    assert.equal(warnings.length, 2);
  }));
