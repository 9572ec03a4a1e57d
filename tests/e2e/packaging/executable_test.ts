// suite: long
// What `deno task compile` embeds, and how it fails.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { serverPermissions, V8_FLAGS } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, filesIn } from "../../../tools/build/server_bundle.ts";
import { readCompiledContents } from "../../support/servers/compiled_contents.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

/** What the Dockerfile copies into its build stage. */
function dockerSources(): string[] {
  return [...Deno.readTextFileSync(`${ROOT}Dockerfile`).matchAll(/^COPY (?!--from)(.+) \S+$/gm)]
    .flatMap(([, sources]) => sources.split(" "));
}

Deno.test("deno task compile embeds the bundle and its flags, and nothing else", async () => {
  const directory = await Deno.makeTempDir({ prefix: "mayfly compile " });
  try {
    for (const path of dockerSources()) {
      cpSync(ROOT + path, `${directory}/${path}`, { recursive: true });
    }
    const { code, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["task", "compile"],
      cwd: directory,
      // Deno stands in for denort, which cannot be downloaded everywhere. The result does not run.
      env: { DENORT_BIN: Deno.execPath(), NO_COLOR: "1" },
    }).output();
    assert.equal(code, 0, new TextDecoder().decode(stderr));
    const executable = [...Deno.readDirSync(`${directory}/dist`)].find(({ isFile }) => isFile)!;
    const { files, metadata } = readCompiledContents(`${directory}/dist/${executable.name}`);

    const root = `${directory}/`, folder = await currentBundle(root);
    const bundle = filesIn(root, folder).map((path) => path.slice(folder.length + 1));
    assert.ok(bundle.includes("threads/worker_thread.js.lines"), bundle.join());
    assert.deepEqual(files.toSorted(), bundle.toSorted());
    assert.deepEqual(metadata.v8_flags.slice(-V8_FLAGS.length), V8_FLAGS);
    for (const [name, values] of Object.entries(serverPermissions())) {
      assert.deepEqual(metadata.permissions[`allow_${name}`], values === true ? [] : values, name);
    }
    assert.equal(metadata.code_cache_key, null);
    assert.equal(metadata.permissions.allow_run, null);
    assert.deepEqual(metadata.unstable_config.features, ["net", "no-legacy-abort"]);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("deno task compile exits with 1 if it cannot build an executable", async () => {
  const { code, stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "tools/build/compile.ts", "/nonexistent/folder/mayfly"],
    cwd: ROOT,
    env: { DENORT_BIN: "/nonexistent/denort", NO_COLOR: "1" },
  }).output();
  assert.equal(code, 1);
  assert.doesNotMatch(new TextDecoder().decode(stdout), /^compiled/m);
});
