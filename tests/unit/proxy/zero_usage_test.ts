// The edit of a hit's usage, for each API and for any framing of a stream.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createParser } from "eventsource-parser";
import { withZeroUsage } from "../../../src/proxy/answers/zero_usage.ts";
import { apiNamed, APIS } from "../../../src/proxy/apis/api_table.ts";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";
import { runNow } from "../../../src/runtime/pacing.ts";
import fc from "../../support/seeded_fast_check.ts";

const CHAT = "OpenAI completions";
const EVENTS = "text/event-stream";

function edit(
  apiName: string,
  text: string,
  { type = "application/json", tokens = 1, headers = [] as Header[] } = {},
): { text: string; headers: Header[]; chargedBytes: number } {
  const all: Header[] = [["content-type", type], ...headers];
  const entry = {
    description: { storedAtMs: 0, modelMs: 0, tokens, headers: all },
    body: Buffer.from(text),
  };
  let chargedBytes = 0;
  const charge = {
    add(bytes: number): void {
      chargedBytes += bytes;
    },
  };
  const edited = runNow(withZeroUsage(apiNamed(apiName), entry, charge));
  assert.equal(entry.body.toString(), text, "the entry is unchanged");
  const joined = Buffer.concat(edited.body).toString();
  return { text: joined, headers: edited.headers.slice(1), chargedBytes };
}

/** In these answers and events, `#` stands for a number that is billed. */
// deno-fmt-ignore
const TEMPLATES: readonly (readonly [apis: RegExp, json: string])[] = [
  [/^OpenAI (?:comp|resp|trans|speech|moderation of)|Anthropic|rerank|^vLLM|decisions/,
    '{"created":7, "usage" : {"total_tokens":#,"details":{"cached":#,"none":null},"cost":#,"tier":"5"}}'],
  [/^OpenAI completions/, '{"x_groq":{"seed":7,"usage":{"total_tokens":#},"usage_breakdown":{"models":[{"usage":{"a":#}}]}}}'],
  [/^OpenAI completions/, '{"usage_breakdown":{"a":#},"choices":[{"index":1},{"index":2,"usage":{"total_tokens":#}}]}'],
  [/^OpenAI completions|llama.cpp completion/, '{"index":3,"tokens_predicted":#,"tokens_evaluated":#,"tokens_cached":#}'],
  [/^OpenAI completions/, '{"us\\u0061ge":{"a":#}}'],
  [/^OpenAI completions/, '{"usage":null,"choices":[{"text":"é","usage":{"a":#}}]}'],
  [/^OpenAI completions/, `{"text":"${"long ".repeat(1000)}","usage":{"a":#}}`],
  [/responses/, '{"sequence_number":4,"response":{"max_output_tokens":9,"usage":{"a":#},"tool_usage":{"b":#}}}'],
  [/responses/, '{"total_tokens":#,"tool_usage":{"web_search":{"num_requests":#}}}'],
  [/^Anthropic/, '{"message":{"content":[{"input":{"usage":7}}],"usage":{"iterations":[{"input_tokens":#}]}}}'],
  [/^Anthropic/, '{"amazon-bedrock-invocationMetrics":{"inputTokenCount":#}}'],
  [/^Ollama (?:chat|generate)/, '{"context":[1,2],"prompt_eval_count":#,"prompt_eval_cached_count":#,"eval_count":#,"eval_duration":9}'],
  [/^Gemini (?:content|stream|single)/, '{"candidates":[{"index":1}],"usageMetadata":{"details":[{"tokenCount":#}]}}'],
  [/^Gemini stream/, '[{"usageMetadata":{"totalTokenCount":#}},\r\n{"usageMetadata":{"totalTokenCount":#}}]'],
  [/^Cohere chat$/, '{"usage":{"billed_units":{"input_tokens":#}},"delta":{"usage":{"tokens":{"input_tokens":#}}}}'],
  [/version 1/, '{"meta":{"api_version":{"version":"1"},"tokens":{"a":#}},"response":{"meta":{"billed_units":{"a":#}}}}'],
  [/^reranking/, '{"results":[{"index":1,"relevance_score":0.5}],"meta":{"billed_units":{"search_units":#},"tokens":{"a":#}}}'],
  [/converse/, '{"metrics":{"latencyMs":7},"usage":{"totalTokens":#},"trace":{"guardrail":{"outputAssessments":' +
    '{"g1":[{"invocationMetrics":{"latency":7,"usage":{"topicPolicyUnits":#}}}]}}}}'],
  [/Titan/, '{"embedding":[0.5,1],"inputTextTokenCount":#}'],
];

Deno.test("withZeroUsage() zeroes the billed numbers of every API, and no others", () => {
  for (const { name } of APIS.filter(({ usage, list }) => usage && !list)) {
    const templates = TEMPLATES.filter(([apis]) => apis.test(name));
    assert.notDeepEqual(templates, [], name);
    for (const [, json] of templates) {
      for (const number of ["1234", "0.00125", "-1.5E-7"]) {
        const { text } = edit(name, json.replaceAll("#", number));
        assert.equal(text, json.replaceAll("#", "0"), name);
      }
    }
  }
});

