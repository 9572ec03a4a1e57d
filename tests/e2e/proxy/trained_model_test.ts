// suite: long
// The proxy and the examples in front of all-MiniLM-L6-v2, which is downloaded from Hugging Face.
import assert from "node:assert/strict";
import { startTrainedModel } from "../../../bench/demo/trained_process.ts";
import { needsUnix } from "../../support/needs.ts";
import {
  EMBEDDINGS,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

const SHELL = needsUnix("a POSIX shell");
const TEXTS = ["cache", "river", "violin", "harvest", "engine", "glacier"].flatMap((noun) => [
  `The ${noun}`,
  `What should a beginner know about the ${noun}?`,
  `Nobody who had studied the ${noun} for so many years expected it to change as quickly as it did last winter, when three teams measured it independently and published their results.`,
]);

async function embed(url: string): Promise<number[][]> {
  const body = JSON.stringify({ model: "e", input: TEXTS });
  const { data } = await (await fetch(url + EMBEDDINGS, { method: "POST", body })).json();
  return data.map(({ embedding }: { embedding: number[] }) => embedding);
}

for (const [dtype, distanceMax, inputsMax] of [["fp32", 1e-4, 2], ["int8", 0.25, 10]] as const) {
  Deno.test(`MiniLM in ${dtype} keeps its vectors over weeks and restarts, until it changes`, async () => {
    using clock = new ServerClock();
    using data = new DataDirectory();
    const port = freePort();
    const url = `http://127.0.0.1:${port}`;
    const flags = [...proxyFlags(url), ...data.flags("interval"), ...NO_AUDITS];
    const runJob = async () => {
      clock.advance(21 * 86_400_000);
      await using server = await startServer({ clock, workers: 2, flags });
      const proxy = await ProxyClient.of(server);
      const direct = await embed(url);
      for (const [i, vector] of (await embed(proxy.url)).entries()) {
        assert.equal(vector.length, 384);
        assert.ok(Math.hypot(...vector.map((it, at) => it - direct[i][at])) <= distanceMax);
      }
      const inputCount = Number(
        /inputs_sent[=:](\d+)/.exec(`${await proxy.command("INFO", "proxy")}`)![1],
      );
      await server.stop();
      return { inputCount, hasChanged: server.output().stderr.includes("failed its check") };
    };
    {
      await using _model = await startTrainedModel(port, "--dtype", dtype);
      assert.equal((await runJob()).inputCount, TEXTS.length);
      for (let run = 0; run < 3; run++) {
        const { inputCount, hasChanged } = await runJob();
        assert.ok(inputCount <= inputsMax && !hasChanged, `${inputCount} inputs`);
      }
    }
    for (const change of [["--max-tokens", "16"], ["--pooling", "cls"]]) {
      await using _model = await startTrainedModel(port, "--dtype", dtype, ...change);
      const { inputCount, hasChanged } = await runJob();
      assert.ok(inputCount >= TEXTS.length && hasChanged, `${change}`);
    }
  });
}

Deno.test("the examples work after a switch to task model --trained", SHELL, async () => {
  const port = freePort();
  const task = `exec "$DENO" task model --port ${port} --model-ms 1`;
  await using server = await startServer({ flags: proxyFlags(`http://127.0.0.1:${port}`) });
  const proxy = await ProxyClient.of(server);
  const expect = async (example: string, saving: RegExp) => {
    const process = new ShellProcess(`"$DENO" run -A --quiet examples/${example}`, {
      EXAMPLE_REDIS_URL: `redis://127.0.0.1:${server.port}`,
      EXAMPLE_PROXY_URL: `${proxy.url}/v1`,
    });
    await process.exit;
    assert.match(process.output, saving);
  };
  {
    await using simulated = new ShellProcess(task);
    await simulated.untilPrinted(/model at /);
    await expect("embed_folder.ts examples", /Saved 0 of/);
  }
  await using model = new ShellProcess(`${task} --trained`);
  await model.untilPrinted(/^Trained model/m);
  await expect("semantic_cache.ts", /Saved 2 of 4/);
  await expect("embed_folder.ts examples", /Saved 0 of/);
  await expect("embed_folder.ts examples", /Saved (\d+) of \1/);
  await expect("evaluation.ts", /Passed 6 of 6/);
  for (const body of ["{", { input: [1] }, { input: "a", dimensions: 385 }]) {
    assert.equal((await proxy.post(EMBEDDINGS, body)).status, 400);
  }
});

Deno.test(
  "task model --trained reads a folder, and names one that has no model",
  SHELL,
  async () => {
    const task = `exec "$DENO" task model --port ${freePort()} --trained`;
    await using model = new ShellProcess(
      `${task} "\${XDG_CACHE_HOME:-$HOME/.cache}/mayfly-models/Xenova/all-MiniLM-L6-v2"`,
    );
    await model.untilPrinted(/^Trained model/m);
    const failed = new ShellProcess(`${task} docs`);
    assert.equal(await failed.exit, 1);
    assert.match(failed.output, /Cannot load the model docs: .*config\.json/);
  },
);
