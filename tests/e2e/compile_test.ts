// The executable and the container: what `deno task compile` embeds, and what the Dockerfile builds on.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { compileArguments, downloadHint } from "../../tools/compile.ts";
import { LATE_PARTS, THREAD_ENTRIES } from "../../tools/layout_rules.ts";
import { readCompiledContents } from "../support/compiled_contents.ts";
import { needsUnix } from "../support/needs.ts";
import { permissionFlags, readServeTask, ROOT } from "../support/serve_task.ts";

/** What the Dockerfile copies into its build stage. */
function dockerSources(): string[] {
  return [...Deno.readTextFileSync(`${ROOT}Dockerfile`).matchAll(/^COPY (?!--from)(.+) \S+$/gm)]
    .flatMap(([, sources]) => sources.split(" "));
}

/** Files below `folder` that exist at run time: all but modules of types and WebAssembly text. */
function runTimeFiles(folder: string): string[] {
  return [...Deno.readDirSync(ROOT + folder)].flatMap(({ name, isDirectory }) => {
    const path = `${folder}/${name}`;
    if (isDirectory) return runTimeFiles(path);
    if (/\.(?:wat|d\.ts)$/.test(name)) return [];
    const code = /^(?:export )?(?:const|let|class|function|async|await)\b/m;
    return !name.endsWith(".ts") || code.test(Deno.readTextFileSync(ROOT + path)) ? [path] : [];
  });
}

Deno.test("[long] deno task compile embeds the whole server and its settings, and nothing else", async () => {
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
    const [executable] = Deno.readDirSync(`${directory}/dist`);
    const { files, metadata } = readCompiledContents(`${directory}/dist/${executable.name}`);

    assert.deepEqual(runTimeFiles("src").filter((path) => !files.includes(path)), []);
    for (const part of ["/liblua5.1.wasm", "/uPlot.iife.min.js", "/commander/", "/nats-core/"]) {
      assert.ok(files.some((path) => path.includes(part)), `${part} is not embedded`);
    }
    const isForeign = (path: string) =>
      !/^(?:src|\.deno_compile_node_modules)\//.test(path) || /\/(?:fast-check|wabt)\//.test(path);
    assert.deepEqual(files.filter(isForeign), []);

    const flags = permissionFlags(readServeTask());
    for (const [name, list] of flags.map((flag) => flag.slice(2).split(/=(.*)/))) {
      const values = list?.split(",") ?? [];
      if (name === "v8-flags") assert.deepEqual(metadata.v8_flags.slice(-values.length), values);
      else assert.deepEqual(metadata.permissions[name.replace("-", "_")], values, name);
    }
    assert.equal(metadata.permissions.allow_run, null);
    const { unstable } = JSON.parse(Deno.readTextFileSync(`${ROOT}deno.json`));
    assert.deepEqual(metadata.unstable_config.features.toSorted(), unstable.toSorted());
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("every thread that main.ts starts is one of the layout's entries", () => {
  const text = Deno.readTextFileSync(`${ROOT}src/main.ts`);
  const started = [.../spawnThread\(\s*entry: ([^,]+),/.exec(text)![1].matchAll(/"([a-z_]+)"/g)]
    .map((match) => `src/${match[1]}.ts`);
  assert.ok(started.includes("src/worker_thread.ts"), started.join(" "));
  for (const path of started) assert.ok(THREAD_ENTRIES.includes(path), path);
});

Deno.test("compileArguments() grants what serve is granted and includes each entry that is there", () => {
  const task = readServeTask();
  const args = compileArguments(task, (path) => path !== "src/snapshot_thread.ts", "out");
  for (const flag of permissionFlags(task)) assert.ok(args.includes(flag), flag);
  assert.ok(!args.includes("-A") && !args.includes("--allow-all"));
  const included = args.filter((_, i) => args[i - 1] === "--include");
  const others = THREAD_ENTRIES.filter((path) => !/(main|snapshot_thread)\.ts$/.test(path));
  assert.deepEqual(included, [...others, "src/cluster_snapshot_thread.ts", ...LATE_PARTS]);
  assert.throws(
    () => compileArguments("deno run -A x.ts", () => true, "out"),
    /Cannot parse the serve task/,
  );
});

Deno.test("[long] deno task compile ends with 1 where no executable can be made", async () => {
  const { code, stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "tools/compile.ts", "/nonexistent/folder/mayfly"],
    cwd: ROOT,
    env: { DENORT_BIN: "/nonexistent/denort", NO_COLOR: "1" },
  }).output();
  assert.equal(code, 1);
  assert.doesNotMatch(new TextDecoder().decode(stdout), /^compiled/m);
});

Deno.test("downloadHint() says how to give the runtime where it could not be downloaded, and only there", () => {
  const said =
    "error sending request for url (.../release/v1.2.3/denort-x86_64-unknown-linux-gnu.zip)";
  assert.match(
    downloadHint(said, "1.2.3")!,
    /denort of Deno 1\.2\.3[^]*DENORT_BIN=\S+ deno task compile/,
  );
  assert.equal(downloadHint("TS2304 [ERROR]: Cannot find name 'x'.", "1.2.3"), null);
});

Deno.test("Dockerfile copies what is there, runs as a user without rights and checks its health", async () => {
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
        args: ["-c", limited, `${ROOT}tools/container_entry.sh`],
        env: { PATH: `${folder}:${Deno.env.get("PATH")}` },
      }).output();
      assert.equal(new TextDecoder().decode(stdout), "200\n");
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});

Deno.test(
  "container_entry.sh tells mayfly a limit that is one, unless the user did",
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
          args: [`${ROOT}tools/container_entry.sh`, `${folder}/limit`, "wal", "verify", "a b"],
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
