// The proxy's parsers: JSON spans, stored entries, the check of answers, and its flags.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import {
  cachePaths,
  cacheRows,
  proxyRoutes,
  proxyTtl,
} from "../../../src/config/proxy_settings.ts";
import { runNow } from "../../../src/runtime/pacing.ts";
import { AnswerCheck } from "../../../src/proxy/policy/answer_check.ts";
import {
  decodeAnswer,
  decodeOutput,
  encodeEntry,
  encodeStream,
} from "../../../src/proxy/store/cache_entry.ts";
import { apiNamed, APIS } from "../../../src/proxy/apis/api_table.ts";
import { splitAnswer } from "../../../src/proxy/batches/batch_answer.ts";
import { inputsOf } from "../../../src/proxy/apis/request_inputs.ts";
import {
  elementsOf,
  membersOf,
  parseJson,
  type Span,
  wholeSpan,
} from "../../../src/proxy/messages/json_spans.ts";
import { answerEvents, CHAT_APIS, embeddingAnswer } from "../../support/proxy/model_answers.ts";

const bytesOf = (text: string) => new TextEncoder().encode(text);
const ASCII = fc.string({ unit: fc.constantFrom(...'{}[]",:\\ a1') });

Deno.test("spans are the members and elements that JSON.parse finds", () => {
  const values = fc.dictionary(
    fc.oneof(ASCII, fc.string({ unit: "binary" })),
    fc.oneof(fc.jsonValue(), ASCII),
  );
  fc.assert(fc.property(values, fc.nat(2), (object, indent) => {
    const parsed = (bytes: Uint8Array, { start, end }: Span) =>
      parseJson(bytes.subarray(start, end));
    const text = ` ${JSON.stringify(object, null, indent)}\n`, bytes = bytesOf(text);
    const members = membersOf(bytes, wholeSpan(bytes), 100)!;
    assert.deepEqual(
      members.map((each) => [each.name, parsed(bytes, each)]),
      Object.entries(JSON.parse(text)),
    );
    const list = bytesOf(JSON.stringify(Object.values(object), null, indent));
    assert.deepEqual(
      elementsOf(list, wholeSpan(list), 100)!.map((each) => parsed(list, each)),
      parseJson(list),
    );
  }));
});

Deno.test("a batch of strings is split only if it is valid apart from its strings", () => {
  fc.assert(
    fc.property(
      fc.array(fc.constantFrom('"a"', '"\\""', ",", " ", "[", "]", "1"), { maxLength: 6 }),
      (tokens) => {
        const bytes = bytesOf(`[${tokens.join("")}]`),
          inputs = inputsOf(bytes, wholeSpan(bytes), "texts");
        if (inputs === null || bytes[inputs[0].start] !== 34) return;
        assert.equal((parseJson(bytes) as string[]).length, inputs.length);
      },
    ),
    { numRuns: 5000 },
  );
});

Deno.test("damaged entries and answers are rejected or read, and never throw", () => {
  const description = {
    storedAtMs: 1,
    tokens: 2,
    modelMs: 3,
    indexAt: 1,
    model: "m",
    headers: [["a", "b"]] as [string, string][],
  };
  const samples = [
    encodeEntry({ description, body: bytesOf("body") }),
    bytesOf(JSON.stringify(embeddingAnswer({ input: ["a", "b"], dimensions: 1 }))),
    encodeStream({ description, body: bytesOf("data: {}\n\n".repeat(50)) }),
    bytesOf('{"embeddings":{"float":[[1],[2]],"int8":[[3],[4]]},"texts":["a","b"]}'),
    bytesOf('{"embeddings":[{"values":[1]},{"values":[2]}]}'),
    bytesOf("[[1.5],[2]]"),
  ];
  fc.assert(
    fc.property(
      fc.constantFrom(...samples),
      fc.nat(),
      fc.nat(255),
      fc.boolean(),
      (sample, at, byte, cuts) => {
        const bytes = cuts
          ? sample.slice(0, at % sample.length)
          : sample.with(at % sample.length, byte);
        new Headers(decodeAnswer(bytes)?.description.headers);
        decodeOutput(bytes);
        for (const api of APIS.filter(({ list }) => list)) {
          if (runNow(splitAnswer(api, bytes.slice(), 2)) === null) continue;
          assert.notEqual(parseJson(bytes), undefined);
        }
      },
    ),
    { numRuns: 5000 },
  );
});

