// suite: test
// Searches over rows that come, change and go, against a plain scan of the same vectors; and what rows leave behind.
import assert from "node:assert/strict";
import { ALLKEYS_RANDOM } from "../../../src/config/eviction_policies.ts";
import type { IndexField, Metric } from "../../../src/search/definition.ts";
import { REMOVALS } from "../../../src/search/row_memory.ts";
import type { TextWords } from "../../../src/search/text_match.ts";
import { LOCK } from "../../../src/store/layout.ts";
import { Evictor } from "../../../src/store/store.ts";
import { indexedStore, vectorField } from "../../support/indexed_store.ts";

const TAG: IndexField = {
  type: "TAG",
  name: "t",
  alias: "t",
  flags: [],
  separator: ",",
  isCaseSensitive: false,
};
const NUMBER: IndexField = { type: "NUMERIC", name: "n", alias: "n", flags: [] };

function distance(a: Float32Array, b: Float32Array, metric: Metric): number {
  let dot = 0, aa = 0, bb = 0, apart = 0;
  for (let i = 0; i < a.length; i++) {
    dot += a[i] * b[i], aa += a[i] ** 2, bb += b[i] ** 2, apart += (a[i] - b[i]) ** 2;
  }
  return metric === "L2" ? apart : 1 - (metric === "IP" ? dot : dot / Math.sqrt(aa * bb));
}

for (const metric of ["COSINE", "IP", "L2"] as const) {
  Deno.test(`SearchRun finds what a plain scan finds, while hashes come, change and go, by ${metric}`, () => {
    const made = indexedStore([vectorField(128, metric), TAG, NUMBER], 7), { random } = made;
    const model = new Map<string, { v: Float32Array; t: string; n: number }>();
    for (let round = 0; round < 16; round++) {
      for (let i = 0; i < 60; i++) {
        const key = `k${Math.floor(random() * 900)}`;
        if (random() < 0.35) {
          model.delete(key);
          made.remove(key);
          continue;
        }
        const entry = {
          v: made.vector(128),
          t: `t${Math.floor(random() * 5)}`,
          n: Math.floor(random() * 100),
        };
        model.set(key, entry);
        made.put(key, { v: entry.v, t: `X,${entry.t}`, n: String(entry.n) });
      }
      assert.equal(made.index.rows.count, model.size);
      const query = made.vector(128),
        nearest = (use: (t: string, n: number) => boolean) =>
          [...model].filter(([, { t, n }]) => use(t, n))
            .sort(([, a], [, b]) => distance(a.v, query, metric) - distance(b.v, query, metric))
            .map(([key]) => key);
      assert.deepEqual(made.find("*=>[KNN 5 @v $v]", query), nearest(() => true).slice(0, 5));
      const some = nearest((t, n) => t === "t3" && n >= 20 && n < 70);
      assert.deepEqual(made.find("(@t:{T3} @n:[20 (70])=>[KNN 3 @v $v]", query), some.slice(0, 3));
      assert.deepEqual(made.find("@t:{t3} @n:[20 (70]", undefined, 1000).sort(), [...some].sort());
      const radius = distance(model.get(nearest(() => true)[9])!.v, query, metric) + 1e-5;
      if (radius < 0) continue;
      const within = made.find(`@v:[VECTOR_RANGE ${radius} $v]`, query, 100);
      assert.deepEqual(within, nearest(() => true).slice(0, 10));
    }
  });
}

Deno.test("SearchRun has the texts first that fit the words best, and tells how well", () => {
  const text = { type: "TEXT", name: "x", alias: "x", flags: [], weight: 1 } as const;
  const made = indexedStore([text, vectorField(2)], 5), v = Float32Array.of(1, 0);
  const texts = [
    "a long answer that has the word mayfly in it, and many others besides",
    "mayfly",
    "a mayfly is no fish",
    "a rare mayfly: the mayfly that everybody knows is another mayfly",
    "nothing",
  ];
  texts.forEach((x, i) => made.put(`k${i}`, { x, v }));
  for (let i = 0; i < 50; i++) made.put(`kx${i}`, { x: "a fish", v });
  assert.deepEqual(made.find("mayfly"), ["k3", "k1", "k2", "k0"]);
  assert.deepEqual(made.find("mayfly", undefined, 2), ["k3", "k1"]);
  assert.equal(made.search("mayfly", undefined, 2).total, 4);
  assert.equal(
    made.find("rare | fish")[0],
    "k3",
    "few texts have the one word, and many the other",
  );
  assert.equal(made.find("fish ~mayfly")[0], "k2");
  const { hits } = made.search("(~rare)=>[KNN 55 @v $v]", v, 55);
  const scored = hits.filter(({ score }) => score > 0).map(({ key }) =>
    new TextDecoder().decode(key)
  );
  assert.deepEqual([scored, hits.length], [["k3"], 55]);
  assert.equal(made.search("*").hits[0].score, 1);
});

