// Recovering float cells from their texts.
import assert from "node:assert/strict";
import { recoverFloat } from "../../../src/bytes/float_recovery.ts";
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../../src/bytes/float_text.ts";
import fc from "../../support/seeded_fast_check.ts";

const cell = new DataView(new ArrayBuffer(8));

function textOfCell(bytes: number): string {
  const text = new Uint8Array(FLOAT_TEXT_BYTES_MAX);
  return String.fromCharCode(...text.subarray(0, writeFloatText(cell, 0, bytes, text, 0)));
}

/** Returns the bytes that the text takes in a row, and checks that it reads the same. */
function storedBytes(text: string): number {
  const view = new DataView(new TextEncoder().encode(`1${text}111`).buffer);
  const bytes = recoverFloat(view, 1, 1 + text.length, cell, 0);
  if (bytes === 0) return text.length;
  assert.equal(textOfCell(bytes), text);
  assert.ok(bytes < text.length, text);
  return bytes;
}

Deno.test("recoverFloat() stores no float's text in more bytes than the float", () => {
  const bits = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
  for (const pattern of fc.sample(fc.noBias(bits), 20_000)) {
    for (const bytes of [4, 8]) {
      cell.setBigUint64(0, pattern, true);
      const text = textOfCell(bytes);
      assert.ok(storedBytes(text) <= bytes, text);
    }
  }
});

Deno.test("recoverFloat() keeps a text that no shorter float prints", () => {
  const texts =
    "0.25 -inf 1.50000 +1.2345 01.2345 1.2345E5 1e+05 -0.00 16777217 9007199254740993 " +
    "0.10000000000000001 infinity false 1e999 2024-01-01 12345.";
  for (const text of texts.split(" ")) assert.equal(storedBytes(text), text.length, text);
  assert.deepEqual(["0.125", "0.123456789012", "1700000001"].map(storedBytes), [4, 8, 8]);
});
