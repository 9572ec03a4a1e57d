// Which differences between two answers count.
import assert from "node:assert/strict";
import type { Api } from "../../../src/proxy/apis/api.ts";
import { apiNamed, LISTED } from "../../../src/proxy/apis/api_table.ts";
import { contentOf, distanceBetween } from "../../../src/proxy/revalidation/answer_match.ts";
import { verdictOnThree } from "../../../src/proxy/revalidation/answer_rule.ts";

const CHAT = apiNamed("OpenAI completions");
const RERANK = apiNamed("reranking");
const JSON_TYPE = "application/json";
const EVENTS = "text/event-stream";
const encoder = new TextEncoder();

function read(api: Api, type: string, body: Uint8Array): Parameters<typeof distanceBetween>[0] {
  const work = contentOf({ body, type, named: "" }, api);
  let step = work.next();
  while (!step.done) step = work.next();
  return step.value;
}

function distance(api: Api, a: unknown, b: unknown, type: string = JSON_TYPE): number {
  const [first, second] = [a, b].map((it) =>
    read(api, type, encoder.encode(typeof it === "string" ? it : JSON.stringify(it)))
  );
  return distanceBetween(first, second);
}

function events(...all: object[]): string {
  return all.map((event) => `data: ${JSON.stringify(event)}\n\n`).join("");
}

/** Each returns an answer with this output, and with an ID, usage and reasoning that vary. */
const FORMATS: Readonly<Record<string, (output: string, run: number) => object>> = {
  "OpenAI completions": (text, run) => ({
    id: `${run}`,
    choices: [{
      message: {
        reasoning_content: `${run}`,
        reasoning_details: [{ text: `${run}` }],
        tool_calls: [{ id: `${run}`, function: { name: "f", arguments: text } }],
      },
    }],
  }),
  "OpenAI responses": (text, run) => ({
    created_at: run,
    output: [
      { type: "reasoning", summary: [{ text: `${run}` }] },
      { id: `${run}`, content: [{ type: "output_text", text }] },
    ],
  }),
  "Anthropic messages": (text, run) => ({
    content: [
      { type: "thinking", thinking: `${run}`, signature: `${run}` },
      { type: "tool_use", id: `${run}`, input: run === 1 ? { a: text, b: 1 } : { b: 1, a: text } },
    ],
  }),
  "Gemini content": (text, run) => ({
    responseId: `${run}`,
    candidates: [{
      avgLogprobs: -run,
      content: { parts: [{ thought: true, text: `${run}` }, { text }] },
    }],
  }),
  "Ollama generate": (response, run) => ({ response, context: [run], total_duration: run }),
  "Bedrock converse": (text, run) => ({
    output: { message: { content: [{ text }] } },
    metrics: { latencyMs: run },
  }),
  "Cohere chat": (text, run) => ({ id: `${run}`, message: { content: [{ type: "text", text }] } }),
  "llama.cpp completion": (content, run) => ({ content, id_slot: run, timings: { ms: run } }),
  "OpenAI transcription": (text, run) => ({ text, usage: { seconds: run } }),
  listed: (label, run) => ({ id: `${run}`, result: { label, requestId: run, latency_ms: run } }),
};

for (const [name, answerOf] of Object.entries(FORMATS)) {
  Deno.test(`distanceBetween() sees only the output of ${name}`, () => {
    assert.equal(distance(apiNamed(name), answerOf("yes", 1), answerOf("yes", 2)), 0);
    assert.ok(distance(apiNamed(name), answerOf("yes", 1), answerOf("no", 1)) > 0);
  });
}

Deno.test("distanceBetween() joins each choice's events, however they are divided", () => {
  const delta = (index: number, content: string): object => ({
    obfuscation: content.repeat(3),
    choices: [{ index, delta: { content } }],
  });
  const long = "é".repeat(40_000);
  const stream = events(delta(0, long), delta(0, "b"), delta(1, "cd"));
  assert.equal(
    distance(CHAT, stream, events(delta(1, "c"), delta(0, `${long}b`), delta(1, "d")), EVENTS),
    0,
  );
  assert.ok(distance(CHAT, stream, events(delta(0, `${long}b`), delta(1, "ce")), EVENTS) > 0);
  const lines = (...texts: string[]): string =>
    texts.map((it) => `{"response":"${it}"}`).join("\n");
  const ollama = apiNamed("Ollama generate");
  assert.equal(distance(ollama, lines("a", "bc"), lines("ab", "c"), "application/x-ndjson"), 0);
  assert.ok(distance(ollama, lines("a", "bc"), lines("ab", "d"), "application/x-ndjson") > 0);
});

Deno.test("distanceBetween() allows scores 1 %, predictions 0.01 %, and integers nothing", () => {
  const scored = (logprob: number): object => ({
    choices: [{ logprobs: { token_logprobs: [logprob] } }],
  });
  const cases: [Api, unknown, unknown, boolean][] = [
    [RERANK, [0.9], [0.905], true],
    [RERANK, [0.9], [0.92], false],
    [RERANK, [1e-5], [9e-5], true],
    [RERANK, [1], [0.9999], true],
    [RERANK, [1000], [1001], false],
    [CHAT, scored(-2.5), scored(-2.51), true],
    [CHAT, scored(-2.5), scored(-2.6), false],
    [LISTED, [500.5], [500.52], true],
    [LISTED, [500.5], [500.7], false],
    [LISTED, [0.5], [0.5, 0.5], false],
    [LISTED, { id: 1 }, { id: 2 }, false],
    [LISTED, { duration: 26.4 }, { duration: 28.1 }, false],
    [LISTED, { best: { id: "a" } }, { best: { id: "b" } }, false],
    [LISTED, "not JSON", "not JSON!", false],
  ];
  for (const [api, a, b, isEqual] of cases) {
    assert.equal(distance(api, a, b) === 0, isEqual, JSON.stringify([a, b]));
  }
});

Deno.test("verdictOnThree() needs two fresh texts that share four times as much", () => {
  const verdict = (...[old, fresh, second]: string[]): string =>
    verdictOnThree(
      distance(LISTED, old, fresh),
      distance(LISTED, old, second),
      distance(LISTED, fresh, second),
    );
  assert.equal(verdict("a long text", "a long test", "a long test"), "different");
  assert.equal(verdict("another", "a rather long text", "a rather long test"), "different");
  assert.equal(verdict("a short text", "a long text", "a long test"), "noise");
  assert.equal(verdict("a text", "a test", "a text"), "noise");
});

Deno.test("contentOf() survives any damage, and any depth", () => {
  const stream = encoder.encode(
    events({ choices: [{ index: 0, delta: { content: "a", input: { b: [1] } } }] }),
  );
  for (const api of [CHAT, LISTED]) {
    for (const [type, bytes] of [[EVENTS, stream], [JSON_TYPE, stream.subarray(6)]] as const) {
      for (const at of bytes.keys()) {
        for (const byte of encoder.encode('"{}[]\\\n\x001')) {
          const content = read(api, type, bytes.with(at, byte));
          assert.equal(distanceBetween(content, content), 0);
        }
      }
    }
    assert.equal(read(api, JSON_TYPE, encoder.encode("[".repeat(1e5) + "]".repeat(1e5))).text, "");
  }
});