Deno.test("SearchRun looks through a text once for thousands of words, in steps and with no shard locked", () => {
  const text = { type: "TEXT", name: "x", alias: "x", flags: [], weight: 1 } as const;
  const made = indexedStore([text]), { store } = made;
  const words = Array.from({ length: 130_000 }, (_, i) => `w${i}`);
  made.put("k1", { x: words.join(" ") });
  made.put("k2", { x: "w7 w8" });
  const asked = Array.from({ length: 5_000 }, (_, i) => `w${i * 30 + 7}`),
    beganMs = performance.now();
  assert.deepEqual(made.find(asked.join(" | ")).sort(), ["k1", "k2"]);
  assert.deepEqual(made.find(asked.slice(0, 4_000).join(" ")), ["k1"]);
  // Once for each word it would take minutes.
  assert.ok(performance.now() - beganMs < 20_000);

  let counts = 0, steps = 0;
  const count = ({ inOrder }: TextWords) => {
    assert.ok(store.shards.every((shard) => shard.words[LOCK] % 4 === 0), "a shard is locked");
    for (const endMs = performance.now() + 1; performance.now() < endMs;);
    counts++;
    return inOrder.length;
  };
  const one = { kind: "text", fields: [text], stopwords: new Set<string>(), count } as const;
  const of = Array.from({ length: 20 }, () => ({ ...one }));
  const found = made.search(
    { filter: { kind: "and", of }, vector: null, others: [] },
    undefined,
    10,
    () => steps++,
  );
  assert.deepEqual([found.total, found.hits.length], [2, 2]);
  assert.ok(steps >= counts - 4 && counts >= 2 * of.length, `${steps} steps for ${counts} counts`);
});

Deno.test("SearchRun finds the nearest of many near-tied vectors of 768 dimensions", () => {
  const made = indexedStore([vectorField(768)], 3), vectors: Float32Array[] = [];
  for (let i = 0; i < 900; i++) {
    // Wordings of one question are next to each other.
    const base = i % 30 === 0 ? null : vectors[i - i % 30],
      own = made.vector(768, base === null ? 1 : 0.1);
    vectors.push(base === null ? own : own.map((value, at) => value + base[at]));
    made.put(`k${i}`, { v: vectors[i] });
  }
  let right = 0;
  const tries = 100;
  for (let i = 0; i < tries; i++) {
    const near = vectors[Math.floor(made.random() * vectors.length)], own = made.vector(768, 0.1);
    const query = own.map((value, at) => value + near[at]);
    const distances = vectors.map((vector) => distance(vector, query, "COSINE"));
    const best = distances.indexOf(Math.min(...distances));
    if (made.find("*=>[KNN 1 @v $v]", query)[0] === `k${best}`) right++;
  }
  assert.equal(right, tries);
});

Deno.test("SearchRun finds a row that takes the place of another while it searches", () => {
  const made = indexedStore([vectorField(128)]), rows = 2000, added = 40;
  for (let i = 0; i < rows; i++) made.put(`k${i}`, { v: made.vector(128) });
  const queries = Array.from({ length: 6 }, () => made.vector(128));
  // Without another that is near, all rows would be compared.
  queries.forEach((query, i) => {
    const apart = made.vector(128, 0.3);
    made.put(`k${500 + i}`, { v: query.map((value, at) => value + apart[at]) });
  });
  const { memory: { words }, slot } = made.index.rows;
  // As after 2 billion of them.
  words[slot + REMOVALS] = 2 ** 31 - 60;
  for (let last = 1; last <= 4; last++) {
    const query = queries[last], key = `k-near${last}`;
    made.put(key, { v: query });
    let step = 0;
    // After the first step each row has been estimated. The last ones go to other places, and new ones come to theirs.
    const { hits } = made.search("*=>[KNN 1 @v $v]", query, 1, () => {
      if (++step !== 1) return;
      for (let i = 0; i < added; i++) made.remove(`k${last * 100 + i}`);
      for (let i = 0; i < added; i++) made.put(`k-new${last}-${i}`, { v: made.vector(128) });
    });
    assert.equal(new TextDecoder().decode(hits[0].key), key);
  }
});

