// The model proxy caches embeddings per input. MAYFLY_PROXY_BATCHES sets the number of random batches.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/polling.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer, inputsOf } from "../../support/proxy/model_answers.ts";
import { EMBEDDINGS, NO_AUDITS, proxySteps, startProxy } from "../../support/proxy/proxy_client.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const BATCHES = Number(Deno.env.get("MAYFLY_PROXY_BATCHES") ?? 200);

Deno.test("the proxy caches embeddings per input", async (t) => {
  await using setup = await startProxy({ flags: [...NO_AUDITS] });
  const { model, proxy } = setup;
  const sent = () => model.calls.map(({ json }) => json.input);
  /** Also checks the vectors and their order. */
  const embed = async (input: unknown, fields = {}, headers = {}) => {
    const { cache, text } = await proxy.post(EMBEDDINGS, { model: "e", input, ...fields }, headers);
    const { data, ...rest } = JSON.parse(text);
    assert.deepEqual(data, embeddingAnswer({ input, ...fields }).data, `seed ${SEED}`);
    return { cache, ...rest };
  };
  const untilWaiting = (count: number) =>
    until("batches wait", () => proxy.metric("mayfly_namespace_waiters"), (now) => now === count);
  await proxySteps(t, setup, {
    async "only distinct missing inputs reach the model, and only they are billed"() {
      assert.equal((await embed("a")).cache, "fwd=miss; stored");
      const partial = await embed(["b", "a", 'c"]\\', "b"]);
      assert.deepEqual([partial.cache, partial.usage.total_tokens], ["fwd=partial; stored", 2]);
      assert.deepEqual(await embed(["b", "a", "a"]), {
        cache: "hit",
        object: "list",
        model: "simulated",
        usage: { prompt_tokens: 0, total_tokens: 0 },
      });
      await embed([1, 2]);
      await embed([[3], [1, 2]]);
      assert.deepEqual(sent(), ["a", ["b", 'c"]\\'], [1, 2], [[3]]]);
      assert.equal(
        await proxy.metric('mayfly_proxy_embedding_inputs_total{model="e",source="model"}'),
        5,
      );
    },

    async "every other field and the credentials are part of an input's key"() {
      await embed("a");
      for (const fields of [{ encoding_format: "base64" }, { dimensions: 4 }, { model: "f" }]) {
        assert.equal((await embed("a", fields)).cache, "fwd=miss; stored");
        assert.equal((await embed(["a"], fields)).cache, "hit");
      }
      assert.equal((await embed("a", {}, { authorization: "other" })).cache, "fwd=miss; stored");
    },

    async "items keep their bytes, and get an index if they lack one"() {
      const items = ['{"embedding":[1.50, 2e-7],"extra":1}', '{ "index" : 1, "embedding":[3.0] }'];
      model.behave = ({ response }) => response.end(`{"data":[${items}]}`);
      await proxy.post(EMBEDDINGS, { input: ["a", "b"] });
      const { text } = await proxy.post(EMBEDDINGS, { input: ["b", "a"] });
      const expected =
        '[{ "index" : 0, "embedding":[3.0] },{"index":1,"embedding":[1.50, 2e-7],"extra":1}]';
      assert.ok(text.includes(expected), text);
    },

    async "unknown forms pass through unchanged"() {
      const inputs = ["[]", '["a",[1]]', '[{"text":"a"}]', "null", '["a",]', '"a","input":"b"'];
      for (const input of [...inputs, '"a","late_chunking":true']) {
        const body = `{"input":${input}}`;
        assert.equal((await proxy.post(EMBEDDINGS, body)).cache, "fwd=bypass; detail=body", body);
        assert.equal(model.calls.at(-1)!.body.toString(), body);
      }
    },

    async "an answer without one vector per input is not stored, and the original request is sent"() {
      await embed("a");
      const item = (index: unknown, embedding: unknown = [1]) => ({ index, embedding });
      const broken = [[item(0)], [item(0), item(0)], [item(1), item(2)], [item(0), item(1, null)]];
      for (const answer of [...broken.map((data) => ({ data })), { error: "bad input 1" }]) {
        model.calls = [];
        model.behave = (call) =>
          sendJson(call, { ...answer, call: model.calls.length }, "data" in answer ? 200 : 400);
        const { text, cache } = await proxy.post(EMBEDDINGS, {
          model: "e",
          input: ["a", "b", "c"],
        });
        assert.deepEqual([JSON.parse(text).call, cache], [2, "fwd=bypass; detail=answer"]);
        assert.deepEqual(sent(), [["b", "c"], ["a", "b", "c"]]);
      }
      model.calls = [];
      model.behave = (call) => sendJson(call, {}, 429);
      assert.equal((await proxy.post(EMBEDDINGS, { model: "e", input: ["a", "b"] })).status, 429);
      assert.deepEqual([model.calls.length, await proxy.command("DBSIZE")], [1, 1]);
    },

    async "Cache-Control applies to each input"() {
      await embed("a");
      const cachedOnly = { "cache-control": "only-if-cached" };
      assert.equal(
        (await proxy.post(EMBEDDINGS, { model: "e", input: ["a", "b"] }, cachedOnly)).status,
        504,
      );
      assert.equal(
        (await embed(["a", "b"], {}, { "cache-control": "no-cache" })).cache,
        "fwd=request; stored",
      );
      assert.equal((await embed(["a", "b"], {}, cachedOnly)).cache, "hit");
      assert.deepEqual(sent(), ["a", ["a", "b"]]);
    },

    async "batches wait for another's inputs, even if its client has left"() {
      const release = model.hold(), leaving = new AbortController();
      const first = proxy.open(EMBEDDINGS, { model: "e", input: ["a"] }, {}, leaving.signal).catch(
        () => {},
      );
      await until("a call", () => model.calls[0]);
      const second = embed("a");
      await untilWaiting(1);
      leaving.abort();
      await first;
      release();
      assert.deepEqual([(await second).cache, model.calls.length], ["fwd=miss; collapsed", 1]);
    },

    async "if that batch fails, each sends what it lacks, and is billed for both calls"() {
      model.behave = () => {};
      const failing = proxy.post(EMBEDDINGS, { model: "e", input: ["a", "too long"] });
      const call = await until("a call", () => model.calls[0]);
      model.reset();
      const others = ["b", "c", "d"].map((own) => embed([own, "a"]));
      await untilWaiting(3);
      sendJson(call, { error: "too long" }, 400);
      assert.equal((await failing).status, 400);
      const billed = (await Promise.all(others)).map(({ usage }) => usage.total_tokens);
      assert.equal(billed.reduce((sum, each) => sum + each), sent().flat().length);
      assert.ok(billed.includes(2));
    },

    async "a large batch is cached"() {
      const inputs = Array.from({ length: 2048 }, (_, i) => `text ${i}`);
      const fields = { dimensions: 64, encoding_format: "base64" };
      await embed(inputs.slice(1000), fields);
      await embed(inputs, fields);
      assert.equal((await embed(inputs.toReversed(), fields)).cache, "hit");
      assert.equal(sent().flat().length, 2048);
    },

    async "clients that read slowly get their own vectors"() {
      const requests = [0, 1, 2, 3].map((client) => ({
        input: Array.from({ length: 600 }, (_, i) => `${client} ${i % 20}`),
        dimensions: 3000,
        encoding_format: "base64",
      }));
      for (const request of requests) await proxy.post(EMBEDDINGS, request);
      const opened = await Promise.all(requests.map((request) => proxy.open(EMBEDDINGS, request)));
      for (const [i, response] of opened.entries()) {
        const { data } = await response.json(), expected = embeddingAnswer(requests[i]).data;
        assert.ok(JSON.stringify(data) === JSON.stringify(expected), `client ${i}`);
      }
    },

    async "random overlapping batches get the right vectors, and no input is sent twice"() {
      const random = randomFrom(SEED), seen = new Set<unknown>(), twice: unknown[] = [];
      model.behave = async (call) => {
        model.calls = [];
        for (const input of inputsOf(call.json.input)) {
          seen.has(input) ? twice.push(input) : seen.add(input);
        }
        const answer = embeddingAnswer(call.json);
        const order = answer.data.map((item) => ({ item, rank: random.below(1000) }));
        if (random.below(4) === 0) await sleep(random.below(5));
        sendJson(call, {
          ...answer,
          data: order.sort((a, b) => a.rank - b.rank).map(({ item }) => item),
        });
      };
      let next = 0;
      await Promise.all(Array.from({ length: 16 }, async () => {
        while (next++ < BATCHES) {
          // A sliding window, so that each batch has cached, running and new inputs.
          const first = Math.floor(next / 2);
          await embed(
            Array.from({ length: 1 + random.below(8) }, () => `${first + random.below(30)}`),
          );
        }
      }));
      assert.deepEqual(twice, [], `seed ${SEED}`);
      assert.ok(
        await proxy.metric('mayfly_proxy_requests_total{model="e",result="partial"}') >
          BATCHES / 20,
      );
    },
  });
  assert.doesNotMatch(setup.server.output().stderr, /WARNING(?!.*: the upstream)|ERROR/);
});