Deno.test("withZeroUsage() keeps the results of APIs that count tokens", () => {
  const counts = '{"input_tokens":5,"inputTokens":5,"totalTokens":5,"usage":{"total_tokens":5}}';
  for (const name of ["token counting", "Bedrock token counting"]) {
    assert.equal(edit(name, counts).text, counts);
  }
});

Deno.test("withZeroUsage() edits a listed path's answer only if it has token counts", () => {
  assert.equal(edit("listed", '{"usage":0.73}', { tokens: 0 }).text, '{"usage":0.73}');
  assert.equal(edit("listed", '{"usage":{"total_tokens":5}}').text, '{"usage":{"total_tokens":0}}');
  const results = '[{"usage":{"total_tokens":5}}]';
  assert.equal(edit("listed", results).text, results);
});

Deno.test("withZeroUsage() zeroes the headers that bill, and drops the digests of an edited body", () => {
  const billing = ["x-amzn-bedrock-input-token-count", "num_tokens", "x-litellm-response-cost"];
  const headersWith = (value: string): Header[] => [
    ["x-request-id", "7"],
    ...billing.map((name): Header => [name, value]),
  ];
  const digest: Header = ["etag", '"1"'];
  const headers = [...headersWith("68"), digest];
  assert.deepEqual(edit(CHAT, '{"usage":{"a":1}}', { headers }).headers, headersWith("0"));
  assert.deepEqual(edit(CHAT, '{"usage":null}', { headers }).headers, [
    ...headersWith("0"),
    digest,
  ]);
});

Deno.test("withZeroUsage() counts the memory of its edits, and pauses in a long stream", () => {
  const stream = 'data: {"usage":{"total_tokens":12}}\n\n'.repeat(10_000);
  const { text, chargedBytes } = edit(CHAT, stream, { type: EVENTS });
  assert.equal(text, stream.replaceAll("12", "0"));
  assert.ok(chargedBytes > stream.length, `${chargedBytes}`);
  const headers: Header[] = [["content-type", EVENTS]];
  const description = { storedAtMs: 0, modelMs: 0, tokens: 12, headers };
  const steps = withZeroUsage(
    apiNamed(CHAT),
    { description, body: Buffer.from(stream) },
    { add() {} },
  );
  assert.equal([...steps].length, Math.floor(10_000 / 64));
});

const EVENT_LISTS = fc.array(
  fc.record(
    {
      content: fc.oneof(fc.jsonValue(), fc.constant({ usage: 7, text: 'data: {"usage":7}' })),
      usage: fc.jsonValue(),
    },
    { requiredKeys: [] },
  ),
  { maxLength: 5 },
);

function expectedOf(events: readonly { usage?: unknown }[]): unknown[] {
  const zero = (_: string, value: unknown) => typeof value === "number" ? 0 : value;
  return events.map((event) => {
    const usage = JSON.parse(JSON.stringify({ usage: event.usage }, zero));
    return { ...JSON.parse(JSON.stringify(event)), ...usage };
  });
}

Deno.test("withZeroUsage() finds the events that a client's parser finds", () => {
  const framings = fc.record({
    start: fc.constantFrom("", "\ufeff"),
    lineEnd: fc.constantFrom("\n", "\r\n", "\r"),
    field: fc.constantFrom("data:", "data: "),
    other: fc.constantFrom("event: 7", ': {"usage":7}', "id: 7"),
    indent: fc.constantFrom(0, 1),
    isClosed: fc.boolean(),
  });
  fc.assert(fc.property(EVENT_LISTS, framings, (events, framing) => {
    const { start, lineEnd, field, other, indent, isClosed } = framing;
    const texts = events.map((event) => {
      const data = JSON.stringify(event, null, indent).split("\n").map((line) => field + line);
      return [...data, other].join(lineEnd);
    });
    const stream = start + texts.join(lineEnd + lineEnd) + lineEnd.repeat(isClosed ? 2 : 0);
    const { text } = edit(CHAT, stream, { type: EVENTS });
    const parsed: unknown[] = [];
    const parser = createParser({ onEvent: ({ data }) => parsed.push(JSON.parse(data)) });
    parser.feed(`${text.slice(start.length)}\n\n\n`);
    assert.deepEqual(parsed, expectedOf(events));
    assert.equal(text.split(other).length, stream.split(other).length);
  }));
});

Deno.test("withZeroUsage() edits each line of NDJSON", () => {
  const ends = fc.constantFrom("\n", "\r\n", "\n\n");
  fc.assert(fc.property(EVENT_LISTS, ends, (events, lineEnd) => {
    const linesOf = (all: readonly unknown[]) => all.map((it) => JSON.stringify(it)).join(lineEnd);
    const { text } = edit(CHAT, linesOf(events), { type: "application/x-ndjson" });
    assert.equal(text, linesOf(expectedOf(events)));
  }));
});

Deno.test("withZeroUsage() accepts any bytes, and never lengthens them", () => {
  const unit = fc.constantFrom('{"usage":', "data:", '{"choices":[', "12", ...'"\\{}[],: -\n\ré');
  const types = fc.constantFrom("application/json", EVENTS, "application/x-ndjson");
  fc.assert(
    fc.property(fc.string({ unit, maxLength: 16 }), types, (noise, type) => {
      const { text } = edit(CHAT, noise, { type });
      assert.ok(text.length <= noise.length);
      if (!noise.includes("usage")) assert.equal(text, noise);
    }),
    { numRuns: 2000 },
  );
});
