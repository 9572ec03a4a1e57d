// The requests and answers that the cache leaves alone because a repetition may get another answer,
// and similar ones that hit.
import assert from "node:assert/strict";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";
import { INPUTS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

/** A list of events is streamed. */
type Exchange = readonly [path: string, request: object, answer: object | object[]];

const CHAT: string = "/v1/chat/completions";
const EMBEDDINGS: string = "/v1/embeddings";
const URL: string = "https://pictures.example/a.png";
const LONG: string = "x".repeat(100_000);
const AS_JSON: object = { response_format: { type: "json_object" } };
const PICTURE: object = { type: "image_url", image_url: { url: URL } };

function chat(message: object, reason = "stop", request: object = {}, more: object = {}): Exchange {
  const answer: object = { choices: [{ message, finish_reason: reason }], ...more };
  return [CHAT, { temperature: 0, messages: [1], ...request }, answer];
}

function asking(request: object): Exchange {
  return chat({ content: "a" }, "stop", request);
}

function showing(...content: object[]): Exchange {
  return asking({ messages: [{ content: "a" }, { content }] });
}

function message(content: object[], reason = "end_turn", request: object = {}): Exchange {
  const fields: object = { temperature: 0, max_tokens: 9, messages: [1], ...request };
  return ["/v1/messages", fields, { type: "message", content, stop_reason: reason }];
}

function response(output: object[], request: object = {}): Exchange {
  return ["/v1/responses", { temperature: 0, ...request }, { status: "completed", output }];
}

function gemini(text: string, config: object = {}, parts: object[] = [], more = {}): Exchange {
  const request: object = {
    contents: [{ parts }],
    generationConfig: { temperature: 0, ...config },
  };
  const content: object = { parts: [{ text: "Hm.", thought: true }, { text }] };
  return ["/m:generateContent", request, {
    candidates: [{ content, finishReason: "STOP", ...more }],
  }];
}

function converse(text: string, stopReason: string, request: object = {}): Exchange {
  const fields: object = { messages: [1], inferenceConfig: { temperature: 0 }, ...request };
  return ["/model/m/converse", fields, {
    output: { message: { content: [{ text }] } },
    stopReason,
  }];
}

function embedding(input: string[], request: object = {}): Exchange {
  const data: object[] = input.map((_, index) => ({ index, embedding: [1, 2] }));
  return [EMBEDDINGS, { input, ...request }, { data }];
}

function streamed([path, request]: Exchange, ...events: object[]): Exchange {
  return [path, request, events];
}

function item(text: string): object {
  return { type: "message", content: [{ type: "output_text", text }] };
}

/** Returns an exchange of each API that asks for JSON, and gets the two pieces as its text. */
function asJson(name: string, ...pieces: [string, string]): Record<string, Exchange> {
  const text: string = pieces.join("");
  const format: object = { format: { type: "json_schema" } };
  const ollama: object = { options: { temperature: 0 }, messages: [1], format: { type: "object" } };
  const responded: Exchange = response([item("One moment."), item(text)], { text: format });
  const messaged: Exchange = message([{ type: "text", text }], "end_turn", {
    output_config: format,
  });
  const exchanges: Record<string, Exchange> = {
    "a chat": chat({ content: text, reasoning: "Hm." }, "stop", AS_JSON),
    "a chat of vLLM": chat({ content: text }, "stop", { guided_json: '{"type":"object"}' }),
    "a stream that has each text twice": streamed(
      asking(AS_JSON),
      ...pieces.map((content) => ({ choices: [{ text: content, delta: { content } }] })),
      { choices: [{ delta: {}, finish_reason: "stop" }] },
    ),
    "a response": responded,
    "a streamed response": streamed(
      responded,
      ...pieces.map((delta) => ({ type: "response.output_text.delta", delta })),
      { type: "response.output_text.done", text },
      { type: "response.completed", response: { status: "completed", output: [] } },
    ),
    "a message": messaged,
    "a streamed message": streamed(
      messaged,
      ...pieces.map((text) => ({ type: "content_block_delta", delta: { text } })),
      { type: "message_delta", delta: { stop_reason: "end_turn" } },
      { type: "message_stop" },
    ),
    "Gemini": gemini(text, { responseMimeType: "application/json" }),
    "Bedrock": converse(text, "end_turn", {
      outputConfig: { textFormat: { type: "json_schema" } },
    }),
    "Ollama": ["/api/chat", ollama, { message: { content: text }, done_reason: "stop" }],
    "a stream of Cohere": [
      "/v1/chat",
      { temperature: 0, ...AS_JSON },
      [...pieces.map((text) => ({ text })), { finish_reason: "COMPLETE", response: { text } }],
    ],
  };
  return Object.fromEntries(
    Object.entries(exchanges).map(([api, it]) => [`${name} in ${api}`, it]),
  );
}

const HITS: Record<string, Exchange> = {
  ...asJson("JSON", '{"a":', "1}"),
  ...asJson("long JSON", `{"a":"${LONG}`, '"}'),
  "text at the request's limit": chat({ content: "a" }, "length", { max_tokens: 1 }),
  "JSON at the request's limit": chat({ content: "{" }, "length", { ...AS_JSON, max_tokens: 1 }),
  "a tool call instead of JSON": chat({ content: "a", tool_calls: [{}] }, "tool_calls", AS_JSON),
  "text in the format text": asking({ response_format: { type: "text" } }),
  "scores without text": [
    "/v1/completions",
    { temperature: 0, max_tokens: 1 },
    { choices: [{ text: "", logprobs: { tokens: ["a"] }, finish_reason: "length" }] },
  ],
  "empty lists of searches": chat(
    { content: "a", refusal: null, annotations: [] },
    "stop",
    {},
    { citations: [], search_results: null },
  ),
  "citations of the request's documents": [
    "/v1/chat",
    { temperature: 0 },
    { text: "a", citations: [{ start: 0 }], finish_reason: "COMPLETE" },
  ],
  "a search for tools": message([{ type: "tool_search_tool_result" }, { text: "a" }]),
  "a search that is turned off": asking({ enable_search: false }),
  "an inline picture": showing({ image_url: { url: `data:image/png;base64,${LONG}` } }),
  "a URL in a text or in arguments": showing({ text: URL }, { input: { url: URL } }),
  "a file that was uploaded to Gemini": gemini("a", {}, [{
    fileData: { fileUri: "https://generativelanguage.googleapis.com/v1beta/files/a" },
  }]),
  "a URL to embed as text": embedding([URL], { modality: "text" }),
  "a list that is not as long as the batch": embedding(["a", "b"], { tags: ["a"] }),
  "as many formats as inputs": embedding(["a", "b"], { embedding_types: ["float", "int8"] }),
};

const MISSES: Record<string, Exchange> = {
  ...asJson("fenced JSON", "```json\n{}", "\n```"),
  ...asJson("long text", `{"a":"${LONG}`, '"'),
  "JSON at the model's limit": chat({ content: "{" }, "length", AS_JSON),
  "a filtered text": chat({ content: "a" }, "content_filter"),
  "a refusal": chat({ refusal: "No." }),
  "a refusal of Anthropic": message([{ text: "a" }], "refusal"),
  "a refusal in a response": response([{ content: [{ type: "refusal", refusal: "No." }] }]),
  "a refusal behind a router": [CHAT, asking({})[1], {
    choices: [{ text: "a", finish_reason: "stop", native_finish_reason: "SAFETY" }],
  }],
  "a guardrail": converse("No.", "guardrail_intervened"),
  "only reasoning": chat({ content: "", reasoning_content: "Hm." }, "length"),
  "only reasoning at the request's limit": message([{ type: "thinking", text: "a" }], "max_tokens"),
  "results of a search": chat({ content: "a" }, "stop", {}, { search_results: [{ text: LONG }] }),
  "cited URLs": chat({ content: "a" }, "stop", {}, { citations: [URL] }),
  "annotated URLs": chat({ content: "a", annotations: [{ type: "url_citation", title: LONG }] }),
  "executed tools in a stream": streamed(
    asking({}),
    { choices: [{ delta: { executed_tools: [{ type: "search" }] } }] },
    { choices: [{ delta: { content: "a" }, finish_reason: "stop" }] },
  ),
  "a search of a stored prompt": response([{ type: "web_search_call" }, item("a")]),
  "a grounded answer": gemini("a", {}, [], { groundingMetadata: { webSearchQueries: ["a"] } }),
};

const BYPASSES: Record<string, Exchange> = {
  "Qwen's search": asking({ enable_search: true }),
  "xAI's search": asking({ search_parameters: { mode: "auto" } }),
  "a picture's URL": showing(PICTURE),
  "a URL after an inline picture": showing({ image_url: { url: `data:,${LONG}` } }, PICTURE),
  "a picture's URL after another URL": showing({ text: URL }, { text: "a" }, PICTURE),
  "a sound's URL": showing({ audio_url: URL }),
  "a URL in capitals": showing({ image_url: URL.toUpperCase() }),
  "a URL in a conversation too long to split": asking({
    messages: [...Array(INPUTS_MAX).fill(1), { content: [PICTURE] }],
  }),
  "a URL in a tool's result": message([{ text: "a" }], "end_turn", {
    messages: [{ content: [{ content: [{ source: { type: "url", url: URL } }] }] }],
  }),
  "a file's URL in a response": response([item("a")], {
    input: [{ content: [{ file_url: URL }] }],
  }),
  "a file's URL for Gemini": gemini("a", {}, [{ fileData: { fileUri: URL } }]),
  "a picture to embed": embedding([URL], { modality: "image" }),
  "a picture to rank": ["/rerank", { documents: ["a", { image: URL }] }, { results: [1] }],
  "an adapter for each input": embedding(["a", "b"], { lora_path: ["x", null] }),
};

function serving([path, , answer]: Exchange, ...flags: string[]): VersionSimulation {
  const s: VersionSimulation = new VersionSimulation(path, undefined, ...flags);
  if (Array.isArray(answer)) s.headers = [["content-type", "text/event-stream"]];
  s.answerWith(() =>
    Array.isArray(answer) ? answer.map((it) => `data: ${JSON.stringify(it)}\n\n`).join("") : answer
  );
  return s;
}

async function twice(s: VersionSimulation, request: object, headers = {}): Promise<string> {
  return `${await s.post(request, headers)} ${await s.post(request, headers)}`;
}

const OUTCOMES: Record<string, Record<string, Exchange>> = {
  "miss hit": HITS,
  "miss miss": MISSES,
  "bypass bypass": BYPASSES,
};
for (const [outcomes, exchanges] of Object.entries(OUTCOMES)) {
  for (const [name, exchange] of Object.entries(exchanges)) {
    Deno.test(`${name} gives "${outcomes}", and hits if the cache records`, async () => {
      using s = serving(exchange);
      assert.equal(await twice(s, exchange[1]), outcomes);
      assert.deepEqual(s.log.filter((line) => line.includes("end with the reason")), []);
      await s.stop();
      s.store.values.clear();
      s.restart("--proxy-ttl", "0");
      assert.equal(await twice(s, exchange[1]), "miss hit");
    });
  }
}

Deno.test("a refusal or an answer about a URL that is already stored keeps hitting", async () => {
  for (const exchange of [MISSES["a refusal"], showing(PICTURE)]) {
    using s = serving(exchange, "--proxy-ttl", "0");
    await s.post(exchange[1]);
    await s.stop();
    s.restart();
    assert.equal(await s.post(exchange[1]), "hit");
  }
});

Deno.test("only the request itself can accept an old answer about a URL", async () => {
  for (const exchange of [showing(PICTURE), BYPASSES["a picture to embed"]]) {
    using s = serving(exchange, "--proxy-cache-sampled");
    assert.equal(await twice(s, exchange[1], { "cache-control": "max-age=60" }), "miss hit");
    assert.equal(await s.post(exchange[1], { "cache-control": "only-if-cached" }), "hit");
    assert.equal(await s.post(exchange[1]), "bypass");
    assert.match(await s.info(), /reason="url"/);
  }
});

for (const exchange of [asking({}), embedding(["a", "b"])]) {
  const [path, request] = exchange;
  const answering = (header: Header, ...flags: string[]): VersionSimulation => {
    const s: VersionSimulation = serving(exchange, ...flags);
    s.headers.push(header);
    return s;
  };

  Deno.test(`Vary counts at ${path} if it names a tracing header outside the key`, async () => {
    const headers: object = { "baggage": "a", "x-real-ip": "b", "user-agent": "c", "x-shop": "d" };
    const cases: [vary: string, outcomes: string, ...flags: string[]][] = [
      ["*", "miss miss"],
      ["Origin, Baggage", "miss miss"],
      ["X-Real-IP", "miss miss"],
      ["Accept-Encoding, User-Agent, Origin, X-Shop, traceparent", "miss hit"],
      ["baggage, x-shop", "miss hit", "--proxy-ignore-header", "baggage,x-shop"],
      ["baggage", "miss hit", "--proxy-keep-in-key", "baggage"],
      ["*", "miss hit", "--proxy-ttl", "0"],
    ];
    for (const [vary, outcomes, ...flags] of cases) {
      using s = answering(["vary", vary], ...flags);
      assert.equal(await twice(s, request, headers), outcomes, vary);
    }
    using s = answering(["vary", "baggage"]);
    assert.equal(await twice(s, request), "miss hit");
    assert.equal(await twice(s, request, headers), "miss miss");
    assert.equal(await s.post(request), "hit");
  });

  Deno.test(`a private answer at ${path} is stored only if its key covers a credential`, async () => {
    const keyed: object = { authorization: "Bearer a" };
    const cases: [directive: string, headers: object, outcomes: string, ...flags: string[]][] = [
      ["Private", { "x-real-ip": "a" }, "miss miss"],
      ['max-age=9, private="x-user"', {}, "miss miss"],
      ["private", { cookie: "AWSALB=a" }, "miss miss"],
      ["private", keyed, "miss miss", "--proxy-ignore-header", "authorization"],
      ["private", keyed, "miss hit"],
      ["private", { cookie: "session=a" }, "miss hit"],
      ["private", {}, "miss hit", "--proxy-ignore-no-store"],
    ];
    for (const [directive, headers, outcomes, ...flags] of cases) {
      using s = answering(["cache-control", directive], ...flags);
      assert.equal(await twice(s, request, headers), outcomes, JSON.stringify([headers, flags]));
      assert.equal(s.last.cacheStatus.includes("detail=private"), outcomes === "miss miss");
    }
    using s = answering(["cache-control", "private"]);
    s.path += "?key=a";
    assert.equal(await twice(s, request), "miss hit");
  });

  Deno.test(`a positive max-age in an answer ends its hits at ${path}`, async () => {
    const cases: [directive: string, outcome: string, ...flags: string[]][] = [
      ["public, max-age=10", "miss"],
      ["max-age=10", "miss", "--proxy-ttl", "7d"],
      ["max-age=0", "hit"],
      ["max-age=10", "hit", "--proxy-ttl", "0"],
    ];
    for (const [directive, outcome, ...flags] of cases) {
      using s = answering(["cache-control", directive], ...flags);
      assert.equal(await twice(s, request), "miss hit");
      await s.wait(11);
      assert.equal(await s.post(request), outcome, directive);
    }
  });
}

Deno.test("an answer that varies is not shared with a request that has waited for it", async () => {
  const exchange: Exchange = asking({});
  using s = serving(exchange);
  s.headers.push(["vary", "baggage"]);
  s.delayMs = 100;
  const outcomes: Promise<string>[] = ["sentry-a=1", "sentry-a=2"].map((baggage) =>
    s.start(exchange[1], { baggage })
  );
  await s.wait(1);
  assert.deepEqual(await Promise.all(outcomes), ["miss", "bypass"]);
});

Deno.test("a private answer is shared only with the waiting requests of its credential", async () => {
  const exchange: Exchange = asking({});
  const cases: [directive: string, headers: object, callCount: number][] = [
    ["private", {}, 2],
    ["private, no-store", {}, 2],
    ["private", { authorization: "a" }, 1],
  ];
  for (const [directive, headers, callCount] of cases) {
    using s = serving(exchange);
    const calls: unknown[] = s.answerWith(() => exchange[2]);
    s.headers.push(["cache-control", directive]);
    s.delayMs = 100;
    const outcomes: Promise<string>[] = [
      s.start(exchange[1], headers),
      s.start(exchange[1], headers),
    ];
    await s.wait(1);
    await Promise.all(outcomes);
    assert.equal(calls.length, callCount, directive);
  }
});

Deno.test("a private answer that has been stored serves only a replay", async () => {
  const exchange: Exchange = asking({});
  using s = serving(exchange, "--proxy-ignore-no-store");
  s.headers.push(["cache-control", "private"]);
  assert.equal(await twice(s, exchange[1]), "miss hit");
  await s.stop();
  s.restart();
  assert.equal(await s.post(exchange[1], { "cache-control": "only-if-cached" }), "hit");
  assert.equal(await s.post(exchange[1]), "miss");
});
