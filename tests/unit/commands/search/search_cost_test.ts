// suite: long
// Queries and writes whose work must depend only on what they match or change. They count calls.
import assert from "node:assert/strict";
import { TermMatcher } from "../../../../src/search/query/term_matcher.ts";
import { Tokenizer } from "../../../../src/search/text/tokenizer.ts";
import { VectorProbe } from "../../../../src/search/vectors/vector_probe.ts";
import { VectorStore } from "../../../../src/search/vectors/vector_store.ts";
import { seededRandom } from "../../../support/data/synthetic_vectors.ts";
import { countCalls } from "../../../support/call_counts.ts";
import { SearchEngine } from "../../../support/engine/search_engine.ts";
import { SEED } from "../../../support/seed.ts";

const engine = new SearchEngine();
const VECTOR = "VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2";
const list = (count: number, item: (i: number) => string, separator: string) =>
  Array.from({ length: count }, (_, i) => item(i)).join(separator);

Deno.test("a range compares only the vectors that pass its filter, and a union only its terms", async () => {
  await engine.run(`FT.CREATE i PREFIX 1 k SCHEMA t TAG x TEXT v ${VECTOR}`);
  await engine.repeat(1000, (i) => `HSET k${i} t t${i >> 1} x w${i >> 1}s v 1`);
  const compared = await countCalls(VectorProbe.prototype, "exactDistance", async () => {
    const line = "FT.SEARCH i `@v:[VECTOR_RANGE 1 $v] @t:{t7}` NOCONTENT PARAMS 2 v 1";
    assert.deepEqual(await engine.run(line), [2, "k14", "k15"]);
  });
  assert.equal(compared, 2);
  const unions = [
    `@t:{${list(400, (i) => `t${i}`, "|")}}`,
    list(400, (i) => `(@t:{t${i}} @x:w${i}s)`, "|"),
    list(400, (i) => `w${i}s`, "|"),
  ];
  for (const union of unions) {
    const tests = await countCalls(TermMatcher.prototype, "test", async () => {
      assert.deepEqual(await engine.run(`FT.SEARCH i \`${union}\` LIMIT 0 0`), [800]);
    });
    assert.ok(tests <= 4 * 800, `${tests} tests`);
  }
});

Deno.test("a write splits only the text that it has changed or appended", async () => {
  const text = list(200, (i) => `word${i}`, " "), vector = list(200, () => "1", ",");
  await engine.run("FT.CREATE h PREFIX 1 h SCHEMA x TEXT n NUMERIC");
  await engine.run(
    `FT.CREATE j ON JSON SCHEMA $.x AS x TEXT $.t AS t TAG $.v AS v ${
      VECTOR.replace("DIM 1", "DIM 200")
    }`,
  );
  await engine.run(`HSET h x \`${text}\``);
  await engine.run(`JSON.SET j $ \`{"x":["${text}"],"t":[],"log":[],"v":[${vector}]}\``);
  const splits = {
    "HINCRBY h hits 1": 0,
    "HINCRBY h n 1": 0,
    "JSON.ARRAPPEND j $.log 1": 0,
    'JSON.ARRAPPEND j $.t "new"': 0,
    'JSON.ARRAPPEND j $.x "more"': 1,
    'JSON.ARRINSERT j $.x 0 "first"': 3,
  };
  for (const [line, count] of Object.entries(splits)) {
    const puts = await countCalls(VectorStore.prototype, "put", async () => {
      assert.equal(
        await countCalls(Tokenizer.prototype, "words", () => engine.run(line)),
        count,
        line,
      );
    });
    assert.equal(puts, 0, line);
  }
  assert.deepEqual(await engine.run("FT.SEARCH h `word7 @n==1` NOCONTENT"), [1, "h"]);
  assert.deepEqual(await engine.run("FT.SEARCH j `word7 more first @t:{new}` NOCONTENT"), [1, "j"]);
});

Deno.test("an incrementally updated index answers like a freshly built one", async () => {
  const random = seededRandom(SEED), pick = (count: number) => Math.floor(random() * count);
  const words = () => `"${list(pick(2) === 0 ? 70 : pick(4), () => `w${pick(40)}`, " ")}"`;
  const vector = () => `[${list(100, () => `${pick(100)}`, ",")}]`;
  const schema =
    "ON JSON PREFIX 1 d SCHEMA $.x AS x TEXT WEIGHT 2 $.y AS y TEXT $.t AS t TAG SEPARATOR w " +
    `$.n AS n NUMERIC $.v[*] AS v ${VECTOR.replace("DIM 1", "DIM 100")}`;
  await engine.run("FLUSHALL");
  await engine.run(`FT.CREATE updated ${schema}`);
  await engine.repeat(4, (i) => `JSON.SET d${i} $ {"x":[],"y":[],"t":[],"v":[],"n":0}`);
  await engine.repeat(300, () => {
    const key = `d${pick(4)}`, field = "xytv"[pick(4)], value = field === "v" ? vector() : words();
    return [
      `JSON.ARRAPPEND ${key} $.${field} \`${value}\``,
      `JSON.ARRAPPEND ${key} $.${field} \`${value}\``,
      `JSON.ARRPOP ${key} $.${field} ${-pick(2)}`,
      `JSON.SET ${key} $.${field} \`[${value}]\``,
      `JSON.NUMINCRBY ${key} $.n 1`,
    ][pick(5)];
  });
  await engine.run(`FT.CREATE built ${schema}`);
  const answers = async (index: string) => {
    const info = await engine.run(`FT.INFO ${index}`) as string[];
    const found: unknown[] = [
      "num_terms",
      "num_records",
      "offset_vectors_sz_mb",
      "vector_index_sz_mb",
    ]
      .map((name) => info[info.indexOf(name) + 1]);
    for (let i = 0; i < 40; i++) {
      const queries = [
        `w${i}`,
        `\`"w${i} w${i * 7 % 40}"\``,
        `@t:{${i}}`,
        `\`w${i} w3\` SCORER TFIDF`,
        `\`*=>[KNN 4 @v $v AS d]\` PARAMS 2 v ${String(i % 10).repeat(100)}`,
      ];
      for (const query of queries) {
        found.push(await engine.run(`FT.AGGREGATE ${index} ${query} ADDSCORES SORTBY 1 @__key`));
      }
    }
    return found;
  };
  const expected = await answers("built");
  assert.ok(expected.slice(4).every(Array.isArray));
  assert.deepEqual(await answers("updated"), expected);
});
