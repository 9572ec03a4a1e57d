// suite: long
// The approximate vector index: its recall under churn and filters, and that it does less work than a scan.
import assert from "node:assert/strict";
import { VectorKernel } from "../../../src/search/vectors/vector_kernel.ts";
import { IndexedStore, vectorField } from "../../support/engine/indexed_store.ts";
import { syntheticVectors, type VectorShape } from "../../support/data/synthetic_vectors.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

// The graph draws levels and the order of insertion at random.
const random = randomFrom(SEED);
Math.random = () => random.below(2 ** 30) / 2 ** 30;

const COUNT = 5000, DIMENSIONS = 64, QUERIES = 50;

class Graph {
  readonly indexed: IndexedStore;
  readonly vectorOf: (number: number) => Float32Array;
  /** The number of vectors that the last approximate searches compared, on average. */
  compared = 0;

  constructor(shape: VectorShape, metric = "COSINE", isLegacy = false) {
    this.indexed = new IndexedStore(
      `${vectorField(DIMENSIONS, metric, "FLOAT32", "HNSW")} n NUMERIC`,
      { isLegacy },
    );
    this.indexed.graphVectorsMin = 1000;
    this.vectorOf = syntheticVectors(shape, DIMENSIONS);
    for (let i = 0; i < COUNT; i++) this.put(i);
    this.indexed.maintain();
  }

  put(number: number): void {
    this.indexed.put(`k${number}`, { v: this.vectorOf(number), n: String(number * 7 % 1000) });
  }

  recall(filter = "*", attributes = ""): number {
    return this.#recallOf((query) => [
      this.indexed.find(`${filter}=>[KNN 10 @v $v HYBRID_POLICY ADHOC_BF]`, query),
      `${filter}=>[KNN 10 @v $v ${attributes}]`,
    ]);
  }

  /** Of ranges that reach to the `count`-th nearest vector. */
  rangeRecall(count: number, attributes = ""): number {
    return this.#recallOf((query) => {
      const { hits } = this.indexed.search(
        `*=>[KNN ${count} @v $v HYBRID_POLICY ADHOC_BF]`,
        query,
        `LIMIT 0 ${count}`,
      );
      return [
        hits.map(({ key }) => new TextDecoder().decode(key)),
        `@v:[VECTOR_RANGE ${hits.at(-1)!.distances[0] * 1.00001} $v]${attributes}`,
      ];
    });
  }

  #recallOf(caseOf: (vector: Float32Array) => [exact: string[], query: string]): number {
    const { indexed } = this, kernel = VectorKernel.of(indexed.index.memory);
    let right = 0, all = 0, compared = 0;
    for (let i = 1; i <= QUERIES; i++) {
      const vector = this.vectorOf(-i), [exact, query] = caseOf(vector);
      kernel.compare = (node, count, ...rest) => {
        compared += count;
        VectorKernel.prototype.compare.call(kernel, node, count, ...rest);
      };
      right += new Set(indexed.find(query, vector)).intersection(new Set(exact)).size;
      kernel.compare = VectorKernel.prototype.compare;
      all += exact.length;
    }
    this.compared = compared / QUERIES;
    return right / all;
  }
}

for (
  const [shape, metric] of [["clustered", "COSINE"], ["diffuse", "L2"], ["diffuse", "IP"]] as const
) {
  Deno.test(`the graph keeps its recall on ${shape} ${metric} vectors with filters, and after three replacements of all`, () => {
    const graph = new Graph(shape, metric), { indexed } = graph, fresh = graph.recall();
    assert.ok(
      fresh >= 0.98 && graph.compared < COUNT * 0.6,
      `recall ${fresh} from ${graph.compared} vectors`,
    );
    const wide = graph.compared;
    assert.ok(graph.recall("*", "EF_RUNTIME 10") <= fresh && graph.compared < wide * 0.7);
    for (const end of [0, 49, 499, 899]) {
      assert.ok(graph.recall(`@n:[0 ${end}]`) >= fresh - 0.01, `filter to ${end}`);
    }
    for (let i = 0; i < COUNT * 3; i++) {
      indexed.remove(`k${i}`);
      graph.put(i + COUNT);
      if (i % 500 === 499) indexed.maintain();
    }
    const churned = graph.recall();
    assert.ok(churned >= fresh - 0.01, `recall ${churned} after ${fresh}`);
    for (let i = COUNT * 3; i < COUNT * 3.8; i++) indexed.remove(`k${i}`);
    indexed.maintain();
    assert.ok(graph.recall() >= fresh - 0.01, "after a mass deletion");
    for (let i = COUNT * 3; i < COUNT * 4; i++) indexed.remove(`k${i}`);
    indexed.maintain();
    assert.equal(indexed.index.numbers.bytes, 0);
  });
}

