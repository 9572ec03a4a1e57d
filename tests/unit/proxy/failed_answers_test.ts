// Failures under status 200, and the unusual answers that must not be taken for them.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { AnswerCheck } from "../../../src/proxy/policy/answer_check.ts";
import { apiNamed, APIS, LLAMA_COMPLETION, rowsApi } from "../../../src/proxy/apis/api_table.ts";
import { isFaultyVector } from "../../../src/proxy/apis/vector_check.ts";
import { splitAnswer } from "../../../src/proxy/batches/batch_answer.ts";
import { runNow } from "../../../src/runtime/pacing.ts";

const CHAT = "OpenAI completions", RESPONSES = "OpenAI responses", LONG = "x".repeat(5000);
const bytesOf = (text: string) => new TextEncoder().encode(text);

function isGood(api: string, answer: unknown): boolean {
  return new AnswerCheck(apiNamed(api), "application/json").isBodyComplete(
    bytesOf(JSON.stringify(answer)),
  );
}

function streamed(api: string, ...events: unknown[]): AnswerCheck {
  const check = new AnswerCheck(apiNamed(api), "text/event-stream");
  for (const event of events) {
    check.feed(
      bytesOf(`: ping\n\ndata: ${event === "[DONE]" ? event : JSON.stringify(event)}\n\n`),
    );
  }
  assert.equal(check.eventCount, events.length);
  return check;
}

function assertChoice(expected: boolean, message: object, fields: object = {}): void {
  const end = { finish_reason: "stop", ...fields }, name = JSON.stringify([message, fields]);
  assert.equal(isGood(CHAT, { choices: [{ message, ...end }] }), expected, name);
  const check = streamed(CHAT, { choices: [{ delta: message }] }, { choices: [end] }, "[DONE]");
  assert.deepEqual([check.isStreamComplete(), check.isMidway], [expected, false], name);
}

Deno.test("a stop needs output", () => {
  const empty = {
    role: "assistant",
    content: "",
    refusal: null,
    tool_calls: [],
    audio: { data: "" },
  };
  assertChoice(false, empty);
  assertChoice(false, { ...empty, signature: LONG });
  assertChoice(false, { ...empty, reasoning_content: "a" });
  assertChoice(false, {
    content: [{ text: "a", thought: true }, { type: "reasoning", text: "a" }],
  });
  const outputs = [
    { content: "0" },
    { content: LONG },
    { refusal: "no" },
    { tool_calls: [{ id: LONG }] },
    { audio: { data: LONG } },
    { images: [{}] },
  ];
  for (const output of outputs) assertChoice(true, { ...empty, ...output });
  assert.ok(!isGood(CHAT, { choices: ["a", ""].map((text) => ({ text, finish_reason: "stop" })) }));
  for (const text of ["", "a", LONG]) {
    const content = [{ type: "text", text, thoughtSignature: LONG }];
    const answers = {
      [RESPONSES]: {
        status: "completed",
        text: { format: { type: "text" } },
        output: [{ content }],
      },
      "Anthropic messages": { stop_reason: "end_turn", content },
      "Gemini content": { candidates: [{ finishReason: "STOP", content: { parts: content } }] },
      "Ollama generate": { done_reason: "stop", response: text },
      "Cohere chat": { finish_reason: "COMPLETE", message: { content } },
      "Bedrock converse": { stopReason: "end_turn", output: { message: { content } } },
      "llama.cpp completion": { stop_type: "eos", prompt: "a", content: text },
    };
    for (const [api, answer] of Object.entries(answers)) {
      assert.equal(isGood(api, answer), text !== "", api);
    }
  }
});

Deno.test("a provider's own report of an error counts beside a stop", () => {
  for (
    const fields of [
      { native_finish_reason: "network_error" },
      { native_finish_reason: "MALFORMED_FUNCTION_CALL" },
      { matched_stop: "NaN happened" },
      { error: { code: 502 } },
    ]
  ) assertChoice(false, { content: "a" }, fields);
  assertChoice(
    true,
    { content: "a" },
    { native_finish_reason: "STOP", matched_stop: "error", error: null },
  );
  const choices = [{ text: "a", finish_reason: "stop" }];
  assert.ok(!isGood(CHAT, { choices, x_groq: { error: "over_capacity" } }));
  assert.deepEqual(
    [0, 1002].map((status_code) => isGood(CHAT, { choices, base_resp: { status_code } })),
    [true, false],
  );
});

