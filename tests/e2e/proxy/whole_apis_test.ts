// The whole answers of Ollama, Gemini and Cohere, listed paths, and the replay of a recorded run.
import assert from "node:assert/strict";
import { answerKeysOf } from "../../support/proxy/answer_keys.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { LISTED } from "../../../src/proxy/apis/api_table.ts";
import { CacheKeys } from "../../../src/proxy/keys/cache_key.ts";
import { formerKeysOf } from "../../../src/proxy/keys/former_keys.ts";
import { SEED } from "../../support/seed.ts";
import { answerEvents } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  keyOf,
  proxySteps,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";

type Answer = readonly [type: string, text: string];

const json = (value: unknown): Answer => ["application/json", JSON.stringify(value)];
const lines = (
  ...all: object[]
): Answer => ["application/x-ndjson", all.map((each) => `${JSON.stringify(each)}\n`).join("")];
const events = (
  ...all: object[]
): Answer => [
  "text/event-stream",
  all.map((each) => `data: ${JSON.stringify(each)}\r\n\r\n`).join(""),
];

const OLLAMA = { model: "m", prompt: "a", messages: [{}], options: { temperature: 0 } };
const TOKEN = { response: "é", done: false },
  DONE = { done: true, done_reason: "stop", prompt_eval_count: 3, eval_count: 4 };
const GEMINI = { contents: [{}], generationConfig: { temperature: 0, maxOutputTokens: 9 } };
const GENERATE = "/v1beta/models/m:generateContent",
  STREAM = "/v1beta/models/m:streamGenerateContent";
const candidate = (finishReason?: string) => ({
  candidates: [{ finishReason, content: { parts: [{ text: "a" }] } }],
  usageMetadata: { totalTokenCount: 7 },
});
const cohereEnd = (finish_reason: string) => ({
  finish_reason,
  message: { content: [{ text: "a" }] },
  usage: { billed_units: { input_tokens: 3, output_tokens: 4 } },
});

const COHERE_V1 = { model: "m", message: "a", temperature: 0 };
const COHERE_V1_END = { text: "a", finish_reason: "COMPLETE", meta: cohereEnd("").usage };
const cohereLines = (...all: object[]): Answer => ["application/stream+json", lines(...all)[1]];
const converse = (stopReason: string) =>
  json({
    output: { message: { content: [{ text: "a" }] } },
    stopReason,
    usage: { totalTokens: 7 },
  });

