// suite: long
// Filters, ranking and memory of an index whose documents are added, changed and removed, compared with a model.
import assert from "node:assert/strict";
import { ALLKEYS_RANDOM } from "../../../src/config/eviction_policies.ts";
import { SLOT } from "../../../src/search/memory/index_memory.ts";
import { LOCK } from "../../../src/store/layout.ts";
import { Evictor } from "../../../src/store/store.ts";
import { IndexedStore, vectorField } from "../../support/engine/indexed_store.ts";
import { SEED } from "../../support/seed.ts";

const WORDS = "run runs running fox foxes box boxer köln k a1 a12 a123".split(" ");

interface Document {
  readonly words: string[];
  readonly tag: string;
  readonly n: number;
}

const QUERIES: readonly (readonly [string, (document: Document) => boolean])[] = [
  ["run", ({ words }) => words.some((word) => word.startsWith("run"))],
  ['"fox box"', ({ words }) => ` ${words.join(" ")} `.includes(" fox box ")],
  ["a1* -@t:{t3}", ({ words, tag }) => words.some((word) => word.startsWith("a1")) && tag !== "t3"],
  ["*ox | @t:{t1}", ({ words, tag }) => words.some((word) => word.endsWith("ox")) || tag === "t1"],
  ["@t:{t1*} @n:[20 (70]", ({ tag, n }) => tag.startsWith("t1") && n >= 20 && n < 70],
  ["-köln", ({ words }) => !words.includes("köln")],
];

Deno.test("a search finds what a model finds, also while other documents change between its steps", () => {
  const indexed = new IndexedStore("x TEXT t TAG n NUMERIC", { seed: SEED }), { index } = indexed;
  const model = new Map<string, Document>(), touched = new Map<string, Document[]>();
  const below = (count: number) => Math.floor(indexed.random() * count);
  const change = () => {
    const key = `k${below(600)}`,
      versions = touched.get(key) ?? (model.has(key) ? [model.get(key)!] : []);
    touched.set(key, versions);
    if (below(3) === 0) return model.delete(key), indexed.remove(key);
    const words = Array.from(
      { length: below(6) },
      () => below(4) === 0 ? `a1x${below(999)}` : WORDS[below(WORDS.length)],
    );
    const document = { words, tag: `t${below(40)}`, n: below(100) };
    model.set(key, document);
    versions.push(document);
    indexed.put(key, { x: words.join(" "), t: `X,${document.tag}`, n: String(document.n) });
  };
  for (let round = 0; round < 20; round++) {
    for (let i = 0; i < 100; i++) change();
    assert.equal(index.numbers.hashes, model.size);
    for (const [query, matches] of QUERIES) {
      touched.clear();
      const found = indexed.find(query, "", "LIMIT 0 1000", round % 2 === 0 ? undefined : change);
      const expected = [...model].filter(([key, each]) => matches(each) && !touched.has(key));
      assert.deepEqual(
        found.filter((key) => !touched.has(key)).sort(),
        expected.map(([key]) => key).sort(),
        query,
      );
      assert.equal(new Set(found).size, found.length);
      for (const key of found) {
        assert.ok(touched.get(key)?.some(matches) ?? true, `${query}: ${key}`);
      }
    }
    const numbers = indexed.find("*", "", "SORTBY n DESC LIMIT 3 5").map((key) =>
      model.get(key)!.n
    );
    assert.deepEqual(
      numbers,
      [...model.values()].map(({ n }) => n).sort((a, b) => b - a).slice(3, 8),
    );
  }
  for (const key of model.keys()) indexed.remove(key);
  assert.deepEqual(
    [index.numbers.bytes, index.word(SLOT.termCount), index.word(SLOT.wordCount)],
    [0, 0, 0],
  );
});

Deno.test("hits are ranked by BM25", () => {
  const indexed = new IndexedStore(`x TEXT title TEXT WEIGHT 5 ${vectorField(2)}`),
    v = Float32Array.of(1, 0);
  [
    "a long answer that has the word gnat in it, and many others besides",
    "gnat",
    "a gnat is no fish",
    "a rare gnat: the gnat that everybody knows is another gnat",
    "nothing",
  ].forEach((x, i) => indexed.put(`k${i}`, { x, v }));
  for (let i = 0; i < 50; i++) indexed.put(`kx${i}`, { x: "a fish", v });
  assert.deepEqual(indexed.find("gnat"), ["k1", "k2", "k3", "k0"]);
  const { total, hits } = indexed.search("gnat", "", "LIMIT 0 2"),
    averageLength = (8 + 1 + 2 + 7 + 1 + 50) / 55;
  const score = Math.log(1 + 51.5 / 4.5) * 2.2 / (1 + 1.2 * (0.25 + 0.75 / averageLength));
  assert.deepEqual([total, hits.length, hits[0].score.toFixed(9)], [4, 2, score.toFixed(9)]);
  assert.equal(indexed.find("rare | fish")[0], "k3");
  assert.equal(indexed.find("rare | fish=>{$weight: 100}")[0], "kx0");
  assert.equal(indexed.find("fish ~gnat")[0], "k2");
  assert.equal(indexed.search("gnat", "", "SCORER BM25STD.NORM").hits[0].score, 1);
  const nearest = indexed.search("(~rare)=>[KNN 55 @v $v]", v, "LIMIT 0 55").hits;
  assert.deepEqual([nearest.filter(({ score }) => score > 0).length, nearest.length], [1, 55]);
  assert.equal(indexed.search("*").hits[0].score, 1);
  indexed.put("k-title", { title: "gnat" });
  assert.equal(indexed.find("gnat", "", "SCORER DISMAX")[0], "k-title");
});

