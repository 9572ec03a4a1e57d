// The stages of an aggregation: sorting, grouping, and yielding regularly.
import assert from "node:assert/strict";
import { readReducer, REDUCERS } from "../../../../src/search/aggregate/reducers.ts";
import { arrange, type Flow, group, type Stage } from "../../../../src/search/aggregate/stages.ts";
import type { Row, Value } from "../../../../src/search/aggregate/value.ts";
import { QueryBudget } from "../../../../src/search/query/query_budget.ts";

function* flow(rows: readonly Row[]): Flow {
  for (const row of rows) {
    yield row;
    yield null;
  }
}

/** The rows that come out, and the most of them between two pauses. */
function run(rows: readonly Row[], ...stages: Stage[]): { rows: Row[]; longest: number } {
  const found: Row[] = [];
  const state = { budget: new QueryBudget(new Int32Array(64), 2 ** 32), omittedCount: 0 };
  let count = 0, longest = 0;
  for (const row of stages.reduce((each, stage) => stage(each, state), flow(rows))) {
    count = row === null ? 0 : count + 1;
    longest = Math.max(longest, count);
    if (row !== null) found.push(row);
  }
  return { rows: found, longest };
}

const byNumber = { index: 0, isNumeric: true, isDescending: false };

Deno.test("arrange() returns the first rows in a stable order, with missing values last", () => {
  const rows = Array.from({ length: 500 }, (_, i): Row => [String(i * 37 % 100), i]);
  rows.splice(250, 0, [undefined, -1]);
  const order = (isDescending: boolean) =>
    [...rows].sort((a, b) => {
      const [first, second] = [a[0], b[0]].map((each) => each === undefined ? NaN : Number(each));
      if (first !== first || second !== second) return first === first ? -1 : 1;
      return (isDescending ? second - first : first - second) || Number(a[1]) - Number(b[1]);
    });
  for (const isDescending of [false, true]) {
    for (const [offset, count] of [[0, 1], [0, 10], [480, 100], [13, 200], [900, 5], [0, 0]]) {
      const found = run(rows, arrange([{ ...byNumber, isDescending }], offset, count));
      assert.deepEqual(found.rows, order(isDescending).slice(offset, offset + count));
      assert.ok(found.longest <= 65, `${found.longest}`);
    }
  }
  assert.deepEqual(run(rows, arrange([], 3, 2)).rows, rows.slice(3, 5));
  const mixed: Row[] = [["b"], [2], ["a"], ["10"], [1]];
  const texts = { index: 0, isNumeric: false, isDescending: false };
  assert.deepEqual(run(mixed, arrange([texts], 0, 9)).rows.flat(), [1, 2, "10", "a", "b"]);
});

Deno.test("group() yields a row per group, and each reducer matches Redis", () => {
  const rows: Row[] = [
    ["a", 4, "x"],
    ["b", 1, "y"],
    ["a", 2, "x"],
    ["a", undefined, "z"],
    [null, 9, "q"],
  ];
  const lookup = (name: string) => ({ index: Number(name), isNumeric: name === "1" });
  const reduce = (name: string, ...words: string[]): [Value, Value][] =>
    run(rows, group([0], [readReducer(name, words, lookup)])).rows as [Value, Value][];
  assert.deepEqual(reduce("COUNT"), [["a", 3], ["b", 1], [null, 1]]);
  const ofA: Readonly<Record<string, Value>> = {
    "count_distinct 2": 2,
    "COUNT_DISTINCTISH 2": 2,
    "TOLIST 2": ["x", "z"],
    "SUM 1": 6,
    "MIN 1": 2,
    "MAX @1": 4,
    "AVG 1": 3,
    "STDDEV 1": Math.SQRT2,
    "QUANTILE 1 0.5": 2,
    "QUANTILE 1 1": 4,
    "FIRST_VALUE 1": 4,
    "FIRST_VALUE 2 BY 1": "x",
    "FIRST_VALUE 1 BY @1 ASC": 2,
    "FIRST_VALUE 1 BY @1 DESC": 4,
  };
  for (const [text, result] of Object.entries(ofA)) {
    const [name, ...words] = text.split(" ");
    assert.deepEqual(reduce(name, ...words)[0], ["a", result], text);
  }
  const [, sample] = reduce("RANDOM_SAMPLE", "2", "2")[0] as [string, string[]];
  assert.ok(sample.length === 2 && sample.every((each) => "xz".includes(each)));
  assert.deepEqual(reduce("AVG", "2")[0], ["a", NaN], "no number is among them");
  const lists: Row[] = [[["a", "b"]], [["b"]], [[]]];
  const counted = run(lists, group([0], [readReducer("COUNT", [], lookup)]));
  assert.deepEqual(counted.rows, [["a", 1], ["b", 2], [null, 1]]);
  const many = Array.from({ length: 1000 }, (_, i): Row => [i, i]);
  assert.ok(run(many, group([0], [])).longest <= 65);
  for (
    const text of [
      "NONE 1",
      "constructor 1",
      "SUM",
      "QUANTILE 1 2",
      "FIRST_VALUE 1 BY",
      "RANDOM_SAMPLE 1 0",
    ]
  ) {
    const [name, ...words] = text.split(" ");
    assert.throws(() => readReducer(name, words, lookup), /No such reducer|Bad arguments/, text);
  }
  assert.equal(Object.keys(REDUCERS).length, 12);
});

Deno.test("group() rejects lists that would expand to too many groups", () => {
  const list = Array.from({ length: 1000 }, (_, i) => `${i}`),
    count = readReducer("COUNT", [], () => byNumber);
  assert.equal(run([[list, "a"]], group([0, 1], [count])).rows.length, 1000);
  assert.throws(() => run([[list, list]], group([0, 1], [count])), /more than 10000 groups/);
});