/** A path and request, a complete answer, and answers that are not. */
const CASES: readonly (readonly [string, object, Answer, ...Answer[]])[] = [
  [
    "/api/chat",
    OLLAMA,
    lines(TOKEN, DONE),
    lines(TOKEN),
    lines(TOKEN, { error: "x" }, DONE),
    lines({ done: true }),
  ],
  ["/api/generate", OLLAMA, lines(TOKEN, DONE), lines({ ...DONE, done_reason: "load" })],
  [
    "/api/chat",
    { ...OLLAMA, stream: false },
    json({ ...TOKEN, ...DONE }),
    json(TOKEN),
    json({ error: "x" }),
  ],
  [
    GENERATE,
    GEMINI,
    json(candidate("STOP")),
    json(candidate("OTHER")),
    json({ promptFeedback: {} }),
  ],
  [`${STREAM}?alt=sse`, GEMINI, events(candidate(), candidate("MAX_TOKENS")), events(candidate())],
  [
    STREAM,
    GEMINI,
    json([candidate(), candidate("STOP")]),
    json([candidate("STOP"), { error: {} }]),
    json([]),
  ],
  ["/v2/chat", chat("a"), json(cohereEnd("COMPLETE")), json(cohereEnd("TIMEOUT"))],
  [
    "/v2/chat",
    chat("a", { stream: true }),
    events({ type: "message-end", delta: cohereEnd("COMPLETE") }),
    events({ type: "message-end", delta: cohereEnd("ERROR") }),
  ],
  ["/v1/chat", COHERE_V1, json(COHERE_V1_END), json({ ...COHERE_V1_END, text: "" })],
  [
    "/v1/chat",
    { ...COHERE_V1, stream: true },
    cohereLines({ text: "a" }, { finish_reason: "COMPLETE", response: COHERE_V1_END }),
    cohereLines({ text: "a" }),
  ],
  [
    "/model/m/converse",
    { messages: [{}], inferenceConfig: { temperature: 0 } },
    converse("end_turn"),
    converse("malformed_tool_use"),
  ],
  [
    "/model/m/invoke",
    chat("a", { anthropic_version: "1" }),
    json({ stop_reason: "max_tokens", usage: { input_tokens: 7 } }),
    json({}),
  ],
  ["/model/m/invoke", { inputText: "a" }, json({ embedding: [1] }), json({ embedding: [0] })],
  [
    "/model/m/invoke",
    { singleEmbeddingParams: {} },
    json({ embeddings: [{ embedding: [1] }] }),
    json({ embeddings: [{ embedding: [0] }] }),
  ],
  [
    "/model/m/invoke",
    { texts: ["a", "b"], input_type: "search_query" },
    json({ embeddings: { float: [[1], [2]], binary: [[0], [1]] } }),
    json({ embeddings: [[1], [0]] }),
  ],
  ["/model/m/count-tokens", { input: {} }, json({ inputTokens: 1 }), json({})],
  ["/api/embeddings", OLLAMA, json({ embedding: [1] }), json({ embedding: [] })],
  [
    "/v1beta/models/m:embedContent",
    { content: {} },
    json({ embedding: { values: [1] } }),
    json({}),
  ],
  ["/v1beta/models/m:countTokens", GEMINI, json({ totalTokens: 1 }), json({})],
  ["/v1/messages/count_tokens", chat("a"), json({ input_tokens: 1 }), json({})],
];