Deno.test("a search for a rare word reads only its documents, and a long one pauses with nothing locked", () => {
  const indexed = new IndexedStore("x TEXT"), { store, index } = indexed;
  const words = Array.from({ length: 30_000 }, (_, i) => `w${i}`);
  indexed.put("k1", { x: words.join(" ") });
  for (let i = 2; i < 3000; i++) indexed.put(`k${i}`, { x: `common x${i}` });
  indexed.maintain();
  const pauses = (query: string, total: number) => {
    let count = 0;
    const found = indexed.search(query, "", "", () => {
      assert.ok(
        store.shards.every((shard) => shard.words[LOCK] % 4 === 0) && index.word(SLOT.lock) === 0,
      );
      count++;
    });
    assert.equal(found.total, total, query.slice(0, 20));
    return count;
  };
  assert.ok(pauses("common x77", 1) < 20 && pauses("common", 2998) > 150);
  pauses(`"${words.slice(0, 4000).join(" ")}"`, 1);
  // More terms than a pattern is expanded to.
  pauses("w*", 1);
});

Deno.test("expired documents are neither found nor counted", () => {
  const indexed = new IndexedStore(`${vectorField(16)} t TAG`), query = indexed.vector(16);
  for (let i = 0; i < 200; i++) {
    indexed.put(`k${i}`, { v: query.map((value) => value + i / 100), t: "a" }, 2000);
  }
  indexed.put("k-stays", { v: indexed.vector(16) });
  assert.deepEqual(indexed.find("*=>[KNN 1 @v $v]", query), ["k0"]);
  indexed.nowMs = 2000;
  assert.deepEqual(indexed.find("*=>[KNN 1 @v $v]", query), ["k-stays"]);
  assert.equal(indexed.search("*", "", "LIMIT 0 0").total, 1);
});

Deno.test("documents that are evicted or swept leave the index", () => {
  const indexed = new IndexedStore(vectorField(16)), { store, index } = indexed;
  for (let i = 0; i < 100; i++) indexed.put(`k${i}`, { v: indexed.vector(16) }, i < 50 ? 2000 : 0);
  for (const shard of store.shards) store.sweepAll(shard, 2000);
  assert.equal(index.numbers.hashes, 50);
  const evictor = new Evictor(store, null);
  evictor.begin(ALLKEYS_RANDOM, 2000, false);
  for (const shard of store.shards) {
    store.lockWrite(shard);
    evictor.evict(shard, 1);
    store.unlockWrite(shard);
  }
  const left = store.entryCounts(0).entries;
  assert.ok(left < 50, `${left} keys`);
  assert.equal(index.numbers.hashes, left);
  assert.equal(indexed.find("*=>[KNN 100 @v $v]", indexed.vector(16)).length, left);
});

Deno.test("a NaN in a numeric field is a missing number", () => {
  const indexed = new IndexedStore("n NUMERIC INDEXMISSING kind TAG");
  for (const n of ["nan", "-nan", "NaN"]) {
    indexed.put("k", { n: "1", kind: "nan" });
    indexed.put("k", { n, kind: "nan" });
    const found = ["@kind:{nan}", "ismissing(@n)", "@n:[-inf inf]"].map((it) => indexed.find(it));
    assert.deepEqual([found, indexed.index.numbers.failures], [[["k"], ["k"], []], 0]);
  }
});

Deno.test("a document that does not fit the schema is counted as a failure, and its old version is removed", () => {
  const indexed = new IndexedStore(`${vectorField(4)} n NUMERIC`), { index } = indexed;
  const v = Float32Array.of(1, 2, 3, 4);
  [{ v: new Float32Array(3) }, { v: Float32Array.of(1, NaN, 0, 0) }, { v, n: "twelve" }].forEach(
    (bad, i) => {
      indexed.put("k", { v });
      indexed.put("k", bad as Record<string, Float32Array | string>);
      assert.deepEqual([index.numbers.hashes, index.numbers.failures], [0, i + 1]);
    },
  );
  assert.deepEqual(index.lastFailure, ["Invalid value in field 'n': invalid numeric value", "k"]);
  indexed.put("k", { n: "12" });
  assert.deepEqual([indexed.find("@n:[12]"), indexed.find("*=>[KNN 1 @v $v]", v)], [["k"], []]);
  indexed.put("k", { v: new Float32Array(4) });
  indexed.put("other", { v });
  assert.deepEqual(indexed.search("*=>[KNN 5 @v $v]", v).hits.map(({ distances }) => distances), [[
    1,
  ]]);
});

Deno.test("an index counts as used memory, and returns all of it when it is dropped", () => {
  const indexed = new IndexedStore(vectorField(768)),
    { store, index } = indexed,
    { account } = store;
  for (let i = 0; i < 1000; i++) indexed.put(`k${i}`, { v: indexed.vector(768) });
  const { bytes } = index.numbers, before = account.usedBytes;
  assert.ok(bytes > 1000 * 768 && bytes < 1000 * 768 * 1.5, `${bytes} bytes`);
  store.searches.removeAll(0);
  indexed.searches.refresh();
  assert.ok(!index.exists && account.usedBytes === before - bytes);
  assert.throws(() => indexed.find("*"), /was dropped/);
});

Deno.test("an index that outgrows the reserved memory fails its queries instead of omitting documents", () => {
  const indexed = new IndexedStore(vectorField(768)), { memory } = indexed.index;
  indexed.put("k", { v: indexed.vector(768) });
  while (memory.takePages(1) !== 0);
  for (let i = 0; i < 100; i++) indexed.put(`k${i}`, { v: indexed.vector(768) });
  assert.throws(() => indexed.find("*"), /has outgrown the memory/);
  assert.deepEqual([indexed.store.entryCounts(0).entries, indexed.index.numbers.bytes], [101, 0]);
});
