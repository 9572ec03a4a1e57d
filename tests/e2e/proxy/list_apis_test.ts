// The APIs whose inputs or rows the model proxy caches one by one.
import assert from "node:assert/strict";
import { LIST_APIS, overlapSteps, ROW_FLAGS, serveList } from "../../support/proxy/list_apis.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { keyOf, NO_AUDITS, proxySteps, startProxy } from "../../support/proxy/proxy_client.ts";

const { cohere, gemini, kserve, mlflow, ollama, tei } = LIST_APIS;

Deno.test("the proxy caches lists per input", async (t) => {
  await using setup = await startProxy({ flags: [...ROW_FLAGS, ...NO_AUDITS] });
  const { model, proxy } = setup;
  await proxySteps(t, setup, {
    ...overlapSteps(setup, 24),

    async "a single text shares the entry of a list, and no entry holds its input"() {
      serveList(model, tei);
      await proxy.post(tei.path, tei.request(["#1", "#2"]));
      const hit = await proxy.post(tei.path, { inputs: "#2" });
      assert.deepEqual([hit.cache, hit.text], ["hit", tei.answer(["#2"])]);
      serveList(model, cohere);
      const key = keyOf(await proxy.post(cohere.path, cohere.request(["#1"])));
      assert.match(String(await proxy.command("GETRANGE", key, "8", "-1")), /^[^#]+float[^#]+$/);
    },

    async "a request of an unexpected shape passes through"() {
      const requests = [
        [ollama, { input: "" }],
        [ollama, { input: [] }],
        [tei, { inputs: [["a", "b"]] }],
        [tei, { sentences: ["a"] }],
        [cohere, { texts: ["a"], images: ["b"] }],
        [gemini, { requests: {} }],
        [kserve, { inputs: [1] }],
        [mlflow, { dataframe_split: { index: [7, 8], data: [[1]] } }],
      ] as const;
      for (const [{ path }, body] of requests) {
        assert.equal((await proxy.post(path, body)).cache, "fwd=bypass; detail=body");
        assert.deepEqual(model.calls.at(-1)!.json, body);
      }
    },

    async "an answer of an unexpected shape is returned, but not stored"() {
      const answers = [
        [tei, [1, 2]],
        [tei, [[0], [null]]],
        [ollama, { embeddings: [[1]] }],
        [ollama, { embeddings: [[1], [2]], error: "failed" }],
        [gemini, { embeddings: [{ values: [1] }, null] }],
        [cohere, { embeddings: { float: [[1], [2]], int8: [[1]] } }],
        [kserve, { predictions: [1, 2], details: { scores: [0.5, 0.6] } }],
        [kserve, { predictions: [1, { error: "failed" }] }],
      ] as const;
      for (const [api, answer] of answers) {
        model.behave = (call) => sendJson(call, answer);
        const { cache, text } = await proxy.post(api.path, api.request(["#1", "#2"]));
        assert.deepEqual([cache, text], ["fwd=miss; detail=incomplete", JSON.stringify(answer)]);
      }
      assert.equal(await proxy.command("DBSIZE"), 0);
    },

    async "a server with another answer format is called twice at most once per worker"() {
      model.behave = (call) => sendJson(call, { vectors: call.json.inputs });
      for (let i = 0; i < 10; i++) {
        const { text } = await proxy.post("/other/embed", { inputs: ["a", "a"] });
        assert.equal(text, '{"vectors":["a","a"]}');
      }
      assert.ok(model.calls.length <= 12, `${model.calls.length} calls`);
    },

    async "results whose index names their row are relayed whole, and never stored"() {
      const ranked = (rows: number[]) =>
        rows.map((score, index) => ({ score, index })).sort((a, b) => b.score - a.score);
      const asColumns = (rows: number[]) => ({
        score: ranked(rows).map(({ score }) => score),
        index: ranked(rows).map(({ index }) => index),
      });
      for (const results of [ranked, asColumns]) {
        model.behave = (call) => sendJson(call, { predictions: results(call.json.instances) });
        for (const instances of [[1, 2, 1], [1, 2], [2, 1], [3]]) {
          const { text, cache } = await proxy.post("/v1/models/ranker:predict", { instances });
          assert.equal(text, JSON.stringify({ predictions: results(instances) }));
          if (instances.length < 3) assert.equal(cache, "fwd=miss; detail=index");
        }
      }
      assert.equal(await proxy.command("DBSIZE"), 0);
      assert.match(String(await proxy.command("INFO", "proxy")), /whose index may name their row/);
    },

    async "results whose index is a class hit, unless it could name their rows"() {
      const answer = (rows: number[]) => ({ predictions: rows.map((index) => ({ index })) });
      model.behave = (call) => sendJson(call, answer(call.json.instances));
      for (const instances of [[2, 1], [1, 2], [1], [2, 0]]) {
        const { text } = await proxy.post(kserve.path, { instances });
        assert.deepEqual(JSON.parse(text), answer(instances));
      }
      assert.deepEqual(model.calls.map(({ json }) => json.instances), [[2, 1], [0], [2, 0]]);
    },

    async "rows of two model versions are not joined"() {
      for (const version of [1, 2]) {
        const instances = ["a", "b"].slice(0, version);
        const answer = (rows: unknown[]) => ({
          predictions: rows.map(() => version),
          model_version: version,
        });
        model.behave = (call) => sendJson(call, answer(call.json.instances));
        assert.deepEqual(
          JSON.parse((await proxy.post(kserve.path, { instances })).text),
          answer(instances),
        );
      }
      assert.equal(await proxy.command("DELPREFIX", "proxy:m:"), 2);
    },
  });
});
