// parseDouble() and parseBound() compared with strtod().
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { parseBound, parseDouble } from "../../../src/bytes/double_text.ts";

function parsed(parse: typeof parseDouble, text: string): number {
  const bytes = new TextEncoder().encode(`<${text}>`);
  return parse(bytes, 1, bytes.length - 1);
}

const NUMBERS: readonly (readonly [string, number])[] = [
  ...[
    ["0", 0],
    ["-0", -0],
    ["007", 7],
    ["-12.5", -12.5],
    [".5", 0.5],
    ["-.5", -0.5],
    ["5.", 5],
  ] as const,
  ...[
    ["+1", 1],
    ["1e3", 1000],
    ["1E-2", 0.01],
    ["0x10", 16],
    ["0x1.8p1", 3],
    ["-0xAp-1", -5],
  ] as const,
  ...[
    ["inf", Infinity],
    ["-Infinity", -Infinity],
    ["0.1", 0.1],
    ["123456789.123456", 123456789.123456],
  ] as const,
  ["123456789012345678901", 123456789012345680000],
];
const NONE = [
  "",
  "-",
  ".",
  "-.",
  "1.2.3",
  "1,5",
  "x",
  "1x",
  "nan",
  "e1",
  "0x",
  "--1",
  "1 ",
  "1e400",
  "1e-400",
];

Deno.test("parseDouble() reads decimal, hexadecimal and infinite numbers, and nothing else", () => {
  for (const [text, value] of NUMBERS) assert.equal(parsed(parseDouble, text), value, text);
  for (const text of NONE) assert.equal(parsed(parseDouble, text), NaN, text);
  fc.assert(fc.property(fc.double({ noNaN: true }), (value) => {
    const text = String(value); // it leaves out the sign of -0
    if (Number.isFinite(value)) assert.equal(parsed(parseDouble, text), Number(text));
  }));
  const fixed = fc.tuple(fc.integer({ min: -1e9, max: 1e9 }), fc.integer({ min: 0, max: 5 }));
  fc.assert(fc.property(fixed, ([value, digits]) => {
    const text = (value / 10 ** digits).toFixed(digits);
    assert.equal(parsed(parseDouble, text), Number(text));
  }));
});

Deno.test("parseBound() skips leading blanks, reads an empty text as 0 and an overflow as infinity", () => {
  const cases = [
    ["", 0],
    [" 1", 1],
    ["1e400", Infinity],
    ["-1e400", -Infinity],
    ["1e-400", 0],
  ] as const;
  for (const [text, value] of cases) assert.equal(parsed(parseBound, text), value, text);
  for (const text of ["x", "1 ", "nan"]) assert.equal(parsed(parseBound, text), NaN, text);
});
