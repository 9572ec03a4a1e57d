// The executable and the container: what `deno task compile` embeds, and what the Dockerfile builds on.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { basename } from "node:path";
import { downloadHint } from "../../../tools/build/compile.ts";
import { serverPermissions, V8_FLAGS } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, filesIn } from "../../../tools/build/server_bundle.ts";
import { readCompiledContents } from "../../support/servers/compiled_contents.ts";
import { needsUnix } from "../../support/needs.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

/** What the Dockerfile copies into its build stage. */
function dockerSources(): string[] {
  return [...Deno.readTextFileSync(`${ROOT}Dockerfile`).matchAll(/^COPY (?!--from)(.+) \S+$/gm)]
    .flatMap(([, sources]) => sources.split(" "));
}

Deno.test("[long] deno task compile embeds the bundle and its flags, and nothing else", async () => {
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

    const root = `${directory}/`;
    const bundle = filesIn(root, await currentBundle(root)).map((path) => basename(path));
    assert.ok(bundle.includes("worker_thread.js"), bundle.join());
    assert.deepEqual(files.toSorted(), bundle);
    assert.deepEqual(metadata.v8_flags.slice(-V8_FLAGS.length), V8_FLAGS);
    for (const [name, values] of Object.entries(serverPermissions())) {
      assert.deepEqual(metadata.permissions[`allow_${name}`], values === true ? [] : values, name);
    }
    assert.equal(metadata.permissions.allow_run, null);
    assert.deepEqual(metadata.unstable_config.features, ["net", "no-legacy-abort"]);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("[long] deno task compile exits with 1 if it cannot build an executable", async () => {
  const { code, stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "tools/build/compile.ts", "/nonexistent/folder/mayfly"],
    cwd: ROOT,
    env: { DENORT_BIN: "/nonexistent/denort", NO_COLOR: "1" },
  }).output();
  assert.equal(code, 1);
  assert.doesNotMatch(new TextDecoder().decode(stdout), /^compiled/m);
});

Deno.test("downloadHint() explains how to supply the runtime, only after a failed download", () => {
  const said =
    "error sending request for url (.../release/v1.2.3/denort-x86_64-unknown-linux-gnu.zip)";
  assert.match(
    downloadHint(said, "1.2.3")!,
    /denort of Deno 1\.2\.3[^]*DENORT_BIN=\S+ deno task compile/,
  );
  assert.equal(downloadHint("TS2304 [ERROR]: Cannot find name 'x'.", "1.2.3"), null);
});

Deno.test("Dockerfile copies existing files, runs unprivileged and has a health check", async () => {
  const text = (await Deno.readTextFile(`${ROOT}Dockerfile`)).replace(/\\\n\s*/g, " ");
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  const of = (word: string) =>
    lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));
  const [build, last] = of("FROM");
  assert.match(build, / AS build$/);
  assert.doesNotMatch(last, /node|deno/, "the last stage holds the executable, not the tools");
  const ignored = await Deno.readTextFile(`${ROOT}.dockerignore`);
  for (const copy of of("COPY").filter((each) => !each.startsWith("--from="))) {
    for (const source of copy.split(" ").slice(0, -1)) {
      await Deno.stat(`${ROOT}${source}`);
      assert.ok(ignored.includes(`\n!${source}\n`), `${source} is ignored`);
    }
  }
  const { tasks } = JSON.parse(await Deno.readTextFile(`${ROOT}deno.json`));
  for (const run of of("RUN")) {
    const task = /deno task (\S+)/.exec(run)?.[1];
    if (task !== undefined) assert.ok(task in tasks, task);
  }
  // The version that the tests run with is the one that is compiled.
  assert.ok(of("RUN").some((run) => run.includes(`deno@${Deno.version.deno}`)));
  assert.deepEqual(of("USER"), ["mayfly"]);
  assert.deepEqual(of("ENTRYPOINT").map((each) => JSON.parse(each)), [[
    "sh",
    "/usr/local/lib/mayfly/container_entry.sh",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes",
  ]]);
  assert.match(of("HEALTHCHECK")[0], /CMD \["mayfly", "ping"\]$/);
  assert.deepEqual(of("STOPSIGNAL"), ["SIGTERM"]);
  assert.deepEqual(of("VOLUME"), ["/data"]);
  assert.ok(
    lines.indexOf("USER mayfly") < lines.findIndex((line) => line.startsWith("ENTRYPOINT")),
  );
});

Deno.test({
  name: "container_entry.sh raises the soft limit of open files to the hard one",
  ...needsUnix("a POSIX shell"),
  async fn() {
    const folder = await Deno.makeTempDir();
    try {
      await Deno.writeTextFile(`${folder}/mayfly`, "#!/bin/sh\nulimit -S -n\n", { mode: 0o755 });
      const limited = 'ulimit -S -n 100 && ulimit -H -n 200 && exec sh "$0" /nonexistent';
      const { stdout } = await new Deno.Command("sh", {
        args: ["-c", limited, `${ROOT}tools/build/container_entry.sh`],
        env: { PATH: `${folder}:${Deno.env.get("PATH")}` },
      }).output();
      assert.equal(new TextDecoder().decode(stdout), "200\n");
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});

Deno.test(
  "container_entry.sh passes a real memory limit to mayfly, unless the user has set one",
  needsUnix("a POSIX shell"),
  async () => {
    const folder = await Deno.makeTempDir();
    try {
      await Deno.writeTextFile(
        `${folder}/mayfly`,
        '#!/bin/sh\necho "${MAYFLY_MEMORY_LIMIT-none} $*"\n',
        { mode: 0o755 },
      );
      const run = async (limit: string, env: Record<string, string> = {}) => {
        await Deno.writeTextFile(`${folder}/limit`, limit);
        const { stdout } = await new Deno.Command("sh", {
          args: [
            `${ROOT}tools/build/container_entry.sh`,
            `${folder}/limit`,
            "wal",
            "verify",
            "a b",
          ],
          env: { ...env, PATH: `${folder}:${Deno.env.get("PATH")}` },
        }).output();
        return new TextDecoder().decode(stdout);
      };
      assert.equal(await run("268435456\n"), "268435456 wal verify a b\n");
      assert.equal(await run("9223372036854771712\n"), "none wal verify a b\n");
      assert.equal(
        await run("268435456\n", { MAYFLY_MEMORY_LIMIT: "1gb" }),
        "1gb wal verify a b\n",
      );
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);