Deno.test("an entry of the first format stays readable", () => {
  const json = '{"storedAtMs":1,"tokens":2,"modelMs":3,"headers":[["content-type","a/b"]]}';
  const value = bytesOf(`MFP1${String.fromCharCode(json.length)}\0\0\0${json}body`);
  assert.deepEqual(decodeAnswer(value), {
    description: JSON.parse(json),
    body: bytesOf("body"),
  });
});

Deno.test("a stream is complete only with its last event, however it is divided", () => {
  for (const api of CHAT_APIS) {
    const events = answerEvents(api, "id", ["é", "b"]), bytes = bytesOf(events.join(""));
    for (let length = 0; length <= bytes.length; length++) {
      const check = new AnswerCheck(
        APIS.find(({ paths }) => paths[0] === `/${api}`)!,
        "text/event-stream",
      );
      check.feed(bytes.subarray(0, length >> 1));
      check.feed(bytes.subarray(length >> 1, length));
      assert.equal(check.isStreamComplete(), length >= bytes.length - 2, `${api} ${length}`);
      if (length === bytes.length) assert.equal(check.tokens, 12);
    }
  }
});

Deno.test("a stream with [DONE] is incomplete if a choice is aborted or unfinished, or an event is broken", () => {
  const choice = (index: number, reason: string | null) =>
    `data: ${JSON.stringify({ choices: [{ index, finish_reason: reason }] })}\n\n`;
  const failures = [
    choice(1, "abort"),
    choice(1, "error"),
    choice(1, null),
    "data: {\n\n",
    "error: {}\n\n",
  ];
  for (const event of [": comment\n\n", ...failures]) {
    const check = new AnswerCheck(apiNamed("OpenAI completions"), "text/event-stream");
    check.feed(bytesOf(`${event}${choice(0, "length")}data: [DONE]\n\n`));
    assert.equal(check.isStreamComplete(), !failures.includes(event), event);
  }
});

Deno.test("the proxy's flags accept routes, times and paths, and nothing ambiguous", () => {
  assert.deepEqual(proxyRoutes.parse("http://a:1/ /x/y/=https://b/v1"), [
    { prefix: "/x/y", url: "https://b/v1" },
    { prefix: "", url: "http://a:1" },
  ]);
  for (
    const text of [
      "a:1",
      "ftp://a",
      "http://a?k=1",
      "http://u@a",
      "x=http://a",
      "/..=http://a",
      "http://a /=http://b",
    ]
  ) {
    assert.equal(proxyRoutes.parse(text), undefined, text);
  }
  assert.deepEqual(["60", "1.5h", "0", "-1", "9999999d"].map(proxyTtl.parse), [
    60_000,
    5_400_000,
    0,
    undefined,
    undefined,
  ]);
  assert.deepEqual(cacheRows.parse("/m/*:predict a=b /n c.d = e"), [
    { path: "/m/*:predict", inputs: "a", outputs: "b" },
    { path: "/n", inputs: "c.d", outputs: "e" },
  ]);
  for (const text of ["/m", "a=b", "/m a", "/m a=b c=d", "/m a=b.c"]) {
    assert.equal(cacheRows.parse(text), undefined, text);
  }
  assert.deepEqual(["/a /b/*", "a", "/a*", "/"].map(cachePaths.parse), [
    ["/a", "/b/*"],
    undefined,
    undefined,
    undefined,
  ]);
});
