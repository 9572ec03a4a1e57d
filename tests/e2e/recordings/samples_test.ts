// suite: long
// Recordings of equal requests with a temperature above 0.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, type ProxyClient } from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";

const SAMPLED: object = chat("a", { temperature: 0.7 });

/** Each answer has the number of its call. */
async function startNumbering(): Promise<RecordingRuns> {
  const runs: RecordingRuns = await RecordingRuns.start();
  runs.model.behave = (call) => sendJson(call, { id: `answer-${call.number}`, n: call.number });
  return runs;
}

async function ask(proxy: ProxyClient, body = SAMPLED, path = CHAT): Promise<number> {
  return JSON.parse((await proxy.post(path, body)).text).n;
}

function votes(count: number): (proxy: ProxyClient) => Promise<string> {
  return async (proxy) => (await Array.fromAsync({ length: count }, () => ask(proxy))).join("");
}

Deno.test("samples are recorded in sequence, and a replay repeats them in turn", async () => {
  await using runs = await startNumbering();
  const { result, log } = await runs.run("record", votes(2));
  assert.equal(result, "12");
  assert.doesNotMatch(log, /WARNING/);
  assert.equal((await runs.run("record", votes(3))).result, "123");
  const replayed = await runs.run("replay", votes(7));
  assert.equal(replayed.result, "1231231");
  assert.doesNotMatch(replayed.log, /WARNING/);
  assert.equal((await runs.run("rerecord", votes(1))).result, "4");
  assert.equal((await runs.run("record", votes(2))).result, "45");
});

Deno.test("concurrent samples differ in each API, unless the temperature is 0 or missing", async () => {
  await using runs = await startNumbering();
  const requests: [path: string, body: object, answerCount: number][] = [
    [CHAT, SAMPLED, 5],
    ["/api/chat", { model: "m", messages: [], options: { temperature: 1 } }, 5],
    ["/model/m/converse-stream", { inferenceConfig: { temperature: 1 } }, 5],
    [CHAT, chat("a"), 1],
    [CHAT, chat("a", { temperature: undefined }), 1],
  ];
  const suite = (proxy: ProxyClient): Promise<Set<number>[]> =>
    Array.fromAsync(
      requests,
      async ([path, body]) =>
        new Set(await Promise.all(Array.from({ length: 5 }, () => ask(proxy, body, path)))),
    );
  const { result } = await runs.run("record", suite);
  assert.deepEqual(result.map(({ size }) => size), requests.map(([, , count]) => count));
  assert.deepEqual((await runs.run("replay", suite)).result, result);
});

Deno.test("a sample that no client has seen is recorded, and goes to the retry", async () => {
  for (const endsFirst of [false, true]) {
    await using runs = await startNumbering();
    const { result } = await runs.run("record", async (proxy) => {
      const release: () => void = runs.model.hold();
      const timeout: AbortController = new AbortController();
      const first = proxy.open(CHAT, SAMPLED, {}, timeout.signal).catch(() => {});
      await until("it has reached the model", () => runs.model.callCount === 1);
      timeout.abort();
      await first;
      await until(
        "it has left",
        async () => await proxy.metric("mayfly_proxy_open_requests") === 0,
      );
      if (endsFirst) {
        release();
        await until("it is recorded", () => runs.paths().length === 1);
      }
      const both: Promise<number[]> = Promise.all([ask(proxy), ask(proxy)]);
      await until("one has made a call", () => runs.model.callCount >= 2);
      release();
      return await both;
    });
    assert.deepEqual([result.sort(), runs.paths().length], [[1, 2], 2]);
  }
});

Deno.test("a miss after a choice among samples advises X-Sample", async () => {
  await using runs = await startNumbering();
  const suite = (...names: string[]) => async (proxy: ProxyClient): Promise<void> => {
    for (const name of names) await ask(proxy, chat(`${name} got ${await ask(proxy)}`));
  };
  await runs.run("record", suite("a", "b"));
  const { log } = await runs.run("replay", suite("b"), { exitCode: 1 });
  assert.match(log, /may have got another test's sample.* X-Sample/);
});
