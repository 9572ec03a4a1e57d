// The Keys page's text for the proxy's entries, without a browser.
import assert from "node:assert/strict";
import * as fzstd from "fzstd";
import { answerTexts } from "../../../src/dashboard/page/answer_text.js";
import { entryText } from "../../../src/dashboard/page/proxy_entry.js";
import { encodeEntry, encodeStream, encodeVectors } from "../../../src/proxy/store/cache_entry.ts";
import { decimalVector } from "../../support/proxy/decimal_vectors.ts";
import { answerEvents, CHAT_APIS, wholeAnswer } from "../../support/proxy/model_answers.ts";
import fc from "../../support/seeded_fast_check.ts";

const COST = { storedAtMs: 1, tokens: 1, modelMs: 1 };
const encoder = new TextEncoder();
const PACKED = encodeVectors({
  description: { ...COST, model: "m" },
  body: encoder.encode(decimalVector(1, { count: 64 })),
});

function textOf(bytes: Uint8Array, model = "m"): string {
  Reflect.set(globalThis, "fzstd", fzstd);
  try {
    return entryText(`proxy:${model}:${"0".repeat(64)}`, bytes, bytes.length);
  } finally {
    Reflect.deleteProperty(globalThis, "fzstd");
  }
}

function output(json: string, layout: object = {}): Uint8Array {
  return encodeEntry({
    description: { ...COST, model: "m", ...layout },
    body: encoder.encode(json),
  });
}

function stream(wordCount: number): Uint8Array {
  const words = Array.from({ length: wordCount }, (_, i) => `w${i} `);
  const body = encoder.encode(answerEvents("chat/completions", "id", words).join(""));
  return encodeStream({ description: { ...COST, headers: [] }, body });
}

Deno.test("answerTexts() returns each choice's text once, without reasoning", () => {
  const lines = (...events: object[]) => events.map((each) => JSON.stringify(each)).join("\r\n");
  const gemini = (part: object) => ({ candidates: [{ content: { parts: [part] } }] });
  const bodies = [
    ...CHAT_APIS.map((api) => JSON.stringify(wholeAnswer(api, "id", ["a", "b"]))),
    ...CHAT_APIS.map((api) => answerEvents(api, "id", ["a", "b"]).join("")),
    lines({ response: "a" }, { response: "b" }),
    lines({ message: { content: "a", thinking: "x" } }, { message: { content: "b" } }),
    lines([{ text: "x", thought: true }, { text: "a" }, { text: "b" }].map(gemini)),
    lines({ text: "ab" }, { event_type: "stream-end", response: { text: "ab" } }),
    lines({ output: { message: { content: [{ text: "ab" }] } } }),
  ];
  for (const body of bodies) assert.deepEqual(answerTexts(body), ["ab"], body);
  const choices = [..."axby"].map((text, i) => ({ choices: [{ index: i % 2, text }] }));
  assert.deepEqual(answerTexts(lines(...choices)), ["ab", "xy"]);
});

Deno.test("entryText() shows rows, columns, checks and a model's real name", () => {
  for (const row of ["0.50", '"spam"', "NaN", "null"]) {
    assert.equal(textOf(output(row)).split("\n\n")[1], `Output for one input:\n${row}`);
  }
  assert.match(textOf(output("123", { columns: [["a", 1], ["b", 2]] })), /"a": 1,\s+"b": 23/);
  assert.match(textOf(output("1"), "maker%2Fm%3A8b%C"), /^Model: maker\/m:8b%C\nAge: \d+ d /);
  assert.match(textOf(encoder.encode("MFC1".padEnd(20, "\0"))), /An entry from \d+ d /);
  assert.match(textOf(encoder.encode("MFC3".padEnd(108, "\0"))), /entries\n\nAn entry from .*$/);
  assert.match(textOf(encoder.encode("MFC2".padEnd(60, "\0"))), /entries\n\nAn entry from .*$/);
});

Deno.test("entryText() reports an entry that is cut anywhere, and shows what is left", () => {
  for (const entry of [PACKED, stream(5), output('{"index":,"embedding":[1]}', { indexAt: 9 })]) {
    assert.doesNotMatch(textOf(entry), /damaged/);
    for (let end = 0; end < entry.length; end++) {
      assert.match(textOf(entry.slice(0, end)), /damaged/);
    }
  }
  assert.match(textOf(stream(1000).slice(0, -1)), /truncated\.\n\nAnswer:\nw0 w1 /);
});

Deno.test("entryText() returns printable text for any changed bytes", () => {
  const entries = fc.constantFrom(
    PACKED,
    stream(20),
    output('"AACAPwAAgD8="', { columns: [["base64", 14]] }),
  );
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(entries, changes, (entry, pairs) => {
      const bytes = entry.slice();
      for (const [at, byte] of pairs) bytes[at % bytes.length] = byte;
      assert.match(textOf(bytes), /^Model: m\n[\P{Cc}\t\r\n]+$/u);
    }),
    { numRuns: Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 200) },
  );
});
