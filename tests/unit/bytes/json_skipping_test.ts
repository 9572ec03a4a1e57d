// Skipping over JSON that may be invalid, as the model proxy does.
import assert from "node:assert/strict";
import { skipBlanks, skipString, skipValue } from "../../../src/bytes/json_skipping.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

Deno.test("skipValue() finds the end of a long value, and none in a truncated one", () => {
  const value = JSON.stringify(Array(80).fill({ text: 'a "]}" \\', list: [1, {}] }));
  const text = encode(`${value},${value}`);
  assert.equal(skipValue(text, 0), value.length);
  for (let length = 0; length < value.length; length++) {
    assert.ok(skipValue(text.subarray(0, length), 0) >= length, `${length}`);
  }
});

Deno.test("skipBlanks() stops at other control characters", () => {
  assert.equal(skipBlanks(encode(" \t\r\n\f1"), 0), 4);
});

Deno.test("skipValue() skips strings and escapes at any offset of a long container", () => {
  for (let length = 0; length < 700; length++) {
    for (const rest of [[], ['\\"]'.repeat(400)]]) {
      const value = JSON.stringify([{ a: `${"]".repeat(length)}"\\` }, ...rest]);
      assert.equal(skipValue(encode(value.padEnd(5000, "]")), 0), value.length, `${length}`);
    }
  }
});

Deno.test("skipValue() ends a long string where skipString() does", () => {
  const check = (json: string): void => {
    const text = encode(json);
    assert.equal(skipValue(text, 0), skipString(text, 0), json);
  };
  for (let length = 480; length < 3700; length++) {
    const start = `"${"a".repeat(length)}`;
    for (const end of ["", "\\", '"', '\\""', '\\\\"', '\\\\\\"b"']) {
      check(start + end);
      check(start + end + '"\\'.repeat(100));
    }
  }
  const random = randomFrom(SEED);
  const pieces = ["a", "é", "]", '\\"', "\\\\", "\\u4e2d", "b".repeat(40)];
  for (let round = 0; round < 100; round++) {
    const parts = Array.from({ length: round * 100 }, () => pieces[random.below(pieces.length)]);
    check(`"${parts.join("")}","next"`);
  }
});
