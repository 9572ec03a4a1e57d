// The packed form of decimal vectors, and the entries that hold it.
import assert from "node:assert/strict";
import { unpackDecimals as unpackInPage } from "../../../src/dashboard/page/decimal_words.js";
import type { Bytes } from "../../../src/proxy/messages/body_source.ts";
import { PACKED_TEXT_BYTES_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import {
  decodeOutput,
  encodeEntry,
  encodeVectors,
  HEAP,
} from "../../../src/proxy/store/cache_entry.ts";
import { packDecimals, unpackDecimals } from "../../../src/proxy/store/decimal_words.ts";
import {
  decimalVector,
  shortestText,
  type VectorStyle,
} from "../../support/proxy/decimal_vectors.ts";
import { SEED } from "../../support/seed.ts";
import fc from "../../support/seeded_fast_check.ts";

const RUNS = { numRuns: Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 300) };
const description = { storedAtMs: 1, tokens: 1, modelMs: 1, model: "m" };
const bytesOf = (text: string): Bytes => new TextEncoder().encode(text);
const filledWith = (byte: number): typeof HEAP => ({
  allocate: (length) => new Uint8Array(length).fill(byte),
});

/** Returns the stored length, after checking that both decoders restore the text. */
function roundTrip(text: Bytes): number {
  const packed = packDecimals(text);
  if (packed === null) return text.length;
  assert.ok(packed.length <= text.length / 2);
  assert.deepEqual(unpackDecimals(packed, filledWith(57)), text);
  assert.deepEqual(unpackInPage(packed), text);
  return packed.length;
}

Deno.test("packDecimals() takes about four bytes per number, however it is scaled and printed", () => {
  const styles: VectorStyle[] = [
    {},
    { print: String },
    { separator: ",\n        " },
    { separator: ",\r\n".padEnd(24) },
    { print: (value) => shortestText(Math.f16round(value % 1)) },
    { print: (value) => value.toFixed(40).slice(0, -28) },
  ];
  for (const scale of [0.01, 1, 30, 8000]) {
    for (const [i, style] of styles.entries()) {
      const bytes = roundTrip(bytesOf(decimalVector(SEED, { count: 1000, scale, ...style })));
      assert.ok(bytes < 4400, `${bytes} bytes in style ${i} at the scale ${scale}`);
    }
  }
  const perToken = [1, 2, 3, 4].map((seed) => decimalVector(seed, { count: 250 }));
  assert.ok(roundTrip(bytesOf(`{"model":"ü-1.5","embedding":[${perToken}]}`)) < 4400);
});

Deno.test("packDecimals() keeps the numbers as text for which no form is left", () => {
  const rare = Array.from({ length: 300 }, (_, i) => (2 ** (i % 20 - 8)).toFixed(9 + i / 20));
  const text = bytesOf(`${decimalVector(SEED, { count: 1000 })},[${rare}]`);
  assert.equal(packDecimals(text)![5], 255);
  roundTrip(text);
});

Deno.test("encodeVectors() leaves base64, integers, float64s and huge vectors as they are", () => {
  const texts = [
    `"${bytesOf(decimalVector(SEED)).toBase64()}"`,
    decimalVector(SEED, { scale: 127, print: (value) => value.toFixed() }),
    decimalVector(SEED, { print: (value) => `${value / Math.PI}` }),
    decimalVector(SEED, { print: (value) => value.toFixed(3) }),
    "0.12345678,".repeat(PACKED_TEXT_BYTES_MAX / 10),
  ];
  for (const body of texts.map(bytesOf)) {
    assert.deepEqual(encodeVectors({ description, body }), encodeEntry({ description, body }));
  }
});