Deno.test("SearchRun tells of no hash that has expired, and looks further for one that has not", () => {
  const made = indexedStore([vectorField(16), TAG]), query = made.vector(16);
  for (let i = 0; i < 200; i++) {
    made.put(`k${i}`, { v: query.map((value) => value + i / 100), t: "a" }, 2000);
  }
  made.put("k-stays", { v: made.vector(16) });
  assert.equal(made.find("*=>[KNN 1 @v $v]", query)[0], "k0");
  made.nowMs = 2000;
  assert.deepEqual(made.find("*=>[KNN 1 @v $v]", query), ["k-stays"]);
  assert.deepEqual(made.find("*"), ["k-stays"]);
});

Deno.test("hashes that are evicted or swept take their rows with them", () => {
  const made = indexedStore([vectorField(16)]), { store, index } = made, query = made.vector(16);
  for (let i = 0; i < 100; i++) made.put(`k${i}`, { v: made.vector(16) }, i < 50 ? 2000 : 0);
  for (const shard of store.shards) store.sweepAll(shard, 2000);
  assert.equal(index.rows.count, 50);
  const evictor = new Evictor(store, null);
  evictor.begin(ALLKEYS_RANDOM, 2000, false);
  for (const shard of store.shards) {
    store.lockChange(shard);
    evictor.evict(shard, 1);
    store.unlockChange(shard);
  }
  const left = store.entryCounts(0).entries;
  assert.ok(left < 50, `${left} entries`);
  assert.equal(index.rows.count, left);
  assert.equal(made.find("*=>[KNN 100 @v $v]", query, 100).length, left);
});

Deno.test("SearchIndex has no row for a vector of wrong length, of zeros or NaN, and counts it; the old one goes", () => {
  const made = indexedStore([vectorField(4), NUMBER]), good = new Float32Array([1, 2, 3, 4]);
  const { rows } = made.index, failures = () => rows.number(6);
  for (const bad of [new Float32Array(3), new Float32Array(4), new Float32Array([1, NaN, 0, 0])]) {
    made.put("k", { v: good });
    assert.equal(rows.count, 1);
    const before = failures();
    made.put("k", { v: bad });
    assert.deepEqual([rows.count, failures() - before], [0, 1]);
  }
  made.put("k", { v: good, n: "twelve" });
  assert.equal(rows.count, 0);
  made.put("k", { n: "12" });
  assert.deepEqual([made.find("@n:[12]"), made.find("*=>[KNN 1 @v $v]", good)], [["k"], []]);
  made.put("other", { v: good });
  assert.equal(rows.count, 1);
});

Deno.test("rows count as used memory, and give all of it back", () => {
  const made = indexedStore([vectorField(768)]), { store: { account }, index } = made;
  made.put("k", { v: made.vector(768) });
  made.remove("k");
  const before = account.usedBytes;
  for (let i = 0; i < 1000; i++) made.put(`k${i}`, { v: made.vector(768) });
  assert.ok(index.rows.usedBytes > 1000 * 768 && index.rows.usedBytes < 1000 * 768 * 1.5);
  assert.ok(account.usedBytes - before > 1000 * (768 + 3072));
  for (let i = 0; i < 1000; i++) made.remove(`k${i}`);
  assert.equal(index.rows.pageCount, 0);
  made.store.flush(0);
  made.store.searches.removeAll(0);
  const kept = account.usedBytes;
  made.searches.find(0, "i");
  assert.ok(!index.isThere && account.usedBytes === kept - 2 * 65_536);
});
