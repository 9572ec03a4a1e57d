// Which requests `--proxy-ignore-text` makes equal.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { IgnoredText } from "../../../src/proxy/recordings/ignored_text.ts";
import { firstDifference } from "../../../src/proxy/recordings/request_difference.ts";
import { RequestMatcher } from "../../../src/proxy/recordings/request_matcher.ts";
import { NO_MATCHING_FLAGS } from "../../support/proxy/matching_flags.ts";
import fc from "../../support/seeded_fast_check.ts";

const DATE = String.raw`\d{4}-\d\d-\d\d`;

function areEqual(patterns: string[], ...bodies: (object | string | Uint8Array)[]): boolean {
  const matcher = new RequestMatcher(NO_MATCHING_FLAGS, new IgnoredText(patterns));
  const request = { method: "POST", url: "/v1/chat/completions", headers: [] };
  const [first, second] = bodies.map((body) => {
    const isRaw = typeof body === "string" || body instanceof Uint8Array;
    return matcher.match(request, Buffer.from(isRaw ? body : JSON.stringify(body)));
  });
  assert.notEqual(first.written.text, second.written.text);
  return first.key === second.key;
}

Deno.test("matches are equal wherever they are in a body, and the rest still counts", () => {
  const bodies = [
    (text: string) => ({ messages: [{ content: `é😀 ${text}, "${text}"\n` }] }),
    (text: string) => ({ input: [{ output: JSON.stringify({ at: text }) }] }),
    (text: string) => ({ input: { [text]: 1 } }),
    (text: string) => `{"a":"${text}"}\n{"b":"${text}"}\n`,
    (text: string) => `plain "${text}`,
  ];
  for (const body of bodies) {
    assert.ok(areEqual([DATE], body("on 2026-01-02"), body("on 2027-11-12")));
    assert.ok(!areEqual([DATE], body("on 2026-01-02"), body("by 2027-11-12")));
    assert.ok(!areEqual([DATE], body("on 2026-01-02"), body("on ")));
  }
});

Deno.test("a pattern sees a string without its escapes, and each pattern has its own flags", () => {
  const prompt = (text: string) => ({ prompt: text });
  const patterns = [String.raw`(?im)^now: .*$`, String.raw`"id\d+"`, "x*"];
  assert.ok(areEqual(patterns, prompt('a\nNow: 1\n"id1"'), prompt('a\nNow: "2"\n"id22"')));
  assert.ok(!areEqual(patterns, prompt("Now: 1\na"), prompt("Now: 1\nb")));
  assert.ok(!areEqual(patterns, prompt('"ID1"'), prompt('"ID2"')));
});

Deno.test("a pattern hides neither a model's name, nor a number, nor a file's digest", () => {
  const line = (date: string) => JSON.stringify({ body: { model: `m-${date}` } });
  assert.ok(!areEqual([DATE], { model: "m-2024-08-06" }, { model: "m-2024-11-20" }));
  assert.ok(!areEqual([DATE], { file: line("2024-08-06") }, { file: line("2024-11-20") }));
  assert.ok(!areEqual([String.raw`\d+`], { max_tokens: 1 }, { max_tokens: 2 }));
  assert.ok(!areEqual(["[0-9a-f]{32}"], Uint8Array.of(255, 1), Uint8Array.of(255, 2)));
});

Deno.test("a miss says how it counts the characters before the difference", () => {
  const matcher = new RequestMatcher(NO_MATCHING_FLAGS, new IgnoredText([DATE]));
  const [sent, recorded] = ["2027-03-01 a", "2026-01-15 b"].map((prompt) =>
    matcher.match({ method: "POST", url: "/", headers: [] }, JSON.stringify({ prompt })).compared
  );
  const expected = "at $.prompt (from character 3, counting each ignored text as one)";
  assert.equal(firstDifference(sent, recorded), expected);
});

Deno.test("a pattern that would make a backtracking engine hang ends", () => {
  const text = `${"a".repeat(5000)}cb`;
  assert.equal(new IgnoredText(["(a+)+b"]).mask(text), text);
});

Deno.test("mask() keeps JSON valid, and changes nothing without a match", () => {
  const digits = new IgnoredText([String.raw`\d+`]);
  const absent = new IgnoredText(["absent text"]);
  const fragments = fc.string({ unit: fc.constantFrom(...'{}[],:"\\1é😀', '"model":') });
  fc.assert(fc.property(fc.jsonValue({ stringUnit: "binary" }), fragments, (value, malformed) => {
    const json = JSON.stringify([value]);
    assert.ok(Array.isArray(JSON.parse(digits.mask(json))));
    assert.equal(absent.mask(json), json);
    assert.equal(absent.mask(`{${malformed}`), `{${malformed}`);
  }));
});
