// cjson's fast paths for parsing and formatting numbers must agree with the general ones.
import assert from "node:assert/strict";
import {
  formatGeneral,
  GENERAL_BYTES_MAX,
  writeGeneral,
} from "../../../src/bytes/general_format.ts";
import { readNumber } from "../../../src/bytes/double_text.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const random = randomFrom(SEED);
const digits = (count: number) => Array.from({ length: count }, () => random.below(10)).join("");
const read = (text: string) => readNumber(new TextEncoder().encode(text), 0);

Deno.test("readNumber() rounds decimals of every length as Number() does", () => {
  for (let i = 0; i < 20_000; i++) {
    const sign = ["", "-"][random.below(2)], exponent = ["", "", "e-3"][random.below(3)];
    const text = `${sign}${digits(1 + random.below(12))}.${digits(random.below(12))}${exponent}`;
    assert.deepEqual(read(`${text},`), { value: Number(text), end: text.length }, text);
  }
  assert.deepEqual(read("1.5.2"), { value: 1.5, end: 3 });
  assert.deepEqual(read("0x10"), { value: 16, end: 4 });
  assert.equal(read("-."), null);
});

Deno.test("formatGeneral() writes at most the requested digits, correctly rounded", () => {
  for (let i = 0; i < 20_000; i++) {
    // The last digit is not 5, so there are no ties.
    const value = Number(`${digits(random.below(6))}.${digits(random.below(14))}3`);
    const precision = 1 + random.below(17), text = formatGeneral(value, precision);
    assert.equal(Number(text), Number(value.toPrecision(precision)), `${value} to ${precision}`);
  }
  const cases = [
    [0.125, 2, "0.12"],
    [0.375, 2, "0.38"],
    [0.00001, 14, "1e-05"],
    [-12.5, 3, "-12.5"],
  ];
  for (const [value, precision, text] of cases) {
    assert.equal(formatGeneral(+value, +precision), text);
  }
});

Deno.test("writeGeneral() writes the text of formatGeneral()", () => {
  const bytes = new Uint8Array(GENERAL_BYTES_MAX), decoder = new TextDecoder();
  for (let i = 0; i < 20_000; i++) {
    const sign = ["", "-"][random.below(2)], exponent = random.below(24) - 16;
    const value = Number(`${sign}${digits(1 + random.below(16))}e${exponent}`);
    const precision = 1 + random.below(17), end = writeGeneral(bytes, 0, value, precision);
    assert.equal(decoder.decode(bytes.subarray(0, end)), formatGeneral(value, precision));
  }
});
