// suite: long
// `--proxy-hit-usage zero`: hits count as free, and all other answers keep their usage.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  keyOf,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
  proxySteps,
  type Received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";

const ZERO = ["--proxy-hit-usage", "zero"];
const COUNTS = /(?<=_tokens":)\d+/g;

function tokensSaved({ headers }: Received): string | null {
  return headers.get("mayfly-tokens-saved");
}

Deno.test("with --proxy-hit-usage zero", async (t) => {
  await using setup = await startProxy({
    flags: [...NO_AUDITS, ...ZERO, "--proxy-cache-path", "/infer"],
  });
  const { model, proxy } = setup;
  await proxySteps(t, setup, {
    async "a hit reports no tokens, streamed or not, and still counts as saved"() {
      for (const path of [CHAT, "/v1/messages", "/v1/responses"]) {
        for (const stream of [false, true]) {
          const miss = await proxy.post(path, chat("a", { stream }));
          const hit = await proxy.post(path, chat("a", { stream }));
          assert.match(miss.text, /_tokens":10\b/);
          assert.deepEqual([hit.cache, hit.text], ["hit", miss.text.replace(COUNTS, "0")]);
          assert.deepEqual([tokensSaved(miss), tokensSaved(hit)], [null, "13"]);
        }
      }
      assert.equal(await proxy.metric("mayfly_proxy_tokens_saved_total"), 6 * 13);
    },

    async "the entry keeps its usage"() {
      const miss = await proxy.post(CHAT, chat("a"));
      const stored = await proxy.command("DIGEST", keyOf(miss));
      await proxy.post(CHAT, chat("a"));
      assert.equal(await proxy.command("DIGEST", keyOf(miss)), stored);
      assert.equal(await proxy.command("GETRANGE", keyOf(miss), "-4", "-1"), "13}}");
    },

    async "clients that share a running call all get its usage"() {
      const release = model.hold();
      const pending = Array.from({ length: 3 }, () => proxy.post(CHAT, chat("a")));
      await proxy.untilJoined(2);
      release();
      for (const answer of await Promise.all(pending)) {
        assert.equal(JSON.parse(answer.text).usage.total_tokens, 13);
        assert.equal(tokensSaved(answer), null);
      }
      assert.equal(model.calls.length, 1);
    },

    async "a call ends when its client leaves, so the retry reports its usage"() {
      for (
        const [path, request] of [[CHAT, chat("a")], [EMBEDDINGS, { input: ["a", "b"] }]] as const
      ) {
        const release = model.hold();
        const leaving = new AbortController();
        const index = model.calls.length;
        const first = assert.rejects(proxy.open(path, request, {}, leaving.signal));
        const call = await until("the model is called", () => model.calls[index]);
        leaving.abort();
        await Promise.all([first, call.closed]);
        release();
        const retry = await proxy.post(path, request);
        assert.ok(JSON.parse(retry.text).usage.total_tokens > 0);
        assert.equal(model.calls.length, index + 2);
      }
    },

    async "a batch names the tokens of its cached inputs"() {
      const found = [];
      for (const input of [["a", "b"], ["a", "b", "c"], ["a", "b", "c"]]) {
        const answer = await proxy.post(EMBEDDINGS, { model: "e", input });
        found.push([JSON.parse(answer.text).usage.total_tokens, tokensSaved(answer)]);
      }
      assert.deepEqual(found, [[2, null], [1, "2"], [0, "3"]]);
    },

    async "a count of tokens keeps its result"() {
      model.behave = (call) => sendJson(call, { input_tokens: 42 });
      await proxy.post("/v1/messages/count_tokens", chat("a"));
      const hit = await proxy.post("/v1/messages/count_tokens", chat("a"));
      assert.deepEqual([hit.cache, hit.text], ["hit", '{"input_tokens":42}']);
    },

    async "a tensor request gets its own ID too"() {
      const inputs = [{ name: "x", shape: [1], datatype: "FP32", data: [1] }];
      const answerTo = (id: string, tokens: number) => ({ usage: { total_tokens: tokens }, id });
      model.behave = (call) => sendJson(call, answerTo(call.json.id, 42));
      await proxy.post("/v2/models/m/infer", { id: "first", inputs });
      const hit = await proxy.post("/v2/models/m/infer", { id: "2", inputs });
      assert.deepEqual([hit.cache, JSON.parse(hit.text)], ["hit", answerTo("2", 0)]);
    },

    async "a long stream is complete, also beside clients that leave"() {
      model.wordCount = 30_000;
      const request = chat("long", { stream: true });
      const miss = await proxy.post(CHAT, request);
      model.wordCount = 3;
      const leave = async () => await (await proxy.open(CHAT, request)).body!.cancel();
      const [hit] = await Promise.all([proxy.post(CHAT, request), leave(), leave()]);
      assert.equal(hit.cache, "hit");
      assert.ok(hit.text === miss.text.replace(COUNTS, "0"));
    },
  });
});

Deno.test("the setting decides a hit's usage, whichever stored the entry", async () => {
  await using model = await MockModel.start();
  using directory = new DataDirectory();
  const found = [];
  for (const setting of [ZERO, [], ZERO]) {
    const flags = [
      ...proxyFlags(model.url),
      ...NO_AUDITS,
      ...directory.flags("interval"),
      ...setting,
    ];
    await using server = await startServer({ workers: 1, flags });
    const answer = await (await ProxyClient.of(server)).post(CHAT, chat("a"));
    found.push([answer.cache, JSON.parse(answer.text).usage.total_tokens, tokensSaved(answer)]);
  }
  assert.deepEqual(found, [["fwd=miss; stored", 13, null], ["hit", 13, null], ["hit", 0, "13"]]);
});

Deno.test("a replay of recordings keeps its usage, and the log says so", async () => {
  await using runs = await RecordingRuns.start();
  const suite = async (proxy: ProxyClient) => (await proxy.post(CHAT, chat("a"))).text;
  const recorded = await runs.run("record", suite, { flags: ZERO });
  const replayed = await runs.run("replay", suite, { flags: ZERO });
  assert.equal(JSON.parse(recorded.result).usage.total_tokens, 13);
  assert.equal(replayed.result, recorded.result);
  assert.match(replayed.log, /--proxy-hit-usage has no effect on recordings/);
});