Deno.test("the proxy caches the whole answers of further APIs", async (t) => {
  const listed = ["/own/api/chat", "/own/embed", "/own/embeddings"];
  await using setup = await startProxy({
    flags: ["--proxy-ttl", "0", "--proxy-cache-path", listed.join(" ")],
  });
  const { model, proxy } = setup;
  const answerWith = ([type, text]: Answer) =>
    model.behave = ({ response }) => response.writeHead(200, { "content-type": type }).end(text);
  /** Returns the second request's status. */
  const twice = async (path: string, body: object, answer: Answer) => {
    answerWith(answer);
    const first = await proxy.post(path, body), second = await proxy.post(path, body);
    assert.ok(first.text === answer[1] && second.text === answer[1], path);
    return second.cache;
  };
  await proxySteps(t, setup, {
    async "only complete answers are stored, under their model and with their tokens"() {
      for (const [path, body, complete, ...others] of CASES) {
        for (const answer of others) {
          assert.match(await twice(path, body, answer), /^fwd=miss/, answer[1]);
        }
        assert.equal(await twice(path, body, complete), "hit", path);
      }
      assert.equal(await proxy.metric("mayfly_proxy_tokens_saved_total"), 12 * 7);
      const asCohereSdk = await proxy.post("/v2/chat", chat("a", { stream: true }), {
        "cache-control": "no-cache",
      });
      assert.equal(asCohereSdk.cache, "hit");
      assert.equal(await proxy.command("DELPREFIX", "proxy:m:"), CASES.length);
      const two = { ...GEMINI, generationConfig: { temperature: 0, candidateCount: 2 } };
      assert.equal(
        await twice(GENERATE, two, json(candidate("STOP"))),
        "fwd=miss; detail=incomplete",
      );
    },

    async "requests that sample, load a model or search pass through"() {
      const requests = [
        ["sampled", "/api/chat", chat("a")],
        ["sampled", GENERATE, { ...GEMINI, generation_config: { temperature: 1 } }],
        ["body", "/api/generate", { ...OLLAMA, prompt: "" }],
        ["body", "/api/chat", { ...OLLAMA, messages: [], keep_alive: 0 }],
        ["stateful", GENERATE, { ...GEMINI, tools: [{ googleSearch: {} }] }],
      ] as const;
      for (const [reason, path, body] of requests) {
        assert.equal(await twice(path, body, json(DONE)), `fwd=bypass; detail=${reason}`);
      }
      const withFunction = { ...GEMINI, tools: [{ functionDeclarations: [] }] };
      assert.equal(await twice(GENERATE, withFunction, json(candidate("STOP"))), "hit");
    },

    async "a listed path is cached whole, whatever it ends like"() {
      assert.equal(await twice("/own/embed", { inputs: ["a", "b"] }, json([[1], [2]])), "hit");
      assert.equal(await proxy.command("DBSIZE"), 1);
      assert.equal(await twice("/own/embeddings", { text: "a" }, json({})), "hit");
      assert.equal(await twice("/own/api/chat", { messages: [{}] }, json({})), "hit");
      assert.equal(await twice("/own/api/chat", { ...OLLAMA, stream: false }, json({})), "hit");
      assert.equal(await twice("/own/api/chat", OLLAMA, lines(TOKEN, DONE)), "hit");
    },

    async "a stream is stored in a tenth of its size"() {
      const random = randomFrom(SEED);
      for (const length of [1000, 50_000]) {
        const words = Array.from({ length }, () => ` ${random.below(36 ** 4).toString(36)}`);
        const text = answerEvents("chat/completions", "id", words).join(""),
          request = chat(`${length}`, { stream: true });
        assert.equal(await twice(CHAT, request, ["text/event-stream", text]), "hit");
        const bytes = Number(await proxy.command("STRLEN", keyOf(await proxy.post(CHAT, request))));
        assert.ok(bytes < text.length / 10, `${bytes} of ${text.length}`);
      }
    },

    async "an entry under a key of the first version hits, until a refresh deletes it"() {
      const text = '{"input":"a","temperature":0}', keys = new CacheKeys(() => "");
      const headers = { accept: "a/b", "accept-language": "en", "content-type": "a/b" };
      for (const path of [CHAT, "/v1/embeddings"]) {
        const upstream = {
          method: "POST",
          url: model.url + path,
          headers: Object.entries(headers),
        };
        const body = new TextEncoder().encode(text), input = { start: 9, end: 12 };
        const request = { api: LISTED, upstream, body, fields: null, model: "", isListed: false };
        const first = path === CHAT
          ? answerKeysOf(keys, request).former[0]
          : formerKeysOf(keys, request, input)[0](input);
        await proxy.command("RENAME", keyOf(await proxy.post(path, text, headers)), first);
        assert.equal(keyOf(await proxy.post(path, text, headers)), first);
        await proxy.post(path, text, { ...headers, "cache-control": "no-cache" });
        assert.equal(await proxy.command("EXISTS", first), 0);
      }
    },

    async "stateful requests are recorded, but neither shared nor repeated"() {
      const post = (directive = "max-age=60") =>
        proxy.post(CHAT, chat("a", { store: true }), { "cache-control": directive });
      await Promise.all([post(), post()]);
      const { text } = await post();
      model.behave = ({ response }) => response.destroy();
      assert.equal((await post()).status, 502);
      assert.deepEqual([(await post("only-if-cached")).text, model.calls.length], [text, 4]);
    },

    async "the list of models is always fetched, and replayed only on request"() {
      for (const path of ["/v1/models", "/v1/models/m", "/api/tags"]) {
        const get = async (headers = {}) =>
          await received(await fetch(proxy.url + path, { headers }));
        model.reset();
        const first = await get(), second = await get();
        assert.notEqual(first.text, second.text);
        model.behave = ({ response }) => response.destroy();
        assert.equal((await get()).status, 502);
        const replay = await get({ "cache-control": "only-if-cached" });
        assert.deepEqual([replay.cache, replay.text], ["hit", second.text]);
      }
    },
  });
});
