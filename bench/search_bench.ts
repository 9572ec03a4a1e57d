// The search index by itself, without engine or socket. `bench/search/` measures a whole server.
//
// MAYFLY_BENCH_TOY makes the index small, which only proves that the benchmarks run.
import { IndexedStore, vectorField } from "../tests/support/engine/indexed_store.ts";
import { syntheticVectors } from "../tests/support/data/synthetic_vectors.ts";
import { isToy } from "./toy_size.ts";

const COUNT = isToy ? 500 : 10_000;
const DIMENSIONS = 768;

const indexed = new IndexedStore(
  `${vectorField(DIMENSIONS, "COSINE", "FLOAT32", "HNSW")} text TEXT`,
);
const vectorOf = syntheticVectors("clustered", DIMENSIONS);
const queries = Array.from({ length: 64 }, (_, i) => vectorOf(-1 - i));
let at = 0;
indexed.graphVectorsMin = 1;
for (let i = 0; i < COUNT; i++) {
  indexed.put(`k${i}`, { v: vectorOf(i), text: `common words and w${i}` });
}
indexed.maintain();

Deno.bench(`nearest of ${COUNT} vectors, exact`, () => {
  indexed.search("*=>[KNN 1 @v $v HYBRID_POLICY ADHOC_BF]", queries[at++ % queries.length]);
});

Deno.bench(`nearest of ${COUNT} vectors, by the graph`, () => {
  indexed.search("*=>[KNN 1 @v $v]", queries[at++ % queries.length]);
});

Deno.bench("a rare word", () => {
  indexed.search(`w${at++ % COUNT}`);
});

Deno.bench("a vector is overwritten", () => {
  indexed.put("k1", { v: queries[at++ % queries.length] });
});
