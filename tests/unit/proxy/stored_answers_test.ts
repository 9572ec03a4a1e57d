// Which answers hit when their request is repeated. The client gets the same bytes in any case.
import assert from "node:assert/strict";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";
import { INPUTS_MAX, SHAPED_BYTES_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { decodeOutput, encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

interface Case {
  readonly path: string;
  readonly request: object;
  readonly answer: object | string;
  readonly type?: string;
  readonly headers?: Header[];
}

const CHOICE = { message: { content: "a" }, finish_reason: "stop" };
const CHAT: Case = {
  path: "/v1/chat/completions",
  request: { temperature: 0, messages: [1] },
  answer: { choices: [CHOICE] },
};
const EMBED: Case = {
  path: "/v1/embeddings",
  request: { input: ["a", "b"] },
  answer: { data: [0, 1].map((index) => ({ index, embedding: [1, 2] })) },
};
const ROWS: Case = { path: "/rows", request: { x: [1, 2] }, answer: { y: [3, 4] } };
const DECISION: Case = {
  path: "/v1/decisions",
  request: { questions: [1] },
  answer: { model: "m", answers: [{ type: "t" }] },
};
const CANDIDATES = [{ candidates: [{ content: "a", finishReason: "STOP" }] }];
const GEMINI: Case = {
  path: "/m:streamGenerateContent",
  request: { contents: [1], generationConfig: { temperature: 0 } },
  answer: CANDIDATES,
};
const RESPONSE: Case = {
  path: "/v1/responses",
  request: { temperature: 0 },
  answer: { status: "completed", output: "a" },
};
const MESSAGE: Case = {
  path: "/v1/messages",
  request: { temperature: 0, max_tokens: 1, messages: [1] },
  answer: { content: [{ text: "a" }], stop_reason: "max_tokens" },
};
const FLAGS = [
  "--proxy-cache-rows",
  "/rows x=y, /frame data=y",
  "--proxy-cache-path",
  "/own,/classify,/infer",
];

function events(...all: object[]): Pick<Case, "answer" | "type"> {
  return {
    type: "text/event-stream",
    answer: all.map((event) => `data: ${JSON.stringify(event)}\n\n`).join(""),
  };
}

function asking(base: Case, fields: object): Case {
  return { ...base, request: { ...base.request, ...fields } };
}

function answering(base: Case, fields: object): Case {
  return { ...base, answer: { ...base.answer as object, ...fields } };
}

/** Returns a request for each way in which a conversation can add the tool. */
function adding(name: string, tool: object): Record<string, Case> {
  const item = (type: string): Case =>
    asking(RESPONSE, { input: ["a", { type, tools: [{ type: "function" }, tool] }] });
  const block = (last: object): Case =>
    asking(MESSAGE, { messages: [{ content: "a" }, { content: [{ type: "text" }, last] }] });
  const addition: object = { type: "tool_addition", tool: { definition: tool } };
  return {
    [`${name} in additional_tools`]: item("additional_tools"),
    [`${name} in tool_search_output`]: item("tool_search_output"),
    [`${name} in tool_addition`]: block(addition),
    [`${name} in a compaction`]: block({ type: "compaction", tool_changes: [addition] }),
  };
}

const HITS: Record<string, Case> = {
  ...adding("a client's tool", { type: "custom" }),
  "an added reference to a tool": asking(MESSAGE, {
    messages: [{ content: [{ type: "tool_addition", tool: { type: "tool_reference" } }] }],
  }),
  "a completion that scores its prompt": {
    path: "/v1/completions",
    request: { temperature: 0, max_tokens: 0, echo: true },
    answer: { choices: [{ text: "a", finish_reason: "length" }] },
  },
  "a chat": CHAT,
  "a tool without a type": asking(CHAT, { tools: [{ name: "f" }] }),
  "a stream that ends with its usage": {
    ...asking(CHAT, { stream_options: { include_usage: true } }),
    ...events({ choices: [CHOICE] }, { usage: {} }),
  },
  "lines of JSON": {
    path: "/api/chat",
    request: { messages: [1], options: { temperature: 0 } },
    type: "application/x-ndjson",
    answer: '{"message":"a"}\n\n{"done_reason":"stop"}\n',
  },
  "an array of events": GEMINI,
  "a response": RESPONSE,
  "a decision": DECISION,
  "text on a listed path": { path: "/own", request: [1], type: "text/plain", answer: "a" },
  "a listed path with the name of an API": {
    path: "/classify",
    request: { input: ["a"] },
    answer: { a: 1 },
  },
  "vectors": EMBED,
  "a bare list of vectors": { path: "/embed", request: { inputs: ["a"] }, answer: [[1, 2]] },
  "vectors by format, with their texts": {
    path: "/v2/embed",
    request: { texts: ["a"] },
    answer: { texts: ["a"], embeddings: { float: [[1.5, 2]], int8: [[1, 2]] } },
  },
  "rows": ROWS,
  "rows whose index is a class": answering(ROWS, { y: [{ index: 7 }, { index: 7 }] }),
  "rows whose index is a measure": answering(ROWS, { y: [{ index: 0.5 }, { index: 1.5 }] }),
};

const MISSES: Record<string, Case> = {
  "arguments that are not JSON": answering(RESPONSE, {
    output: [{ type: "function_call", arguments: "{" }],
  }),
  "a chat with no-store": { ...CHAT, headers: [["cache-control", "no-store"]] },
  "vectors with no-store": { ...EMBED, headers: [["cache-control", "no-store"]] },
  "a chat with an empty error": answering(CHAT, { error: "" }),
  "vectors with an error": answering(EMBED, { error: "overloaded" }),
  "vectors with one index twice": answering(EMBED, {
    data: Array(2).fill({ index: 0, embedding: [1, 2] }),
  }),
  "truncated JSON on a listed path": { path: "/own", request: {}, answer: "[1," },
  "a stream of completions without its end": {
    path: "/v1/completions",
    request: { temperature: 0 },
    ...events({ choices: [CHOICE] }),
  },
  "an array of events for one answer": { ...GEMINI, path: "/m:generateContent" },
  "a response that the server keeps": answering(RESPONSE, { store: true }),
  "a decision in another shape": answering(DECISION, { answers: [] }),
  "a decision too large to check": answering(DECISION, { filler: "x".repeat(SHAPED_BYTES_MAX) }),
  "rows with a second list": answering(ROWS, { scores: [5, 6] }),
  "sorted rows": answering(ROWS, { y: [{ index: 1 }, { index: 0 }] }),
  "sorted columns": answering(ROWS, { y: { score: [9, 8], index: [1, 0] } }),
};

const BYPASSES: Record<string, Case> = {
  ...adding("a server's tool", { type: "web_search" }),
  "a conversation too long to search for tools": asking(RESPONSE, {
    input: [...Array(INPUTS_MAX).fill(1), { type: "additional_tools" }],
  }),
  "a request that only warms the prompt cache": asking(MESSAGE, { max_tokens: 0 }),
  "a second temperature in upper case": asking(CHAT, { Temperature: 1 }),
  "late chunking": asking(EMBED, { late_chunking: true }),
  "a number instead of texts": asking(EMBED, { input: 12345 }),
  "a frame with too few labels": { ...ROWS, path: "/frame", request: { data: [1, 2], index: [5] } },
  "a step of a sequence": {
    path: "/v2/models/m/infer",
    request: { parameters: { sequence_id: 1 } },
    answer: {},
  },
  "a step of a sequence in ambiguous JSON": {
    path: "/v2/models/m/infer",
    request: { Model: 1, sequence_id: 1 },
    answer: {},
  },
  "the details of a model": { path: "/api/show", request: {}, answer: {} },
};

for (const [outcome, cases] of Object.entries({ hit: HITS, miss: MISSES, bypass: BYPASSES })) {
  for (
    const [name, { path, request, answer, type = "application/json", headers = [] }] of Object
      .entries(cases)
  ) {
    Deno.test(`a repeated request is a ${outcome}, with the model's answer: ${name}`, async () => {
      using s = new VersionSimulation(path, undefined, ...FLAGS);
      s.headers = [...headers, ["content-type", type]];
      s.answerWith(() => answer);
      for (const expected of [outcome === "hit" ? "miss" : outcome, outcome]) {
        assert.equal(await s.post(request), expected);
        assert.equal(s.last.text, typeof answer === "string" ? answer : JSON.stringify(answer));
      }
    });
  }
}

Deno.test("a response that the server keeps is shared only with clients that accept that", async () => {
  using s = new VersionSimulation(RESPONSE.path);
  const requests = s.answerWith(() => answering(RESPONSE, { store: true }).answer);
  s.delayMs = 100;
  for (const count of [2, 4]) {
    await Promise.all([s.start(RESPONSE.request), s.start(RESPONSE.request), s.wait(3)]);
    assert.equal(requests.length, count);
  }
  const accepting = { "cache-control": "max-age=60" };
  for (const outcome of ["miss", "hit"]) {
    assert.equal(await s.post(RESPONSE.request, accepting), outcome);
  }
  assert.equal(await s.post(RESPONSE.request), "bypass");
});

Deno.test("Inspect's ID separates sampled answers only, unless it is kept in the key", async () => {
  using s = new VersionSimulation(CHAT.path, undefined, "--proxy-cache-sampled");
  s.answerWith(() => CHAT.answer);
  const outcomes = async (fields: object): Promise<string[]> => {
    const { request } = asking(CHAT, fields);
    return await Array.fromAsync("aba", (id) => s.post(request, { "x-irid": id }));
  };
  assert.deepEqual(await outcomes({}), ["miss", "hit", "hit"]);
  for (const temperature of [1, undefined]) {
    assert.deepEqual(await outcomes({ temperature }), ["miss", "miss", "hit"]);
  }
  assert.doesNotMatch(await s.info(), /x-irid/);
  await s.stop();
  s.restart("--proxy-keep-in-key", "x-irid");
  assert.deepEqual(await outcomes({ seed: 1 }), ["miss", "miss", "hit"]);
  // Those entries have the keys of release 0.7.0.
  await s.stop();
  s.restart();
  assert.deepEqual(await outcomes({ seed: 1 }), ["hit", "hit", "hit"]);
});

Deno.test("requests with different IDs of Inspect learn a new version of the model together", async () => {
  using s = new VersionSimulation(CHAT.path);
  let count: number = 0;
  const post = (seed: number): Promise<string> =>
    s.post(asking(CHAT, { seed }).request, { "x-irid": `${count++}` });
  for (const version of ["1", "2"]) {
    s.answerWith(() => answering(CHAT, { model: `m-2025-01-0${version}` }).answer);
    for (let i = 0; i < 30; i++) await post(count);
    await s.skip(1);
  }
  assert.equal(await post(29), "miss");
});

Deno.test("each client of a tensor model gets its own ID, also in an error", async () => {
  using s = new VersionSimulation("/v2/models/m/infer", undefined, ...FLAGS);
  const tensors = (id: string): object => ({ id, inputs: [{ name: "x", shape: [1] }] });
  s.delayMs = 100;
  for (const [status, callCount] of [[400, 3], [200, 1]]) {
    const requests = s.answerWith<{ id: string }>(({ id }) => ({ id }), status);
    await Promise.all([s.start(tensors("a")), s.start(tensors("b")), s.wait(1)]);
    assert.equal(s.last.text, '{"id":"b"}');
    await s.post(tensors("c"));
    assert.deepEqual([s.last.text, requests.length], ['{"id":"c"}', callCount]);
  }
});

Deno.test("only-if-cached never reaches the model", async () => {
  using s = new VersionSimulation(CHAT.path);
  for (
    const [path, cause] of [[CHAT.path, /is not cached/], ["/other", /not cacheable/]] as const
  ) {
    await s.post(CHAT.request, { "cache-control": "only-if-cached" }, path);
    assert.match(s.last.text, cause);
  }
  assert.deepEqual(s.model.calls, []);
});

Deno.test("requests pass through while the store fails", async () => {
  for (const path of [CHAT.path, EMBED.path]) {
    using s = new VersionSimulation(path);
    await s.expect("a", "miss 1");
    s.store.isDown = () => true;
    await s.expect("a", "bypass 1");
  }
});

Deno.test("an error that may name positions comes from the client's whole batch", async () => {
  using s = new VersionSimulation(EMBED.path, undefined, "--proxy-audit-share", "0");
  await s.expect("a", "miss 1");
  s.answerWith(({ input }) => ({ invalid: input.indexOf("b") }), 400);
  await s.expect("a b", "bypass");
  assert.equal(s.last.text, '{"invalid":1}');
});

Deno.test("a route whose answers cannot be split gets later batches only once", async () => {
  using s = new VersionSimulation(ROWS.path, undefined, ...FLAGS);
  const requests = s.answerWith(() => ({ sum: 1 }));
  for (const x of [[1, 2], [3, 3]]) await s.post({ x });
  assert.deepEqual(requests, [{ x: [1, 2] }, { x: [3, 3] }]);
});

Deno.test("an answer with an unknown finish reason is not stored, and the log says so once", async () => {
  using s = new VersionSimulation("/v1/chat/completions");
  s.onAnswer = (answer) =>
    Object.assign((answer as { choices: object[] }).choices[0], { finish_reason: "tired" });
  await s.expect("a", "miss 1");
  await s.expect("a", "miss 1");
  assert.equal(s.log.filter((line) => line.includes('the reason "tired"')).length, 1);
});

Deno.test("a value that another client has overwritten is computed again", async () => {
  for (const path of ["/v1/chat/completions", "/v1/embeddings"]) {
    using s = new VersionSimulation(path);
    await s.expect("a", "miss 1");
    for (const value of s.store.values.values()) value[0] = 0;
    s.model.weights = 2;
    assert.match(await s.post(s.requestFor("a")), /^(?:miss|bypass) 2$/);
  }
});

Deno.test("a row whose index an earlier release did not check is computed again", async () => {
  using s = new VersionSimulation("/rows", undefined, "--proxy-cache-rows", "/rows x=y");
  s.answerWith(() => ({ y: [{ index: 7 }] }));
  await s.post({ x: [1] });
  for (const [key, value] of s.store.values) {
    const entry = structuredClone(decodeOutput(value.slice())!);
    delete entry.description.isIndexChecked;
    s.store.values.set(key, encodeEntry(entry));
  }
  assert.deepEqual([await s.post({ x: [1] }), await s.post({ x: [1] })], ["miss", "hit"]);
});
