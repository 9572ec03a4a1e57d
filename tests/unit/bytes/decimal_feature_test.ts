// The reader of features in text, against the language's own parser behind a strict grammar.
import assert from "node:assert/strict";
import { readDecimalFeature } from "../../../src/bytes/decimal_feature.ts";
import { latin1Bytes } from "../../support/data/latin1_bytes.ts";
import fc from "../../support/seeded_fast_check.ts";

const RUNS = { numRuns: 20_000 };

/** Digits surround the text, so that reading past either end changes the result. */
function read(text: string): number | null {
  const into = new Float64Array(1);
  const view = new DataView(latin1Bytes(`7${text}777`).buffer);
  return readDecimalFeature(view, 1, 1 + text.length, into, 0) ? into[0] : null;
}

function expected(text: string): number | null {
  if (/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text)) {
    return Number.isFinite(Number(text)) ? Number(text) : null;
  }
  if (/^[+-]?inf(inity)?$/i.test(text)) return text[0] === "-" ? -Infinity : Infinity;
  if (/^[+-]?nan$/i.test(text)) return NaN;
  return /^(true|false)$/i.test(text) ? Number(text.length === 4) : null;
}

function check(text: string): void {
  assert.equal(read(text), expected(text), JSON.stringify(text));
}

const digits = (minLength: number, maxLength: number): fc.Arbitrary<string> =>
  fc.string({ unit: fc.constantFrom(..."00123456789"), minLength, maxLength, size: "max" });

Deno.test("readDecimalFeature() reads what Python, Java and Go print", () => {
  const cases: Readonly<Record<string, number>> = {
    "1e-05": 0.00001,
    "1.0E10": 1e10,
    ".5": 0.5,
    "5.": 5,
    "-0": -0,
    "+3": 3,
    "9007199254740993": 2 ** 53,
    "1e-400": 0,
    "5e-324": Number.MIN_VALUE,
    "0e99999999999": 0,
    "NaN": NaN,
    "-nan": NaN,
    "+NAN": NaN,
    "+Inf": Infinity,
    "-INFINITY": -Infinity,
    "True": 1,
    "FALSE": 0,
  };
  for (const [text, value] of Object.entries(cases)) assert.equal(read(text), value, text);
});

Deno.test("readDecimalFeature() never reads part of a text", () => {
  const texts = "1x 0x10 1,5 1_000 1.2.3 1e 1e+ 1e5.0 e5 . - + -. --1 in +infinityx +true None ¹";
  for (const text of [...texts.split(" "), " 1", "1 ", "1\n", "1\0", "12\xb3\xb4"]) {
    assert.equal(read(text), null, text);
  }
});

Deno.test("readDecimalFeature() returns every float64 from its printed forms", () => {
  const near = fc.integer().map((value) => Math.sin(value) * 10 ** (value % 20));
  fc.assert(
    fc.property(
      fc.oneof(fc.double(), near),
      fc.integer({ min: 1, max: 40 }),
      (value, precision) => {
        check(String(value));
        check(value.toPrecision(precision));
        check(value.toExponential(precision));
      },
    ),
    RUNS,
  );
});

Deno.test("readDecimalFeature() rounds ties and their neighbours correctly", () => {
  const mantissa = fc.bigInt({ min: 2n ** 52n, max: 2n ** 53n - 1n });
  const offset = fc.bigInt({ min: -1n, max: 1n });
  fc.assert(
    fc.property(mantissa, fc.integer({ min: -16, max: 40 }), offset, (bits, power, change) => {
      // The midpoint between two floats is (2 * bits + 1) * 2^power.
      const scale = power < 0 ? 5n ** BigInt(-power) : 2n ** BigInt(power);
      check(`${(2n * bits + 1n) * scale + change}e${Math.min(power, 0)}`);
    }),
    RUNS,
  );
});

Deno.test("readDecimalFeature() agrees on random digits and on random bytes", () => {
  const exponent = fc.oneof(
    fc.constant(""),
    fc.integer({ min: -330, max: 330 }).map((e) => `e${e}`),
  );
  const number = fc.tuple(fc.constantFrom("", "-", "+"), digits(0, 20), digits(1, 25), exponent)
    .map(([sign, whole, fraction, end]) => `${sign}${whole}.${fraction}${end}`);
  const character = fc.oneof(
    { weight: 9, arbitrary: fc.constantFrom(..."0123456789..eE+-infa") },
    { weight: 1, arbitrary: fc.nat(255).map(String.fromCharCode) },
  );
  const noise = fc.string({ unit: character, minLength: 1, maxLength: 9 });
  fc.assert(fc.property(fc.oneof(number, noise, digits(1, 400)), check), RUNS);
});
