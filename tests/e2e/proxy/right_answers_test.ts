// suite: long
// The model proxy replays only answers that a new call could have given.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, sendJson } from "../../support/proxy/mock_model.ts";
import {
  answerEvents,
  embeddingAnswer,
  inputsOf,
  wholeAnswer,
} from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  NO_AUDITS,
  proxySteps,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";

const RESPONSES = "/v1/responses", OPT_IN = { "cache-control": "max-age=60" };

Deno.test("the proxy stores only right answers", async (t) => {
  await using setup = await startProxy({ flags: [...NO_AUDITS] });
  const { model, proxy, server } = setup;
  const logCount = (text: string) => server.output().stderr.split(text).length - 1;
  const embed = async (input: string[], headers = {}) => {
    const { cache, text, status } = await proxy.post(EMBEDDINGS, { model: "e", input }, headers);
    return { cache, status, ...JSON.parse(text) };
  };
  const serveModel = (name: string, length: number) =>
    model.behave = (call) => {
      const embedding = new Array(length).fill(call.number);
      const data = inputsOf(call.json.input).map((_, index) => ({ index, embedding }));
      sendJson(call, { model: name, data });
    };
  const keptResponse = (id: string, stream: boolean) => {
    const text = stream
      ? answerEvents("responses", id, ["a"]).join("")
      : JSON.stringify(wholeAnswer("responses", id, ["a"]));
    return text.replaceAll('"object":"response"', '$&,"store":true');
  };
  await proxySteps(t, setup, {
    async "an answer is stored only with a known good finish reason, and the log names others once"() {
      const cases = [
        ["chat/completions", '"stop"', ["length", "stop_sequence", "EOS"], ["overload", "aborted"]],
        [
          "messages",
          '"end_turn"',
          ["max_tokens", "stop_sequence"],
          ["overload", "pause_turn", null],
        ],
      ] as const;
      for (const [api, usual, good, bad] of cases) {
        for (const reason of [...good, ...bad]) {
          for (const stream of [false, true]) {
            const text = stream
              ? answerEvents(api, "id", ["a"]).join("")
              : JSON.stringify(wholeAnswer(api, "id", ["a"]));
            model.behave = ({ response }) =>
              response.writeHead(200, stream ? EVENT_HEADERS : {})
                .end(text.replace(usual, JSON.stringify(reason)));
            const ask = () =>
              proxy.post(`/v1/${api}`, chat(`${reason}`, { stream, max_tokens: 9 }));
            const [first, second] = [await ask(), await ask()];
            assert.deepEqual([second.text, second.isCut], [first.text, false]);
            const isGood = (good as readonly unknown[]).includes(reason);
            assert.equal(second.cache === "hit", isGood, `${api} ${reason} ${stream}`);
          }
        }
      }
      await server.untilLogged(/reason "pause_turn"/);
      assert.equal(logCount('reason "overload"'), 1);
    },

    async "a body that is no answer of its API is not stored"() {
      model.behave = (call) => sendJson(call, { code: 500, success: false });
      for (const path of [CHAT, "/v1/messages", RESPONSES, "/v1/rerank"]) {
        assert.equal(
          (await proxy.post(path, chat("a"))).cache,
          "fwd=miss; detail=incomplete",
          path,
        );
      }
    },

    async "a hit on embeddings has every field of the model's answer, and bills nothing"() {
      const usage = { prompt_tokens: 2, audio_seconds: null, details: { cached_tokens: 1 } };
      const fields = { id: "e1", created: 7, usage, texts: ["x".repeat(1000)] };
      model.behave = (call) => sendJson(call, { ...embeddingAnswer(call.json), ...fields });
      const first = await embed(["a"]);
      assert.deepEqual(await embed(["a"]), {
        ...first,
        cache: "hit",
        usage: { prompt_tokens: 0, audio_seconds: null, details: { cached_tokens: 0 } },
        texts: [],
      });
    },

    async "after a model swap a batch is computed again, and replaces its entries"() {
      for (const [name, length] of [["new", 2], ["old", 3]] as const) {
        await proxy.command("FLUSHALL");
        serveModel("old", 2);
        await embed(["a"]);
        serveModel(name, length);
        model.calls = [];
        const { data } = await embed(["a", "b"]);
        assert.deepEqual(model.calls.map(({ json }) => json.input), [["b"], ["a", "b"]]);
        assert.deepEqual(data[0].embedding, new Array(length).fill(model.callCount));
        assert.deepEqual(await embed(["a", "b"]), { cache: "hit", status: 200, model: name, data });
      }
      await server.untilLogged(
        /of the models "new" and "old".*DELPREFIX proxy:e:/,
      );
    },

    async "stored vectors of two models are never joined"() {
      serveModel("old", 2);
      await embed(["a"]);
      serveModel("new", 2);
      await embed(["b"]);
      assert.equal((await embed(["a", "b"], { "cache-control": "only-if-cached" })).status, 504);
      const { cache, data } = await embed(["a", "b"]);
      assert.deepEqual([cache, model.calls.length], ["fwd=miss; stored", 3]);
      assert.deepEqual(data[0].embedding, data[1].embedding);
    },

    async "a response that the model server keeps is cached only for clients that opt in"() {
      for (const stream of [false, true]) {
        model.behave = ({ response, number }) =>
          response.writeHead(200, stream ? EVENT_HEADERS : {}).end(
            keptResponse(`${number}`, stream),
          );
        const texts = [];
        for (const headers of [{}, {}, OPT_IN, OPT_IN, {}]) {
          texts.push((await proxy.post(RESPONSES, chat("a", { stream }), headers)).text);
        }
        assert.deepEqual([new Set(texts).size, texts[3]], [4, texts[2]]);
      }
    },

    async "equal requests that run together get a kept response each"() {
      for (const stream of [false, true]) {
        const request = chat("a", { stream, model: `${stream}` }),
          checks = await proxy.leaseChecks();
        model.calls = [];
        model.behave = ({ response }) =>
          stream && response.writeHead(200, EVENT_HEADERS).write(":\n\n");
        const opened = [proxy.open(RESPONSES, request)];
        await until("a call", () => model.calls[0]);
        opened.push(proxy.open(RESPONSES, request), proxy.open(RESPONSES, request));
        await (stream ? Promise.all(opened) : proxy.untilJoined(2, checks));
        model.behave = ({ response, number }) => response.end(keptResponse(`${number}`, stream));
        model.behave(model.calls[0]);
        const answers = await Promise.all(opened.map(async (each) => await received(await each)));
        assert.equal(new Set(answers.map(({ text }) => text)).size, 3);
        assert.ok(answers.every(({ text, isCut }) => !isCut && text.includes('"completed"')));
      }
    },
  });
});
