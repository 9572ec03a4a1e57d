// Answers that break their request's terms are not stored, in each API's format, whole or streamed.
import assert from "node:assert/strict";
import { isUnfit } from "../../../src/proxy/answers/earlier_entries.ts";
import { TERMS_VERSION, termsOf } from "../../../src/proxy/apis/answer_terms.ts";
import { apiNamed, APIS } from "../../../src/proxy/apis/api_table.ts";
import { fieldsOf } from "../../../src/proxy/apis/request_kind.ts";
import { parseDirectives } from "../../../src/proxy/messages/proxy_headers.ts";
import { AnswerCheck } from "../../../src/proxy/policy/answer_check.ts";
import type { CacheableRequest } from "../../../src/proxy/policy/cacheable_request.ts";
import type { StoringParts } from "../../../src/proxy/policy/storing_policy.ts";
import { FIELDS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";
import fc from "../../support/seeded_fast_check.ts";

/** A list of events is streamed. */
type Answer = object | object[];

interface Format {
  readonly path: string;
  readonly base: object;
  readonly asJson: object;
  readonly tools: object;
  /** Each requires a call. The last one names the tool, if there are several. */
  readonly choices: readonly object[];
  readonly limit: object;
  /** Each returns the answer in the forms that the API has. */
  text(text: string, isCut?: boolean): Answer[];
  call(name: string, input: object): Answer[];
}

const LONG: string = "x".repeat(10_000);
const schema: object = { type: "object", description: LONG, required: ["label"] };
const NAMED: object = { name: "file" };
/** Any field `name` counts as a tool's, wherever an API has it. */
const NAMING_OTHER: object = { history: [NAMED, { name: "other" }] };
const CHAT_TOOLS: object = {
  tools: [{ type: "function", function: { ...NAMED, parameters: schema } }],
};
const halves = (input: object): string[] => ["{", JSON.stringify(input).slice(1)];
const chatOf = (message: object, finish_reason: string, ...deltas: object[]): Answer[] => [
  { choices: [{ message, finish_reason }] },
  [...deltas.map((delta) => ({ choices: [{ delta }] })), { choices: [{ finish_reason }] }],
];
const responseOf = (item: object, isCut: boolean = false): Answer[] => {
  const status: string = isCut ? "incomplete" : "completed";
  const response = { status, output: [item], incomplete_details: { reason: "max_output_tokens" } };
  return [response, [{ type: `response.${status}`, response }]];
};
const messageOf = (block: object, stop_reason: string, start: object, deltas: object[]) => [
  { type: "message", content: [block], stop_reason },
  [
    { type: "content_block_start", index: 0, content_block: start },
    ...deltas.map((delta) => ({ type: "content_block_delta", index: 0, delta })),
    { type: "message_delta", delta: { stop_reason } },
    { type: "message_stop" },
  ],
];
const geminiOf = (part: object, finishReason: string): Answer[] => {
  const content: object = { parts: [part] };
  return [
    { candidates: [{ content, finishReason }] },
    [{ candidates: [{ content }] }, { candidates: [{ finishReason }] }],
  ];
};
const ollamaOf = (message: object, done_reason: string): Answer[] => [
  { message, done_reason },
  [{ message }, { message: { content: "" }, done_reason }],
];

const CHAT: Format = {
  path: "/v1/chat/completions",
  base: { temperature: 0, messages: [1] },
  asJson: { response_format: { type: "json_schema", json_schema: { schema } } },
  tools: CHAT_TOOLS,
  choices: [
    { tool_choice: "required" },
    { tool_choice: { type: "allowed_tools", allowed_tools: { mode: "required" } } },
    { tool_choice: { type: "function", function: NAMED } },
  ],
  limit: { max_completion_tokens: 1 },
  text: (content, isCut) => chatOf({ content }, isCut ? "length" : "stop", { content }),
  call: (name, input) => [
    ...chatOf(
      { tool_calls: [{ function: { name, arguments: JSON.stringify(input) } }] },
      "tool_calls",
      { tool_calls: [{ index: 0, id: "a", function: { name } }] },
      ...halves(input).map((it) => ({ tool_calls: [{ index: 0, function: { arguments: it } }] })),
    ),
    // Some servers name the call in each event.
    chatOf(
      {},
      "tool_calls",
      ...["", ...halves(input)].map((it) => ({
        tool_calls: [{ function: { name, arguments: it } }],
      })),
    )[1],
  ],
};
const FORMATS: readonly Format[] = [CHAT, {
  ...CHAT,
  path: "/legacy/chat/completions",
  asJson: { guided_json: JSON.stringify(schema) },
  tools: { functions: [{ ...NAMED, parameters: schema }] },
  choices: [{ function_call: NAMED }],
  call: (name, input) => {
    const message: object = { function_call: { name, arguments: JSON.stringify(input) } };
    return chatOf(message, "function_call", message);
  },
}, {
  path: "/v1/responses",
  base: { temperature: 0, input: "a" },
  asJson: { text: { format: { type: "json_schema", schema } } },
  tools: { tools: [{ type: "function", ...NAMED, parameters: schema }] },
  choices: [{ tool_choice: "required" }, { tool_choice: { type: "function", ...NAMED } }],
  limit: { max_output_tokens: 1 },
  text: (text, isCut) => responseOf({ type: "message", content: [{ text }] }, isCut),
  call: (name, it) => responseOf({ type: "function_call", name, arguments: JSON.stringify(it) }),
}, {
  path: "/v1/messages",
  base: { temperature: 0, messages: [1] },
  asJson: { output_config: { format: { type: "json_schema", schema } } },
  tools: { tools: [{ ...NAMED, input_schema: schema }] },
  choices: [{ tool_choice: { type: "any" } }, { tool_choice: { type: "tool", ...NAMED } }],
  limit: { max_tokens: 1 },
  text: (text, isCut) => messageOf({ text }, isCut ? "max_tokens" : "end_turn", {}, [{ text }]),
  call: (name, input) =>
    messageOf(
      { type: "tool_use", name, input },
      "tool_use",
      { type: "tool_use", name, input: {} },
      halves(input).map((partial_json) => ({ partial_json })),
    ),
}, {
  path: "/m:generateContent",
  base: { contents: [1], generationConfig: { temperature: 0 } },
  asJson: { generation_config: { responseMimeType: "application/json", responseSchema: schema } },
  tools: { tools: [{ functionDeclarations: [{ name: "a" }, { ...NAMED, parameters: schema }] }] },
  choices: [{ toolConfig: { functionCallingConfig: { mode: "ANY" } } }],
  limit: { generation_config: { max_output_tokens: 1 } },
  text: (text, isCut) => geminiOf({ text }, isCut ? "MAX_TOKENS" : "STOP"),
  call: (name, args) => geminiOf({ functionCall: { name, args } }, "STOP"),
}, {
  path: "/api/chat",
  base: { options: { temperature: 0 }, messages: [1] },
  asJson: { format: schema },
  tools: CHAT_TOOLS,
  choices: [],
  limit: { options: { temperature: 0, num_predict: 1 } },
  text: (content, isCut) => ollamaOf({ content }, isCut ? "length" : "stop"),
  call: (name, it) => ollamaOf({ tool_calls: [{ function: { name, arguments: it } }] }, "stop"),
}, {
  path: "/v2/chat",
  base: { temperature: 0, messages: [1] },
  asJson: { response_format: { type: "json_object", json_schema: schema } },
  tools: CHAT_TOOLS,
  choices: [{ tool_choice: "REQUIRED" }],
  limit: { max_tokens: 1 },
  text: (text, isCut) => [
    { message: { content: [{ text }] }, finish_reason: isCut ? "MAX_TOKENS" : "COMPLETE" },
  ],
  call: (name, input) => [[
    ...[{ name }, ...halves(input).map((it) => ({ arguments: it }))]
      .map((called) => ({ index: 0, delta: { message: { tool_calls: { function: called } } } })),
    { type: "message-end", delta: { finish_reason: "TOOL_CALL" } },
  ]],
}, {
  path: "/model/m/converse",
  base: { inferenceConfig: { temperature: 0 }, messages: [1] },
  asJson: {
    outputConfig: {
      textFormat: {
        type: "json_schema",
        structure: { jsonSchema: { schema: JSON.stringify(schema) } },
      },
    },
  },
  tools: { toolConfig: { tools: [{ toolSpec: { ...NAMED, inputSchema: { json: schema } } }] } },
  choices: [{ any: {} }, { tool: NAMED }].map((toolChoice) => ({ toolConfig: { toolChoice } })),
  limit: { inferenceConfig: { temperature: 0, maxTokens: 1 } },
  text: (text, isCut) => [
    { output: { message: { content: [{ text }] } }, stopReason: isCut ? "max_tokens" : "end_turn" },
  ],
  call: (name, input) => [
    { output: { message: { content: [{ toolUse: { name, input } }] } }, stopReason: "tool_use" },
  ],
}];

function serve(s: VersionSimulation, answer: Answer): void {
  const isStream: boolean = Array.isArray(answer);
  s.headers = [["content-type", isStream ? "text/event-stream" : "application/json"]];
  s.answerWith(() =>
    Array.isArray(answer) ? answer.map((it) => `data: ${JSON.stringify(it)}\n\n`).join("") : answer
  );
}

/** Asserts the reason for which each of the answers is not stored, or that it hits. */
async function expect(format: Format, fields: object, answers: Answer[], reason: string) {
  for (const answer of answers) {
    using s = new VersionSimulation(format.path);
    const request: object = { ...format.base, ...fields };
    const count = async (): Promise<string> =>
      new RegExp(`reason="unstored-${reason}",\\w+=\\d+`).exec(await s.info())?.[0] ?? "";
    const before: string = await count();
    serve(s, answer);
    const outcomes: string[] = [await s.post(request), await s.post(request)];
    const title: string = JSON.stringify([fields, answer]).replaceAll(LONG, "...");
    assert.deepEqual(outcomes, ["miss", reason === "hit" ? "hit" : "miss"], title);
    if (reason !== "hit") assert.notEqual(await count(), before, title);
  }
}

for (const format of FORMATS) {
  const { path, asJson, tools, choices, limit, text, call } = format;

  Deno.test(`an answer at ${path} needs the required fields of its schema and its tools`, async () => {
    for (const value of ["a", LONG]) {
      await expect(format, asJson, text(JSON.stringify({ label: value })), "hit");
      await expect(format, asJson, text(JSON.stringify({ a: { label: value } })), "no-field");
      await expect(format, tools, call("file", { a: value, label: null }), "hit");
      await expect(format, tools, call("file", { a: value }), "no-field");
    }
    await expect(format, asJson, text('["label"]'), "no-field");
    await expect(
      format,
      { ...tools, ...NAMING_OTHER },
      [...call("other", {}), ...text("a")],
      "hit",
    );
  });

  Deno.test(`an answer at ${path} calls only offered tools, and has more than white space`, async () => {
    const input: object = { label: LONG };
    for (const name of ["", "other", "file<|channel|>"]) {
      await expect(format, tools, call(name, input), "unknown-tool");
    }
    await expect(format, {}, call("file", input), "unknown-tool");
    await expect(format, {}, [...text("\n\n"), ...text(" \t\r\n".repeat(2000))], "blank");
    await expect(format, {}, [...text("\na"), ...text(`${" ".repeat(5000)}"`)], "hit");
    await expect(format, limit, text("\n", true), "hit");
  });

  Deno.test(`an answer at ${path} needs a required call, and is cut only as asked`, async () => {
    for (const choice of choices) {
      await expect(format, choice, text("a"), "no-call");
      const offering: object = { ...choice, ...NAMING_OTHER };
      await expect(format, offering, call("file", {}), "hit");
      const isNamed: boolean = JSON.stringify(choice).includes("file");
      await expect(format, offering, call("other", {}), isNamed ? "no-call" : "hit");
    }
    await expect(format, {}, text("a", true), "cut");
    await expect(format, { ...choices[0], ...limit }, text("a", true), "hit");
  });
}

Deno.test("a completion may be cut at its default limit, and a schema may allow null", async () => {
  const completions: Format = { ...CHAT, path: "/v1/completions", base: { temperature: 0 } };
  const cut: object = { choices: [{ text: "a", finish_reason: "length" }] };
  await expect(completions, { prompt: "a" }, [cut], "hit");
  for (const allowing of [{ type: ["object", "null"] }, { nullable: true }]) {
    await expect(CHAT, { json_schema: { ...schema, ...allowing } }, CHAT.text("null"), "hit");
  }
  await expect(CHAT, { ...CHAT_TOOLS, tool_choice: "auto" }, CHAT.text("a"), "hit");
});

Deno.test("a call is not judged by another tool's schema, or by a part of its arguments", async () => {
  const [responses, gemini] = ["/v1/responses", "/m:generateContent"]
    .map((path) => FORMATS.find((format) => format.path === path)!);
  const items: object[] = [
    { type: "function_call", ...NAMED, namespace: "other", arguments: "{}" },
    { type: "custom_tool_call", ...NAMED, input: "a" },
  ];
  await expect(responses, responses.tools, items.flatMap((it) => responseOf(it)), "hit");
  const functionCall: object = { ...NAMED, willContinue: true };
  await expect(gemini, gemini.tools, geminiOf({ functionCall }, "STOP"), "hit");
});

Deno.test("a tool of an earlier turn, or one that the request cannot list, may be called", async () => {
  const [responses, messages, gemini] = ["/v1/responses", "/v1/messages", "/m:generateContent"]
    .map((path) => FORMATS.find((format) => format.path === path)!);
  const tool: object = { name: "größe" };
  const cases: [Format, object][] = [
    [CHAT, { messages: [{ tool_calls: [{ id: "a", function: tool }] }] }],
    [messages, {
      messages: [{ content: [{ type: "tool_addition", tool: { definition: tool } }] }],
    }],
    [responses, { input: [{ type: "additional_tools", tools: [{ type: "function", ...tool }] }] }],
    [responses, { previous_response_id: "a" }],
    [responses, { prompt: { id: "a" } }],
    [gemini, { cachedContent: "a" }],
    [gemini, { tools: [{ computerUse: {} }] }],
    [CHAT, { messages: Array.from({ length: FIELDS_MAX + 1 }, (_, i) => ({ name: `${i}` })) }],
  ];
  for (const [format, fields] of cases) {
    await expect(format, fields, format.call("größe", {}), "hit");
    await expect(format, fields, format.call("", {}), "unknown-tool");
  }
  await expect(
    CHAT,
    { messages: [{ content: JSON.stringify(tool) }] },
    CHAT.call("größe", {}),
    "unknown-tool",
  );
  const search: object = { type: "server_tool_use", name: "search", input: {} };
  await expect(
    messages,
    {},
    messageOf(search, "end_turn", search, [{ partial_json: "{}" }]),
    "hit",
  );
});

Deno.test("a custom tool has to be offered too, and an empty function_call is no call", async () => {
  const responses: Format = FORMATS.find(({ path }) => path === "/v1/responses")!;
  const custom: object = { ...NAMED, input: LONG };
  const message: object = { tool_calls: [{ index: 0, custom }] };
  const cases: [Format, Answer[]][] = [
    [CHAT, chatOf(message, "tool_calls", message)],
    [responses, responseOf({ type: "custom_tool_call", ...custom })],
  ];
  for (const [format, answers] of cases) {
    await expect(format, { tools: [{ type: "custom", ...NAMED }] }, answers, "hit");
    await expect(format, {}, answers, "unknown-tool");
  }
  const padded: object = { ...message, function_call: { name: "", arguments: "" } };
  await expect(CHAT, CHAT_TOOLS, chatOf(padded, "tool_calls", padded), "hit");
});

Deno.test("a finish reason that announces a tool call needs one", async () => {
  const messages: Format = FORMATS.find(({ path }) => path === "/v1/messages")!;
  const message: object = { content: "a", tool_calls: [] };
  for (const reason of ["tool_calls", "function_call"]) {
    await expect(CHAT, CHAT_TOOLS, chatOf(message, reason, message), "no-call");
  }
  const block: object = { text: "a" };
  await expect(messages, messages.tools, messageOf(block, "tool_use", {}, [block]), "no-call");
});

Deno.test("white space may complete a prompt, end at a stop sequence, or have scores", async () => {
  const completions: Format = { ...CHAT, path: "/v1/completions", base: { temperature: 0 } };
  const choice: object = { text: "\n", finish_reason: "stop" };
  await expect(completions, { prompt: "a" }, [{ choices: [choice] }], "hit");
  await expect(CHAT, {}, chatOf({ content: " " }, "stop_sequence", { content: " " }), "hit");
  await expect(CHAT, {}, [{ choices: [{ ...choice, logprobs: { content: [1] } }] }], "hit");
});

Deno.test("an entry that has met the terms of 0.13.0 is checked again", () => {
  const body: Uint8Array = new TextEncoder().encode(JSON.stringify(CHAT.base));
  const api = apiNamed("OpenAI completions");
  const request = { api, body, fields: fieldsOf(body), directives: parseDirectives("") };
  const isUnfitWith = (content: string, meetsTerms: number | true): boolean =>
    isUnfit({} as StoringParts, request as CacheableRequest, content, {
      description: { storedAtMs: 1, tokens: 0, modelMs: 0, headers: [], meetsTerms },
      body: new TextEncoder().encode(JSON.stringify(CHAT.text(content)[0])),
    });
  assert.deepEqual([isUnfitWith("a", true), isUnfitWith(" ", true)], [false, true]);
  assert.equal(isUnfitWith(" ", TERMS_VERSION), false);
});

Deno.test("a stored answer that breaks the terms is replaced, but still serves a replay", async () => {
  const cases: [fields: object, bad: Answer[], good: Answer[]][] = [
    [CHAT.asJson, CHAT.text("{}"), CHAT.text('{"label":1}')],
    [{ ...CHAT.choices[0], ...CHAT_TOOLS }, CHAT.text("a"), CHAT.call("file", { label: 1 })],
    [CHAT_TOOLS, CHAT.call("other", {}), CHAT.text("label")],
    [{}, CHAT.text(" "), CHAT.text("label")],
    [{}, CHAT.text("a", true), CHAT.text("label")],
  ];
  for (const [fields, bad, good] of cases) {
    for (const form of [0, 1]) {
      // Like releases up to 0.11.0, a cache that records stores such answers without a mark.
      using s = new VersionSimulation(CHAT.path, undefined, "--proxy-ttl", "0");
      const request: object = { ...CHAT.base, ...fields, user: `${form}` };
      serve(s, bad[form]);
      assert.deepEqual([await s.post(request), await s.post(request)], ["miss", "hit"]);
      await s.stop();
      s.restart();
      serve(s, good[form]);
      assert.equal(await s.post(request, { "cache-control": "only-if-cached" }), "hit");
      assert.deepEqual([await s.post(request), await s.post(request)], ["miss", "hit"]);
      assert.match(s.last.text, /label/);
    }
  }
});

Deno.test("no request and no answer makes the check of the terms throw", () => {
  const names: string[] = `tools tool_choice function name parameters required type format message
    content parts tool_calls arguments choices candidates delta functionCall args toolUse input output
    item content_block json_schema`.split(/\s+/);
  const { value, object } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 5 },
      fc.constantFrom(null, 1, "", "{", "{}", "any", "tool_use", "function_call"),
      fc.array(tie("value"), { maxLength: 2 }),
      tie("object"),
    ),
    object: fc.dictionary(fc.constantFrom(...names), tie("value"), { maxKeys: 5 }),
  }));
  const apis = fc.constantFrom(...APIS.filter(({ generation }) => generation));
  const bytesOf = (json: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(json));
  fc.assert(
    fc.property(apis, object, value, (api, request, answer) => {
      const body: Uint8Array = bytesOf(request);
      const terms = termsOf({ body, fields: fieldsOf(body) }, api.generation);
      assert.deepEqual(JSON.parse(JSON.stringify(terms)), terms);
      new AnswerCheck(api, "application/json", 1, terms).isBodyComplete(bytesOf(answer));
    }),
    { numRuns: 2000 },
  );
});