Deno.test("clusters that are larger than the search's beam stay connected when all vectors are replaced", () => {
  const count = 12_000, vectorOf = syntheticVectors("clustered", 128, count / 40);
  const indexed = new IndexedStore(
    "v VECTOR HNSW 10 TYPE FLOAT32 DIM 128 DISTANCE_METRIC COSINE M 12 EF_CONSTRUCTION 24",
  );
  indexed.graphVectorsMin = 1000;
  for (let i = 0; i < count * 3; i++) {
    indexed.remove(`k${i - count}`);
    indexed.put(`k${i}`, { v: vectorOf(i) });
    if (i % 500 === 499) indexed.maintain();
  }
  let found = 0;
  for (let i = count * 2; i < count * 3; i += 6) {
    if (indexed.find("*=>[KNN 1 @v $v]", vectorOf(i))[0] === `k${i}`) found++;
  }
  assert.ok(found >= count / 6 * 0.99, `${found} of ${count / 6} vectors find themselves`);
});

Deno.test("a write is searchable before it is linked, and a range around it is complete", () => {
  const graph = new Graph("clustered"), { indexed } = graph, v = graph.vectorOf(-1);
  const nearest = () => indexed.find("*=>[KNN 1 @v $v]", v);
  indexed.put("k-new", { v });
  assert.deepEqual(nearest(), ["k-new"]);
  indexed.remove("k-new");
  indexed.put("k5", { v });
  assert.deepEqual([nearest(), indexed.find("@v:[VECTOR_RANGE 0 $v]", v)], [["k5"], ["k5"]]);
  indexed.maintain();
  const within = indexed.search("@v:[VECTOR_RANGE 0.7 $v]", v).total;
  indexed.graphVectorsMin = 0;
  const exact = indexed.search("@v:[VECTOR_RANGE 0.7 $v]", v).total;
  assert.ok(exact > 30 && within >= exact * 0.98, `${within} of ${exact}`);
  assert.deepEqual([graph.recall(), graph.compared], [1, COUNT]);
});

for (const [shape, metric] of [["clustered", "COSINE"], ["diffuse", "L2"]] as const) {
  Deno.test(`a range query on ${shape} vectors has the recall of KNN, and scans if the range is wide`, () => {
    const graph = new Graph(shape, metric);
    // A vector at distance 0 must not end the search early.
    for (let i = 1; i <= QUERIES; i++) graph.put(-i);
    graph.indexed.maintain();
    for (const count of [10, 50, 100]) {
      const recall = graph.rangeRecall(count);
      assert.ok(
        recall >= (count === 10 ? 0.98 : 0.995) && graph.compared < COUNT,
        `recall ${recall} of ${count} from ${graph.compared} vectors`,
      );
    }
    const comparedWith = (epsilon: number) => {
      graph.rangeRecall(10, `=>{$EPSILON: ${epsilon}}`);
      return graph.compared;
    };
    assert.ok(comparedWith(1) > comparedWith(0) * 1.5);
    assert.deepEqual([graph.rangeRecall(400), graph.compared >= COUNT], [1, true]);
  });
}

Deno.test("the attributes of a vector field set the size of the graph and the effort spent on it", () => {
  const vectorOf = syntheticVectors("diffuse", 16);
  const measure = (algorithm: string, attribute: string) => {
    const indexed = new IndexedStore(
      `v VECTOR ${algorithm} 8 TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2 ${attribute}`,
    );
    const kernel = VectorKernel.of(indexed.index.memory);
    let compared = 0;
    kernel.compare = (node, count, ...rest) => {
      compared += count;
      VectorKernel.prototype.compare.call(kernel, node, count, ...rest);
    };
    indexed.graphVectorsMin = 1;
    for (let i = 0; i < 1000; i++) indexed.put(`k${i}`, { v: vectorOf(i) });
    indexed.maintain();
    const linking = compared;
    indexed.find("*=>[KNN 1 @v $v]", vectorOf(-1));
    return { bytes: indexed.index.numbers.bytes, linking, query: compared - linking };
  };
  for (
    const [algorithm, name, figure, low, high] of [
      ["HNSW", "M", "bytes", 4, 32],
      ["HNSW", "EF_CONSTRUCTION", "linking", 32, 400],
      ["HNSW", "EF_RUNTIME", "query", 10, 400],
      ["SVS-VAMANA", "GRAPH_MAX_DEGREE", "bytes", 8, 64],
      ["SVS-VAMANA", "CONSTRUCTION_WINDOW_SIZE", "linking", 32, 400],
      ["SVS-VAMANA", "SEARCH_WINDOW_SIZE", "query", 10, 400],
    ] as const
  ) {
    const [less, more] = [low, high].map((value) => measure(algorithm, `${name} ${value}`)[figure]);
    assert.ok(more > less * 1.3, `${name}: ${less} and ${more}`);
  }
});

Deno.test("an HNSW index of the first release stays exact", () => {
  const graph = new Graph("diffuse", "COSINE", true);
  assert.deepEqual([graph.recall(), graph.compared], [1, COUNT]);
});
