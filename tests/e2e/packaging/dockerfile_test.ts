// The Dockerfile's text and its entry script. `image_test.ts` builds and runs the image.

import assert from "node:assert/strict";
import { TESTED_VERSION } from "../../../src/startup/deno_version.ts";
import { needsUnix } from "../../support/needs.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

Deno.test("Dockerfile copies existing files, runs unprivileged and has a health check", async () => {
  const text = (await Deno.readTextFile(`${ROOT}Dockerfile`)).replace(/\\\n\s*/g, " ");
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  const of = (word: string) =>
    lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));
  const [build, last] = of("FROM");
  assert.match(build, / AS build$/);
  assert.doesNotMatch(last, /node|deno/, "the last stage holds the server, not the build tools");
  const ignored = await Deno.readTextFile(`${ROOT}.dockerignore`);
  for (const copy of of("COPY").filter((each) => !each.startsWith("--from="))) {
    for (const source of copy.split(" ").slice(0, -1)) {
      await Deno.stat(`${ROOT}${source}`);
      assert.ok(ignored.includes(`\n!${source}\n`), `${source} is ignored`);
    }
  }
  await Deno.stat(ROOT + /deno run -A (\S+)/.exec(of("RUN").join("\n"))![1]);
  // The version that the tests run with is the one in the image.
  assert.ok(of("RUN").some((run) => run.includes(`deno@${TESTED_VERSION}`)));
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
