// suite: long
// Classifiers, decisions and audio are cached at the defaults, but users' own routes of those names
// are left alone.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { form, type FormField, type Message } from "../../support/proxy/content_requests.ts";
import {
  EVENT_HEADERS,
  MockModel,
  type ModelCall,
  sendJson,
} from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  keyOf,
  ProxyClient,
  proxyFlags,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { OK, RawServer } from "../../support/proxy/raw_upstream.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const JSON_TYPE = "application/json";
const EVENTS = "text/event-stream";
const OPT_IN = { "cache-control": "max-age=60" };
const MODERATED = { flagged: false, categories: { hate: false }, category_scores: { hate: 0 } };
const LISTS: Record<string, (texts: string[]) => object> = {
  "/infinity/classify": (texts) => ({
    id: "infinity-1",
    model: "m",
    data: texts.map((label) => [{ label, score: 0 }]),
  }),
  "/vllm/classify": (texts) => ({
    id: "classify-1",
    model: "m",
    data: texts.map((label, index) => ({ index, label, probs: [1], num_classes: 1 })),
  }),
  "/v1/moderations": (texts) => ({
    id: "modr-1",
    model: "m",
    results: texts.map((text) => ({ ...MODERATED, text })),
  }),
};
/** One request for each way of caching. */
const OWN: readonly [path: string, body: object][] = [
  ["/own/classify", { input: ["a", "a", "b"] }],
  ["/own/v1/decisions", { questions: ["a"] }],
];

const events = (...all: object[]) =>
  all.map((event) => `data: ${JSON.stringify(event)}\n\n`).join("");
const finished = (index: number) => ({
  choices: [{ index, delta: { content: "a" }, finish_reason: "stop" }],
});
const answerList = (call: ModelCall) => sendJson(call, LISTS[call.url]([call.json.input].flat()));
const audio = (...fields: FormField[]) => (): Message =>
  form([["model", "whisper"], ...fields, ["file", new Uint8Array(9)]]);