Deno.test("a token limit ends an answer, even one without output", () => {
  for (const finish_reason of ["length", "model_context_window_exceeded"]) {
    assertChoice(true, {}, { finish_reason });
  }
  for (const reason of ["max_output_tokens", "other", undefined]) {
    const response = { status: "incomplete", incomplete_details: { reason }, output: [] };
    const check = streamed(RESPONSES, { type: "response.incomplete", response });
    assert.equal(isGood(RESPONSES, response), reason === "max_output_tokens");
    assert.equal(check.isStreamComplete(), reason === "max_output_tokens");
  }
});

Deno.test("llama.cpp's stream does not end with the first of several prompts", () => {
  const end = { index: 1, content: "a", stop: true, stop_type: "eos" };
  assert.ok(!streamed(CHAT, end).hasLastEvent && streamed(CHAT, end).isStreamComplete());
  assert.ok(!streamed(CHAT, end, { index: 0, content: "a", stop: false }).isStreamComplete());
});

Deno.test("a vector is faulty if it is all zeros or not finite, in any float encoding", () => {
  const number = fc.constantFrom(0, -0, 0.25, -60_000, NaN, Infinity, -Infinity);
  fc.assert(fc.property(fc.array(number, { minLength: 1, maxLength: 3 }), (numbers) => {
    const expected = numbers.every((each) => each === 0) || !numbers.every(Number.isFinite);
    const single = new Uint8Array(Float32Array.from(numbers).buffer);
    const forms = [
      ["", JSON.parse(JSON.stringify(numbers))],
      ["", [numbers]],
      ["base64", single.toBase64()],
      ["base64 float32 big", single.toReversed().toBase64()],
      ["base64 bfloat16", single.filter((_, i) => i % 4 > 1).toBase64()],
      ["base64 float16", new Uint8Array(Float16Array.from(numbers).buffer).toBase64()],
    ];
    for (const [format, vector] of forms) {
      assert.equal(isFaultyVector(vector, format), expected, format);
    }
    assert.ok(!isFaultyVector(single.toBase64(), "base64 int8") && !isFaultyVector([0], "ubinary"));
    assert.equal(isGood("Gemini single embedding", { embedding: { values: numbers } }), !expected);
  }));
});

Deno.test("a batch names its faulty vectors, and a prediction of zero is good", () => {
  const answer = `{"embeddings":[${"[1.5],".repeat(4000)}[0.0],[NaN],[-Infinity],[1e999],[2]]}`;
  const rows = rowsApi({ path: "/", inputs: "a", outputs: "embeddings" });
  const found = [apiNamed("Ollama embed"), rows].map((
    api,
  ) => [...runNow(splitAnswer(api, bytesOf(answer), 4005, ""))!.faulty]);
  assert.deepEqual(found, [[4000, 4001, 4002, 4003], []]);
});

Deno.test("no JSON makes the check of an answer throw", () => {
  const name = fc.constantFrom(
    ..."choices delta response status stop type audio embedding values".split(" "),
  );
  const { json } = fc.letrec((tie) => ({
    json: fc.oneof(
      { maxDepth: 4 },
      fc.constantFrom(null, true, 0, "incomplete", LONG),
      fc.array(tie("json"), { maxLength: 2 }),
      fc.dictionary(name, tie("json"), { maxKeys: 3 }),
    ),
  }));
  fc.assert(
    fc.property(fc.constantFrom(...APIS), json, (api, value) => {
      isGood(api.name, value);
      if (api.generation) streamed(api.name, value).isStreamComplete();
    }),
    { numRuns: 300 },
  );
});

Deno.test("a JSON scalar is no complete answer of an API with outputs", () => {
  for (const api of APIS.filter(({ outputs }) => outputs !== undefined)) {
    for (const body of ["null", '"overloaded"', "503"]) {
      const check = new AnswerCheck(api, "application/json");
      assert.equal(check.isBodyComplete(bytesOf(body)), false, `${api.name}: ${body}`);
    }
  }
});

Deno.test("a stream of llama.cpp does not end with the first of several prompts", () => {
  const check = new AnswerCheck(LLAMA_COMPLETION, "text/event-stream");
  for (const index of [0, 1]) {
    assert.equal(check.hasLastEvent, false);
    const event = { index, content: "a", stop: true, stop_type: "eos" };
    check.feed(bytesOf(`data: ${JSON.stringify(event)}\n\n`));
  }
  assert.ok(check.isStreamComplete());
});
