// jsonErrorOffset() must accept the same texts as JSON.parse() with a strict UTF-8 decoder.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { JSON_DEPTH_MAX, jsonErrorOffset } from "../../../src/bytes/json_syntax.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function isParsed(bytes: Uint8Array): boolean {
  try {
    JSON.parse(decoder.decode(bytes));
    return true;
  } catch {
    return false;
  }
}

Deno.test("jsonErrorOffset() returns the offset of the first invalid byte", () => {
  const cases: readonly (readonly [text: string, fault: number])[] = [
    ["{}", -1],
    [' {"a" : [1, -0.5e+3, "\\u00e9é😀", true, false, null, {}, []]} ', -1],
    ["", 0],
    [" ", 1],
    ["[1,]", 3],
    ["[1 2]", 3],
    ["{a:1}", 1],
    ['{"a"1}', 4],
    ['{"a":1,}', 7],
    ["01", 1],
    ["-", 1],
    ["1.", 2],
    ["1e", 2],
    ["nul", 3],
    ["nulL", 3],
    ['"\\x"', 2],
    ['"\\u12g4"', 5],
    ['"a\nb"', 2],
    ['"abc', 4],
    ["[[1]", 4],
    ["[1}", 2],
    ["1 2", 2],
    ["NaN", 0],
    ["\ufeff1", 0],
  ];
  for (const [text, fault] of cases) {
    assert.equal(jsonErrorOffset(encoder.encode(text)), fault, JSON.stringify(text));
    assert.equal(isParsed(encoder.encode(text)), fault < 0, JSON.stringify(text));
  }
  const deep = (depth: number) => encoder.encode("[".repeat(depth) + "]".repeat(depth));
  assert.equal(jsonErrorOffset(deep(JSON_DEPTH_MAX)), -1);
  assert.equal(jsonErrorOffset(deep(JSON_DEPTH_MAX + 1)), JSON_DEPTH_MAX);
});

Deno.test("jsonErrorOffset() agrees with JSON.parse() after any one byte is changed", () => {
  fc.assert(
    fc.property(
      fc.json({ maxDepth: 4 }),
      fc.nat(),
      fc.constantFrom(
        ...encoder.encode('"\\/,:{}[]0-.eE+u \n'),
        0x00,
        0x80,
        0xc3,
        0xed,
        0xf4,
        0xff,
      ),
      (text, place, byte) => {
        const bytes = encoder.encode(text);
        assert.equal(jsonErrorOffset(bytes), -1, text);
        bytes[place % bytes.length] = byte;
        assert.equal(
          jsonErrorOffset(bytes) < 0,
          isParsed(bytes),
          decoder.decode(encoder.encode(text)),
        );
      },
    ),
    { numRuns: 3000 },
  );
});
