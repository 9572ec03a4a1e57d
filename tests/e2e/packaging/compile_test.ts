// The build's advice after a failed download, and what the container builds on.

import assert from "node:assert/strict";
import { downloadHint } from "../../../tools/build/compile.ts";
import { needsUnix } from "../../support/needs.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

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
