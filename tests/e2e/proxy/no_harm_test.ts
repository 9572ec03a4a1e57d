// suite: long
// The proxy stores no failure, repeats no side effect, and mixes no two models' results.
import assert from "node:assert/strict";
import { deflateSync, gzipSync } from "node:zlib";
import { INFLATED_BYTES_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { until } from "../../support/polling.ts";
import { form, INFER, TENSOR, tensors } from "../../support/proxy/content_requests.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  keyOf,
  proxySteps,
  type Received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";

type Route = (texts: string[]) => unknown;

const shares = (count: number): number[] => Array(count).fill(1 / count);
const scored = (label: string, count = 2) => shares(count).map((score) => ({ label, score }));
const infinity = (texts: string[], count = 2) => ({
  id: "infinity-1",
  model: "m",
  data: texts.map((text) => scored(text, count)),
});
const vllm = (texts: string[], count = 2) => ({
  id: "classify-1",
  model: "m",
  data: texts.map((label, index) => ({ index, label, probs: shares(count) })),
});
const moderation = (texts: string[], count = 2) => ({
  id: "modr-1",
  model: "m",
  results: texts.map((text) => ({ text, categories: {}, category_scores: { ...shares(count) } })),
});
const CLASSIFIERS = [
  ["/classify", infinity],
  ["/classify", vllm],
  ["/moderations", moderation],
] as const;

Deno.test("the proxy does no harm", async (t) => {
  await using setup = await startProxy({
    flags: [
      ...["--proxy-cache-sampled", "--proxy-cache-path", "/m/infer,/m/generate"],
      ...[
        "--proxy-cache-rows",
        "/rows input=data",
        "--proxy-cache-rows",
        "/r/infer inputs=outputs",
      ],
    ],
  });
  const { model, proxy } = setup;
  let path = "";
  let pathCount = 0;
  const serve = (route: Route): void => {
    model.calls = [];
    model.behave = (call) => sendJson(call, route(call.json.input));
  };
  const ask = (texts: string): Promise<Received> => proxy.post(path, { input: [...texts] });
  const sent = (): string[] => model.calls.map(({ json }) => json.input.join(""));
  /** Proves a new path, and caches the input `a`. Returns its key. */
  async function prove(route: Route = infinity, ending = "/classify"): Promise<string> {
    path = `/${++pathCount}${ending}`;
    serve(route);
    await ask("a");
    await proxy.untilIdle();
    return keyOf(await ask("a"));
  }

  await proxySteps(t, setup, {
    async "an empty transcript is not stored in any format"() {
      const formats: [format: string, type: string, answer: (text: string) => string][] = [
        ["json", "application/json", (text) => JSON.stringify({ text })],
        ["text", "text/plain", (text) => `${text}\n`],
        ["srt", "text/plain", (text) => `1\r\n00:00:00,000 --> 00:00:01,000\r\n${text}\r\n`],
        ["vtt", "text/vtt", (text) => `WEBVTT\n\n00:00.000 --> 00:01.000\n${text}\n`],
        [
          "",
          "text/event-stream",
          (text) => `data: {"type":"transcript.text.done","text":"${text}"}\n\n`,
        ],
      ];
      for (const [format, type, answer] of formats) {
        const request = form([["response_format", format], ["file", new Uint8Array(9)]]);
        for (const text of ["", " ", "42"]) {
          model.behave = ({ response }) =>
            response.writeHead(200, { "content-type": type }).end(answer(text));
          assert.equal((await proxy.post("/audio/transcriptions", ...request)).text, answer(text));
        }
        assert.equal((await proxy.post("/audio/transcriptions", ...request)).cache, "hit", type);
      }
    },

    async "speech is stored only with a length"() {
      const speak = (): Promise<Received> => proxy.post("/audio/speech", { input: "a" });
      for (const audio of ["one", "one two".repeat(200_000)]) {
        model.behave = ({ response }) =>
          response.writeHead(200, { "content-type": "audio/mpeg" }).end(audio);
        const { cache, text } = await speak();
        assert.deepEqual([cache, text.length], ["fwd=miss; detail=length", audio.length]);
      }
      model.behave = ({ response }) =>
        response.writeHead(200, { "content-type": "audio/mpeg", "content-length": 3 }).end("all");
      await speak();
      assert.equal((await speak()).cache, "hit");
      await proxy.command("FLUSHALL");
      const body = gzipSync("all");
      const headers = { "content-encoding": "gzip", "content-length": body.length };
      model.behave = ({ response }) =>
        response.writeHead(200, { "content-type": "audio/mpeg", ...headers }).end(body);
      await speak();
      assert.equal((await speak()).cache, "hit");
    },

    async "a route that leaves its shape fails one batch in parts, and then gets whole ones"() {
      const ticket = (texts: string[]) => texts.includes("b") ? 7 : null;
      const routes: Route[] = [
        (texts) => ({ ...infinity(texts), ticket: ticket(texts) }),
        (texts) => ({ ...vllm(texts), ticket: ticket(texts) }),
        (texts) => ({ ...infinity(texts), tickets: texts.map((text) => ticket([text])) }),
        (texts) => ({
          model: "m",
          data: texts.map((text) => text === "b" ? { error: "b" } : scored(text)),
        }),
        (texts) => ({ labels: texts }),
        (texts) => texts,
      ];
      for (const route of routes) {
        for (const [texts, part] of [["bacb", "bc"], ["bb", "b"]]) {
          await prove();
          serve(route);
          assert.match((await ask(texts)).text, /mayfly: the model server got this batch in parts/);
          const answer = await ask(texts);
          assert.deepEqual([JSON.parse(answer.text), sent()], [route([...texts]), [part, texts]]);
          assert.notEqual((await ask("b")).cache, "hit");
        }
      }
    },

    async "a route that has once had a field of its own gets whole batches from then on"() {
      for (const first of ["ab", "b", "d"]) {
        await prove();
        serve((texts) => ({
          ...infinity(texts),
          at: texts.includes("b") ? texts.indexOf("b") : null,
        }));
        await ask(first);
        await ask("c");
        assert.equal(JSON.parse((await ask("acb")).text).at, 2);
      }
    },

    async "its errors and closed connections cause no second call"() {
      for (const status of [400, 413, 422]) {
        await prove();
        model.calls = [];
        model.behave = (call) => sendJson(call, { error: ["b"] }, status);
        const answer = await ask("ab");
        assert.deepEqual([answer.status, answer.text, sent()], [status, '{"error":["b"]}', ["b"]]);
      }
      await prove();
      model.calls = [];
      model.behave = ({ response }) => response.destroy();
      assert.deepEqual([(await ask("ab")).status, sent()], [502, ["b"]]);
    },

    async "a validation error names the client's position"() {
      const errors = [
        (at: number) => ({
          detail: [{ loc: ["body", "input", at], input: 'é "loc":["input",0]' }],
        }),
        (at: number) => ({ detail: [{ loc: ["body", "input", "list[str]", at] }] }),
        (at: number) => ({ message: `[{'loc': ('body', 'input', 'list[str]', ${at})}]` }),
        (at: number) => ({ error: { message: `Invalid 'input[${at}]'`, param: `input[${at}]` } }),
      ];
      for (const errorAt of errors) {
        await prove();
        model.calls = [];
        model.behave = (call) => sendJson(call, errorAt(call.json.input.indexOf("c")), 422);
        const { text } = await ask(`${"a".repeat(10)}bc`);
        assert.deepEqual([JSON.parse(text), sent()], [errorAt(11), ["bc"]]);
      }
      const detailAt = (at: number) => ({ loc: ["body", "input", at], msg: "é" });
      model.behave = (call) => sendJson(call, { detail: [detailAt(0)] }, 422);
      assert.deepEqual(JSON.parse((await ask("acbc")).text).detail, [1, 3].map(detailAt));
    },

    async "a shared call's answer of another shape reaches only its own client"() {
      const decide = (question: string) => proxy.post("/v1/decisions", { questions: [question] });
      model.behave = (call) => sendJson(call, { model: "m", answers: [{ type: "a" }] });
      await decide("a");
      model.reset();
      const release = model.hold();
      const first = decide("b");
      await until("the call has begun", () => model.calls.length === 1);
      const checks = await proxy.leaseChecks();
      const second = decide("b");
      await proxy.untilJoined(1, checks);
      release();
      assert.notEqual((await first).text, (await second).text);
    },

    async "results with other classes replace the cached ones, also those of 0.6.0"() {
      for (const [ending, route] of CLASSIFIERS) {
        for (const isOld of [false, true]) {
          const key = await prove(route, ending);
          const forget =
            `redis.call("SET", KEYS[1], (redis.call("GET", KEYS[1]):gsub("width", "other")))`;
          if (isOld) await proxy.command("EVAL", forget, "1", key);
          assert.equal((await ask("a")).cache, "hit");
          serve((texts) => route(texts, 4));
          assert.deepEqual(JSON.parse((await ask("ab")).text), route([..."ab"], 4));
          assert.deepEqual([(await ask("ab")).cache, sent()], ["hit", ["b", "a"]]);
        }
      }
    },

    async "cached results of two models are computed again in one call"() {
      await prove();
      serve((texts) => infinity(texts, 4));
      await ask("b");
      assert.deepEqual(JSON.parse((await ask("ab")).text), infinity([..."ab"], 4));
      assert.deepEqual(sent(), ["b", "ab"]);
    },

    async "an own route's replicas with two models fail no batch"() {
      for (const [ending, route] of CLASSIFIERS) {
        await prove((texts) => ({ ...route(texts), id: "1" }), ending);
        serve((texts) => ({ ...route(texts, model.calls.length % 2 === 1 ? 4 : 2), id: "1" }));
        for (const texts of ["ab", "ac", "ad"]) assert.equal((await ask(texts)).status, 200);
        assert.deepEqual(sent(), ["ab", "ac", "ad"]);
      }
    },

    async "replicas of a maker's server with two models fail no batch"() {
      for (const [ending, route] of CLASSIFIERS) {
        await prove(route, ending);
        serve((texts) => route(texts, model.calls.length % 2 === 1 ? 4 : 2));
        assert.deepEqual(JSON.parse((await ask("ab")).text), route([..."ab"], 4));
        await ask("ac");
        assert.deepEqual(sent(), ["b", "a", "ab", "ac"]);
      }
    },

    async "rows, and labels above a threshold, may vary in number"() {
      const route: Route = (texts) => ({
        model: "m",
        data: texts.map((label) => Array(label === "a" ? 2 : 3).fill({ label, score: 0.9 })),
      });
      for (const [ending, calls] of [["/rows", ["ab"]], ["/classify", ["ab"]]] as const) {
        await prove(route, ending);
        serve(route);
        for (let i = 0; i < 3; i++) {
          assert.deepEqual(JSON.parse((await ask("ab")).text), route([..."ab"]));
        }
        assert.deepEqual(sent(), calls);
      }
    },

    async "Gemini's vectors have one length, unless the inputs choose theirs"() {
      const embed = async (length: number, ...requests: object[]): Promise<number[]> => {
        model.behave = (call) =>
          sendJson(call, {
            embeddings: call.json.requests.map(({ outputDimensionality = length }) => ({
              values: shares(outputDimensionality),
            })),
          });
        const { text } = await proxy.post("/models/m:batchEmbedContents", { requests });
        return JSON.parse(text).embeddings.map(({ values }: { values: number[] }) => values.length);
      };
      await embed(2, { content: "a" });
      assert.deepEqual(await embed(4, { content: "a" }, { content: "b" }), [4, 4]);
      model.calls = [];
      assert.deepEqual(await embed(4, { content: "a" }, { outputDimensionality: 3 }), [4, 3]);
      assert.equal(model.calls.length, 1);
    },

    async "a step of a sequence never hits, however it is encoded"() {
      const stateful = "fwd=bypass; detail=stateful";
      const inputs = [{ ...TENSOR, data: Array.from({ length: 2000 }, (_, i) => i * i) }];
      const step = { inputs, parameters: { sequence_id: 1 } };
      const encoders = {
        gzip: gzipSync,
        deflate: deflateSync,
        identity: (body: Uint8Array) => body,
      };
      for (const [encoding, encode] of Object.entries(encoders)) {
        for (const binary of [undefined, "abc"]) {
          for (const [fields, expected] of [[step, stateful], [{ inputs }, "hit"]] as const) {
            const [body, headers] = tensors(fields, binary);
            const send = () =>
              proxy.post(INFER, encode(body), { ...headers, "content-encoding": encoding });
            await send();
            assert.equal((await send()).cache, expected, encoding);
          }
        }
      }
      assert.equal((await proxy.post("/v2/models/r/infer", step)).cache, stateful);
      assert.equal((await proxy.post("/v2/models/m/generate", { sequence_id: 1 })).cache, stateful);
      const ambiguous = '{"a":1,"a":2,"parameters":{"sequence_id":1}}';
      assert.equal((await proxy.post(INFER, ambiguous)).cache, stateful);
    },

    async "a compressed request passes through unless its JSON can be read"() {
      const long = "a".repeat(2 * INFLATED_BYTES_MAX);
      const gzip = { "content-encoding": "gzip" };
      for (const body of [gzipSync(tensors({ long })[0]), "not gzip"]) {
        assert.equal((await proxy.post(INFER, body, gzip)).cache, "fwd=bypass; detail=stateful");
      }
      const [body, headers] = tensors({ inputs: [TENSOR] }, long);
      assert.match(
        (await proxy.post(INFER, gzipSync(body), { ...headers, ...gzip })).cache,
        /miss/,
      );
    },

    async "an adapter retires its own answers on vLLM, and all on llama.cpp"() {
      const named = { lora_name: "sql", lora_path: "/sql" };
      const hits = () =>
        Array.fromAsync(
          ["sql", "base"],
          async (name) => (await proxy.post(CHAT, chat("a", { model: name }))).cache === "hit",
        );
      await hits();
      const changes: [path: string, body: object, hits: boolean[]][] = [
        ["/v1/load_lora_adapter", named, [false, true]],
        ["/v1/unload_lora_adapter?a", new Blob([JSON.stringify(named)]).stream(), [false, true]],
        ["/v1/unload_lora_adapter", { lora_int_id: 1 }, [false, false]],
        ["/lora-adapters", [{ id: 0, scale: 1 }], [false, false]],
        ["/other/lora-adapters", [], [true, true]],
      ];
      for (const [path, body, expected] of changes) {
        await proxy.post(path, body);
        assert.deepEqual(await hits(), expected, path);
      }
      await (await fetch(`${proxy.url}/lora-adapters`)).text();
      model.behave = (call) => sendJson(call, {}, 400);
      await proxy.post("/v1/load_lora_adapter", named);
      assert.deepEqual(await hits(), [true, true]);
    },
  });
});
