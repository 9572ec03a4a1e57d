// suite: long
// The programs in examples/, against `deno task model` and a real server.
import assert from "node:assert/strict";
import { needs, needsAll, needsPythonModule, needsUnix, pythonWith } from "../../support/needs.ts";
import { ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import { ask } from "../../support/servers/node_group.ts";
import { startRedis } from "../../support/servers/redis_server.ts";
import { freePort, startServer } from "../../support/servers/server.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";

const SHELL = needsUnix("a POSIX shell");
const REDIS_PY = needsAll(SHELL, needsPythonModule("redis"));
const NO_SERVER = /^Cannot reach mayfly at \S+ Start it with: npx .* task serve.*\n$/;

/** Returns a function that runs an example against these ports, and returns its output. */
function runner(redisPort: number, proxyPort: number) {
  return async (example: string, exitCode = 0): Promise<string> => {
    const program = example.endsWith(".py") ? `"${pythonWith("redis")}"` : '"$DENO" run -A --quiet';
    const process = new ShellProcess(`${program} examples/${example}`, {
      EXAMPLE_REDIS_URL: `redis://127.0.0.1:${redisPort}`,
      EXAMPLE_PROXY_URL: `http://127.0.0.1:${proxyPort}/v1`,
    });
    assert.equal(await process.exit, exitCode, process.output);
    return process.output;
  };
}

Deno.test("the TypeScript examples print what they saved", SHELL, async (t) => {
  const port = freePort(), modelTask = `exec "$DENO" task model --port ${port} --model-ms 1`;
  await using model = new ShellProcess(modelTask);
  await using server = await startServer({
    workers: 2,
    flags: proxyFlags(`http://127.0.0.1:${port}`),
  });
  await model.untilPrinted(/^Simulated model/m);
  const run = runner(server.port, (await ProxyClient.of(server)).port);

  await t.step("a second model reports that the port is in use", async () => {
    const second = new ShellProcess(modelTask);
    assert.equal(await second.exit, 1);
    assert.match(second.output, /Cannot listen on port \d+: EADDRINUSE/);
  });

  await t.step("semantic_cache.ts reuses only the answers to similar questions", async () => {
    const output = await run("semantic_cache.ts");
    assert.match(
      output,
      /^.* -> (.*password\?)\n.* -> \1\n.* -> (.*account\?)\n.* -> \2\nSaved 2 of 4 /,
    );
    assert.equal(await run("semantic_cache.ts"), output.replace("Saved 2", "Saved 4"));
  });

  await t.step("embed_folder.ts computes the edited paragraph again, and one other", async () => {
    const folder = Deno.makeTempDirSync(), example = `embed_folder.ts "${folder}"`;
    try {
      Deno.writeTextFileSync(
        `${folder}/a.md`,
        Array.from({ length: 600 }, (_, i) => `Paragraph ${i}\n\n`).join(""),
      );
      Deno.writeTextFileSync(`${folder}/b.txt`, "Title\n\nDraft\n");
      assert.equal(await run(example), "Saved 0 of 602 embeddings.\n");
      Deno.writeTextFileSync(`${folder}/b.txt`, "Title\n\nFinal\n");
      assert.equal(await run(example), "Saved 600 of 602 embeddings.\n");
    } finally {
      Deno.removeSync(folder, { recursive: true });
    }
  });

  await t.step("evaluation.ts replays its recording after the model has stopped", async () => {
    await using runs = await RecordingRuns.start();
    const evaluate = async (mode: "record" | "replay", exitCode = 0) => {
      const suite = (proxy: ProxyClient) =>
        runner(server.port, proxy.port)("evaluation.ts", exitCode);
      return (await runs.run(mode, suite, { exitCode, upstream: `http://127.0.0.1:${port}` }))
        .result;
    };
    assert.match(await evaluate("record"), /^Passed 6 of 6 .*\nSaved 0 of 6 .* 0 tokens/);
    await model[Symbol.asyncDispose]();
    assert.match(await evaluate("replay"), /^Passed 6 of 6 .*\nSaved 6 of 6 .* 136 tokens/);
    Deno.removeSync(runs.paths()[0]);
    assert.match(await evaluate("replay", 1), /^424 .*no recording/);
    assert.match(await run("evaluation.ts", 1), /^Cannot reach the model/);
  });
});

Deno.test("the TypeScript examples say how to start a missing server", SHELL, async () => {
  const run = runner(freePort(), freePort());
  for (const example of ["embed_folder.ts docs", "evaluation.ts", "semantic_cache.ts"]) {
    assert.match(await run(example, 1), NO_SERVER);
  }
});

Deno.test(
  "predictions.py computes each score once, and reports a missing server",
  REDIS_PY,
  async () => {
    await using server = await startServer({ workers: 2 });
    const run = runner(server.port, freePort()), scores = "Scores: [0.25, 0.75, 1.25, 1.75, 2.25]";
    assert.equal(await run("predictions.py"), `${scores}\nSaved 95 of 100 model calls.\n`);
    assert.equal(await run("predictions.py"), `${scores}\nSaved 100 of 100 model calls.\n`);
    await server.stop();
    assert.match(await run("predictions.py", 1), NO_SERVER);
  },
);

Deno.test(
  "the examples write nothing to a Redis on mayfly's port",
  needsAll(REDIS_PY, needs("redis-server")),
  async () => {
    await using redis = await startRedis();
    for (const example of ["predictions.py", "semantic_cache.ts"]) {
      assert.match(
        await runner(redis.port, freePort())(example, 1),
        /^The server .* is not mayfly/,
      );
    }
    assert.equal(await ask(redis, "DBSIZE"), 0);
  },
);