Deno.test("APIs that are recognized by their answers", async (t) => {
  using clock = new ServerClock();
  await using setup = await startProxy({
    clock,
    flags: ["--proxy-cache-path", "/listed/*", "--proxy-cache-rows", "/rows/classify rows=data"],
  });
  const { model, proxy } = setup;
  /** Returns the Cache-Status of a repeated request. */
  async function twice(
    path: string,
    request: object | (() => Message),
    answer: object | string,
    type = JSON_TYPE,
    headers = {},
  ): Promise<string> {
    const text = typeof answer === "string" ? answer : JSON.stringify(answer);
    model.behave = ({ response }) =>
      response.writeHead(200, {
        "content-type": type,
        ...type === "audio/wav" && { "content-length": text.length },
      }).end(text);
    await proxy.command("FLUSHALL");
    const ask = async () => {
      const [body, own] = typeof request === "function" ? request() : [request, {}];
      const received = await proxy.post(path, body, { ...own, ...headers });
      assert.equal(received.text, text);
      return received.cache;
    };
    await ask();
    return await ask();
  }
  await proxySteps(t, setup, {
    async "texts are classified one by one on any worker, and kept for a day"() {
      model.behave = answerList;
      for (const [path, answerTo] of Object.entries(LISTS)) {
        model.calls = [];
        for (const input of [["a", "a", "b"], ["c", "b", "c"], ["d", "a"], ["b", "d", "a"]]) {
          const { text } = await proxy.post(path, { input }, { connection: "close" });
          assert.equal(text, JSON.stringify(answerTo(input)));
        }
        assert.equal(
          await proxy.command("TTL", keyOf(await proxy.post(path, { input: "b" }))),
          86_400,
        );
        assert.deepEqual(model.calls.map(({ json }) => json.input), [
          ["a", "a", "b"],
          ["c"],
          ["d"],
        ]);
      }
    },

    async "a path that stops answering in the shape gets unchanged requests again"() {
      model.behave = (call) => sendJson(call, { model: "m", data: [1] });
      await proxy.post("/vllm/classify", { input: "a" });
      await proxy.post("/vllm/classify", { input: ["a", "a"] });
      assert.deepEqual(model.calls.map(({ json }) => json.input), ["a", ["a", "a"]]);
    },

    async "an answer proves nothing for another model or query, or if it has a field of its own"() {
      const answer = LISTS["/vllm/classify"](["a"]);
      assert.equal(await twice("/mixed/classify", { input: ["a"] }, answer), "hit");
      for (const [query, fields] of [["?file=1", {}], ["", { model: "own" }]] as const) {
        model.reset();
        await proxy.post(`/mixed/classify${query}`, { ...fields, input: ["b", "b"] });
        assert.deepEqual(model.calls.map(({ json }) => json.input), [["b", "b"]]);
      }
      for (const request of [{ input: ["a"] }, chat("a")]) {
        assert.match(await twice("/tickets/classify", request, { ...answer, ticket: 1 }), /shape/);
      }
    },

    async "equal first requests report no failure of the store"() {
      model.behave = answerList;
      const release = model.hold();
      const ask = () => proxy.post("/vllm/classify", { model: "new", input: "a" });
      const pending = Promise.all([ask(), ask()]);
      await until("each has its call", () => model.calls.length === 2);
      release();
      for (const { cache } of await pending) assert.doesNotMatch(cache, /detail/);
      await proxy.untilIdle();
      assert.equal((await ask()).cache, "hit");
    },

    async "parts, messages and decisions are cached whole"() {
      const input = [{ type: "text", text: "a" }, { type: "text", text: "b" }];
      const cases: [string, object, object][] = [
        ["/v1/moderations", { input }, { model: "m", results: [MODERATED] }],
        ["/classify", chat("a"), LISTS["/vllm/classify"](["a"])],
        [
          "/v1/decisions",
          { input: "a", questions: [{}] },
          { model: "m", answers: [{ type: "predicate" }] },
        ],
        [
          "/v1/systemone",
          { state: "a", questions: { q: {} } },
          { model: "m", answers: { q: { type: "noul" } } },
        ],
      ];
      for (const [path, request, answer] of cases) {
        assert.equal(await twice(path, request, answer), "hit", path);
        assert.equal(
          await twice(path, request, { ...answer, error: "a" }),
          "fwd=miss; detail=incomplete",
        );
      }
    },

    async "transcripts are cached at temperature 0 or by opt-in, in each format"() {
      const zero: FormField = ["temperature", "0.0"];
      const done = { type: "transcript.text.done", text: "a" };
      for (const path of ["/v1/audio/transcriptions", "/v1/audio/translations"]) {
        assert.equal(await twice(path, audio(zero), { text: "a" }), "hit");
        assert.match(`${await proxy.command("KEYS", "proxy:*")}`, /^proxy:whisper:/);
        for (
          const sampled of [
            audio(),
            audio(["temperature", "0.2"]),
            audio(["temperature", "1"], zero),
          ]
        ) {
          assert.equal(await twice(path, sampled, { text: "a" }), "fwd=bypass; detail=sampled");
          assert.equal(await twice(path, sampled, { text: "a" }, JSON_TYPE, OPT_IN), "hit");
        }
        assert.equal(
          await twice(path, audio(zero, ["response_format", "srt"]), "a", "text/plain"),
          "hit",
        );
        assert.equal(await twice(path, audio(zero), events(done), EVENTS), "hit");
        const unfit = [
          ["queued", "text/plain"],
          ['{"job":1}', JSON_TYPE],
          [events({ delta: "a" }), EVENTS],
          [events({ error: "a" }, done), EVENTS],
        ];
        for (const [text, type] of unfit) {
          assert.match(await twice(path, audio(zero), text, type), /^fwd=miss/);
        }
      }
    },

    async "speech is cached only by opt-in"() {
      const speak = twice.bind(null, "/v1/audio/speech", {
        input: "a",
        voice: "v",
        temperature: 0,
      });
      assert.equal(await speak("RIFF", "audio/wav"), "fwd=bypass; detail=sampled");
      assert.equal(await speak("RIFF", "audio/wav", OPT_IN), "hit");
      assert.equal(await speak(events({ type: "speech.audio.done" }), EVENTS, OPT_IN), "hit");
      assert.notEqual(await speak("", "audio/wav", OPT_IN), "hit");
      assert.notEqual(await speak({ url: "/a" }, JSON_TYPE, OPT_IN), "hit");
    },

    async "a chat stream without [DONE] needs all choices and the requested usage"() {
      const hits = async (fields: object, text: string) =>
        await twice(CHAT, chat("a", { stream: true, ...fields }), text, EVENTS) === "hit";
      const wantsUsage = { stream_options: { include_usage: true } };
      const usage = { choices: [], usage: { total_tokens: 1 } };
      assert.ok(await hits({}, events(finished(0))));
      assert.ok(await hits({ n: 2, ...wantsUsage }, events(finished(0), finished(1), usage)));
      assert.ok(!await hits({ n: 2 }, events(finished(0))));
      assert.ok(!await hits(wantsUsage, events(usage, finished(0))));
      assert.ok(!await hits({ messages: undefined, prompt: ["a", "b"] }, events(finished(0))));
      for (const rest of ["d", "data", "data: ", "data: {", events({ error: "a" })]) {
        assert.ok(!await hits({}, events(finished(0)) + rest), rest);
      }
    },

    async "a user's own route gets each request as it was sent, and sets its cookies"() {
      for (const [path, body] of OWN) {
        model.reset();
        model.behave = (call) =>
          sendJson(call, { model: "m", data: [1, 2, 3], answers: [1] }, 200, {
            "set-cookie": `a=${call.number}`,
          });
        for (const count of [4, 8]) {
          const release = model.hold();
          const pending = Promise.all([1, 2, 3, 4].map(() => proxy.post(path, body)));
          await until("each has its call", () => model.calls.length === count);
          release();
          assert.equal(
            new Set((await pending).map(({ headers }) => headers.get("set-cookie"))).size,
            4,
          );
        }
        assert.deepEqual(model.calls.map(({ json }) => json), Array(8).fill(body));
        assert.deepEqual(await proxy.command("KEYS", "proxy:*"), []);
      }
    },

    async "its requests are not sent again if a kept connection closes"() {
      for (const [path, body] of [...OWN, ["/own/audio/speech", { input: "a" }] as const]) {
        model.reset();
        await proxy.post(path, body);
        model.behave = ({ response }) => response.destroy();
        assert.deepEqual([(await proxy.post(path, body)).status, model.calls.length], [502, 2]);
      }
    },

    async "its streams flow, and end when the client leaves"() {
      model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write("a");
      for (const [path, body] of OWN) {
        const reader = (await proxy.open(path, body)).body!.getReader();
        assert.deepEqual((await reader.read()).value, Uint8Array.of(97));
        await reader.cancel();
        await model.calls.at(-1)!.closed;
      }
    },

    async "a flag for such a path keeps its meaning"() {
      assert.equal(await twice("/listed/classify", { input: ["a"] }, { own: 1 }), "hit");
      assert.equal(await twice("/rows/classify", { rows: ["a"] }, { data: [1] }), "hit");
      assert.equal(
        await twice("/rows/classify", { input: ["a"] }, LISTS["/vllm/classify"](["a"])),
        "fwd=bypass; detail=body",
      );
    },
  });
});

