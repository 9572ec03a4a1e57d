// Parsing and evaluating FILTER and APPLY expressions.
import { SearchError } from "../../../../src/search/definition.ts";
import assert from "node:assert/strict";
import { parseExpression } from "../../../../src/search/aggregate/expression.ts";
import { type Value } from "../../../../src/search/aggregate/value.ts";

const ROW = { name: "Ada Lovelace", n: "7.5", at: "1700000000", big: 12, list: "a, b,,c" };
const NAMES = Object.keys(ROW);

function evaluate(text: string): Value {
  const lookup = (name: string) => {
    const index = NAMES.indexOf(name);
    if (name !== "absent" && index < 0) throw new SearchError(`no ${name}`);
    return { index: index < 0 ? 99 : index, isNumeric: name === "n" };
  };
  return parseExpression(text, lookup)(Object.values(ROW));
}

Deno.test("expressions follow operator precedence", () => {
  const results: Readonly<Record<string, Value>> = {
    "1 + 2 * 3 ^ 2 ^ 0": 7,
    "(1 + 2) * -3": -9,
    "2 - 1 - 1": 0,
    "7 % 4 / 2": 1.5,
    "(2 - @n)/2": -2.75,
    "0.5*@n + .25*@big": 6.75,
    "@n == 7.5 && @big > 3": 1,
    "@n < 7 || !(@big == 12)": 0,
    "!@big == 12": 0,
    "!!@big": 1,
    "'10' > 9": 1,
    "'b' > 'abc'": 1,
    "@name == 'Ada Lovelace'": 1,
    "'it\\'s' == \"it's\"": 1,
    "@absent + 1": null,
    "@absent < 1": 0,
    "@absent == NULL && @n != NULL && !(@absent != NULL)": 1,
    "@name * 2": null,
    "log2(8) + sqrt(abs(-4)) + floor(1.7) + ceil(1.2)": 8,
    "upper(substr(@name, 0, 3))": "ADA",
    "substr(@name, -4, -1)": "lac",
    "startswith(@name, 'Ada') + contains(@name, 'a') + strlen(@name)": 15,
    "format('%s is %s, 100%%', @name, @n)": "Ada Lovelace is 7.5, 100%",
    "split(@list)": ["a", "b", "c"],
    "exists(@absent) + exists(@n)": 1,
    "case(@n > 7, 'much', 'little')": "much",
    "to_number(@at) - @at % 86400": 1_699_920_000,
    "day(@at)": 1_699_920_000,
    "hour(@at)": 1_699_999_200,
    "year(@at) * 100 + monthofyear(@at)": 202_310,
    "timefmt(@at)": "2023-11-14T22:13:20Z",
    "timefmt(@at, '%a %d %b %j')": "Tue 14 Nov 318",
  };
  for (const [text, result] of Object.entries(results)) {
    assert.deepEqual(evaluate(text), result, text);
  }
});

Deno.test("an invalid expression is rejected with its offset", () => {
  const errors: Readonly<Record<string, RegExp>> = {
    "": /offset 0$/,
    "1 +": /offset 3$/,
    "1 2": /offset 2 near 2$/,
    "(1": /offset 2$/,
    "'open": /offset 0 near 'open$/,
    "@n = 1": /offset 3 near = 1$/,
    "nothing(1)": /Unknown function name 'nothing'/,
    "constructor(1)": /Unknown function name/,
    "abs(1, 2)": /'abs' expects 1 arguments, but got 2/,
    "@other": /no other/,
    [`${"1 || ".repeat(10_000)}1`]: /more than 10000 values/,
    ["(".repeat(100_000)]: /more than 100 levels/,
    [`${"-".repeat(100_000)}1`]: /more than 1000 arithmetic operators/,
    [`${"1 + ".repeat(100_000)}1`]: /more than 1000 arithmetic operators/,
    [`${"2 ^ ".repeat(100_000)}1`]: /more than 1000 arithmetic operators/,
    [`'${"x".repeat(20_000_000)}'`]: /more than 4000000 characters/,
  };
  for (const [text, error] of Object.entries(errors)) {
    assert.throws(() => evaluate(text), error, text.slice(0, 20));
  }
});

Deno.test("a string that grows with each step becomes NULL before it exhausts memory", () => {
  const ten = `format('${"%s".repeat(10)}', ${Array(10).fill("@name").join(", ")})`;
  const grown = Array.from({ length: 12 }).reduce<Value>((text) => {
    return parseExpression(ten, () => ({ index: 0, isNumeric: false }))([text]);
  }, "0123456789");
  assert.equal(grown, "");
  const long = "x".repeat(600_000);
  assert.equal(parseExpression(ten, () => ({ index: 0, isNumeric: false }))([long]), null);
  assert.equal(
    parseExpression("format('%s!', @t)", () => ({ index: 0, isNumeric: false }))([long]),
    `${long}!`,
  );
});