Deno.test("packDecimals() loses no byte of any text", () => {
  const styles = fc.record({
    count: fc.integer({ min: 10, max: 200 }),
    scale: fc.integer({ min: -20, max: 15 }).map((exponent) => 2 ** exponent),
    separator: fc.nat(30).map((length) => ",".padEnd(length, " \n\t")),
    print: fc.oneof(
      fc.constantFrom(shortestText, String),
      fc.nat(35).map((decimals) => (value: number) => value.toFixed(decimals)),
    ),
  });
  const odd = fc.oneof(
    fc.stringMatching(/^[-.,e0-9[\]]{0,6}$/),
    fc.constantFrom(",-0.0,", ",0.99999999,", ",9.99999999,", ",007.12345,", "9".repeat(400)),
    fc.string({ unit: "binary", maxLength: 3 }),
  );
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(3), odd), { maxLength: 5 });
  let packedCount = 0;
  fc.assert(
    fc.property(fc.nat(), styles, edits, fc.nat(30), (seed, style, changes, cut) => {
      let text = decimalVector(seed, style);
      for (const [offset, length, added] of changes) {
        const at = offset % text.length;
        text = text.slice(0, at) + added + text.slice(at + length);
      }
      const bytes = bytesOf(text.slice(0, text.length - cut));
      packedCount += Number(roundTrip(bytes) < bytes.length);
    }),
    RUNS,
  );
  assert.ok(packedCount > RUNS.numRuns / 3, `${packedCount} were packed`);
});

Deno.test("unpackDecimals() neither throws nor reveals old memory, whatever it gets", () => {
  const valid = packDecimals(bytesOf(decimalVector(SEED, { count: 30, print: String })))!.slice();
  const changes = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { maxLength: 4 });
  const changed = changes.map((pairs) =>
    pairs.reduce((bytes, [at, byte]) => bytes.with(at, byte), valid)
  );
  const earlierTexts = [1, 2].map((seed) =>
    packDecimals(bytesOf(decimalVector(seed, { count: 200 })))!.slice()
  );
  const cut = fc.nat(valid.length).map((end) => valid.slice(0, end));
  fc.assert(
    fc.property(fc.oneof(changed, cut, fc.uint8Array()), (bytes) => {
      const [first, second] = earlierTexts.map((earlier, i) => {
        unpackDecimals(earlier, HEAP);
        return unpackDecimals(bytes.slice(), filledWith(57 * i));
      });
      assert.deepEqual(first, second);
    }),
    { numRuns: 10 * RUNS.numRuns },
  );
});

Deno.test("unpackDecimals() allocates nothing for an impossible length", () => {
  for (const [wordCount, length] of [[10, 1000], [10, -1], [100_000, PACKED_TEXT_BYTES_MAX + 1]]) {
    const packed = new Uint8Array(new Int32Array(wordCount).fill(length, 0, 1).buffer);
    assert.equal(unpackDecimals(packed, { allocate: () => assert.fail() }), null);
  }
});

Deno.test("unpackDecimals() restores the longest text, and rejects longer words", () => {
  const text = bytesOf(
    "-0.020507812,".repeat(PACKED_TEXT_BYTES_MAX).slice(0, PACKED_TEXT_BYTES_MAX),
  );
  assert.deepEqual(unpackDecimals(packDecimals(text)!, HEAP), text);
  const packed = new Uint8Array(new Int32Array(PACKED_TEXT_BYTES_MAX).fill(1000, 0, 1).buffer);
  assert.equal(unpackDecimals(packed, HEAP), null);
});

Deno.test("MFP2 has the documented layout", () => {
  const body = bytesOf(`[${"-0.020507812, ".repeat(20)}1]`);
  const start = encodeEntry({ description, body: bytesOf("") }).with(3, "2".charCodeAt(0));
  const words = `010000ff 5b ${"0000a800".repeat(20)} 020000ff 315d`;
  const value = Uint8Array.fromHex(
    `${start.toHex()} 1b010000 02 01 2c20 ${words} 2dfd 2aceb493`.replaceAll(" ", ""),
  );
  assert.deepEqual(encodeVectors({ description, body }), value);
  assert.deepEqual(decodeOutput(value), { description, body });
});

Deno.test("decodeOutput() rejects a packed entry that is cut or changed anywhere", () => {
  const value = encodeVectors({ description, body: bytesOf(decimalVector(SEED, { count: 64 })) });
  for (let at = 0; at < value.length; at++) {
    assert.equal(decodeOutput(value.slice(0, at)), null);
    for (let bit = 1; bit < 256; bit *= 2) {
      assert.equal(decodeOutput(value.with(at, value[at] ^ bit)), null);
    }
  }
});