Deno.test("results hit after kill -9, and the first miss then proves the path again", async () => {
  using data = new DataDirectory();
  await using model = await MockModel.start();
  model.behave = answerList;
  for (const batches of [[["a", "b"]], [["b", "a"], ["a", "c"], ["c", "d"]]]) {
    await using server = await startServer({
      flags: [...proxyFlags(model.url), ...data.flags("always")],
    });
    const proxy = await ProxyClient.of(server);
    for (const input of batches) await proxy.post("/vllm/classify", { input });
    await proxy.command("SET", "synced", "1");
    await server.kill();
  }
  assert.deepEqual(model.calls.map(({ json }) => json.input), [["a", "b"], ["a", "c"], ["d"]]);
});

Deno.test("audio and streams without [DONE] are not stored if only a close ends them", async () => {
  const upstream = await new RawServer().listen();
  await using server = await startServer({ flags: proxyFlags(upstream.url) });
  const proxy = await ProxyClient.of(server);
  for (const [i, [path, type]] of [[CHAT, EVENTS], ["/audio/speech", "audio/wav"]].entries()) {
    const pending = proxy.post(path, chat("a", { stream: true, input: "a" }), OPT_IN);
    await until("the request", () => upstream.peers[i]?.input.endsWith("}"));
    upstream.peers[i].end(`${OK}content-type: ${type}\r\n\r\n${events(finished(0))}`);
    assert.equal((await pending).text, events(finished(0)));
  }
  assert.deepEqual(await proxy.command("KEYS", "proxy:*"), []);
  upstream.listener.close();
});
