// The text of a float cell is short, and reads as the same float.
import assert from "node:assert/strict";
import {
  FLOAT_TEXT_BYTES_MAX,
  shortSingle,
  writeFloatText,
} from "../../../src/bytes/float_text.ts";
import fc from "../../support/seeded_fast_check.ts";

const RUNS = 20_000;
const text = new Uint8Array(FLOAT_TEXT_BYTES_MAX);

function textOf(floats: Float32Array | Float64Array): string {
  const length = writeFloatText(new DataView(floats.buffer), 0, floats.byteLength, text, 0);
  return String.fromCharCode(...text.subarray(0, length));
}

Deno.test("a float32 reads back through a float64, from the fewest digits", () => {
  const anyBits = fc.integer().map((bits) => new Float32Array(Int32Array.of(bits).buffer)[0]);
  const floats = fc.oneof(anyBits, fc.float(), fc.integer().map((n) => Math.fround(n / 997)));
  const property = fc.property(floats.filter(Number.isFinite), (value) => {
    const written = textOf(Float32Array.of(value));
    assert.equal(Math.fround(Number(written)), value);
    const digits = written.replace(/e.*|[-.]/g, "").replace(/^0+|0+$/g, "").length;
    if (digits > 1) assert.notEqual(Math.fround(Number(value.toPrecision(digits - 1))), value);
  });
  fc.assert(property, { numRuns: RUNS });
});

Deno.test("a float64 reads back", () => {
  const property = fc.property(fc.double().filter(Number.isFinite), (value) => {
    assert.equal(Number(textOf(Float64Array.of(value))), value);
  });
  fc.assert(property, { numRuns: RUNS });
});

Deno.test("a large float32 has the digits that toPrecision() gives", () => {
  const floats = fc.tuple(fc.noBias(fc.integer({ min: 1e6, max: 9e6 })), fc.nat(7), fc.boolean());
  const property = fc.property(floats, ([digits, exponent, isNegative]) => {
    const value = Math.fround(digits * 10 ** exponent * (isNegative ? -1 : 1));
    const expected = [6, 7, 8, 9].map((count) => Number(value.toPrecision(count)))
      .find((short) => Math.fround(short) === value);
    assert.equal(textOf(Float32Array.of(value)), String(expected));
  });
  fc.assert(property, { numRuns: RUNS });
});

Deno.test("shortSingle() returns the number of a float32's text", () => {
  const view = new DataView(new ArrayBuffer(4));
  const text = new Uint8Array(32);
  for (let bits = 0; bits < 2 ** 32; bits += 65_521) {
    view.setUint32(0, bits, true);
    const value = view.getFloat32(0, true);
    const written = String.fromCharCode(...text.subarray(0, writeFloatText(view, 0, 4, text, 0)));
    assert.equal(shortSingle(value), Number.isFinite(value) ? Number(written) : value);
  }
});
