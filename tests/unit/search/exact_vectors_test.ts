// suite: long
// FLAT vector search is exact for any finite input: it is compared with brute force.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { IndexedStore, vectorField } from "../../support/engine/indexed_store.ts";

const METRICS = ["COSINE", "IP", "L2"] as const;
const ARRAYS = {
  FLOAT32: Float32Array,
  FLOAT64: Float64Array,
  FLOAT16: Float16Array,
  INT8: Int8Array,
  UINT8: Uint8Array,
};

function distance(a: ArrayLike<number>, b: ArrayLike<number>, metric: string): number {
  const unit = (vector: ArrayLike<number>) => {
    const length = Math.hypot(...Array.from(vector));
    return Array.from(vector, (value) => length === 0 ? 0 : value / length);
  };
  const [x, y] = [a, b].map((each) => metric === "COSINE" ? unit(each) : Array.from(each));
  if (metric === "L2") return x.reduce((sum, value, i) => sum + (value - y[i]) ** 2, 0);
  return 1 - x.reduce((sum, value, i) => sum + value * y[i], 0);
}

/** Each turns noise from −1 to 1 into a number of vector `row`. */
const SHAPES: Readonly<Record<string, (noise: number, dimension: number, row: number) => number>> =
  {
    plain: (noise) => noise,
    "shared offset": (noise, dimension) => noise + 1000 * Math.sin(dimension + 1),
    "offset that comes later": (noise, dimension, row) =>
      noise + (row > 80 ? 300 * Math.cos(dimension) : 0),
    "outlier dimension": (noise, dimension) => dimension === 0 ? 500 * (1 + noise) : noise,
    duplicates: (_, dimension, row) => Math.sin(dimension * (row % 5)),
    "mixed magnitudes": (noise, _, row) => noise * 10 ** (row * 7 % 61 - 30),
    tiny: (noise) => noise * 1e-40,
    huge: (noise) => noise * 3e38,
  };

Deno.test("KNN and range queries return the distances of brute force", () => {
  const cases = fc.record({
    seed: fc.nat(),
    shape: fc.constantFrom(...Object.keys(SHAPES)),
    metric: fc.constantFrom(...METRICS),
    type: fc.constantFrom("FLOAT32", "FLOAT32", "FLOAT64"),
    dimensions: fc.constantFrom(1, 3, 17, 70),
    k: fc.constantFrom(1, 10),
  });
  const check = (
    indexed: IndexedStore,
    vectorOf: (row: number) => ArrayBufferView & ArrayLike<number>,
    metric: string,
    k: number,
  ) => {
    const vectors = Array.from({ length: 200 }, (_, row) => vectorOf(row));
    vectors.forEach((v, row) => indexed.put(`k${row}`, { v, t: `t${row % 7}` }));
    for (const query of [vectorOf(3), vectorOf(150), vectors[20]]) {
      for (const filter of ["*", "@t:{t3}"]) {
        const expected = vectors.filter((_, row) => filter === "*" || row % 7 === 3)
          .map((each) => distance(each, query, metric)).sort((a, b) => a - b).slice(0, k);
        const found = indexed.find(`${filter}=>[KNN ${k} @v $v]`, query)
          .map((key) => distance(vectors[Number(key.slice(1))], query, metric));
        assert.equal(found.length, k);
        const slack = (value: number) => Math.abs(value) * 1e-12 + (metric === "L2" ? 0 : 1e-14);
        found.forEach((value, i) =>
          assert.ok(Math.abs(value - expected[i]) <= slack(value), `${found} for ${expected}`)
        );
        const radius = Math.max(0, expected[k - 1]) * 1.00001 + (metric === "L2" ? 1e-44 : 1e-6);
        assert.ok(indexed.search(`${filter} @v:[VECTOR_RANGE ${radius} $v]`, query).total >= k);
      }
    }
  };
  fc.assert(
    fc.property(cases, ({ seed, shape, metric, type, dimensions, k }) => {
      const indexed = new IndexedStore(`${vectorField(dimensions, metric, type)} t TAG`, {
        seed,
        limitBytes: 2 ** 24,
      });
      const scale = type === "FLOAT64" && metric === "COSINE" ? 10 ** (seed % 500 - 250) : 1;
      const vectorOf = (row: number) =>
        new ARRAYS[type as "FLOAT32"](
          Array.from(
            indexed.vector(dimensions),
            (noise, i) => SHAPES[shape](noise, i, row) * scale,
          ),
        );
      check(indexed, vectorOf, metric, k);
    }),
    { numRuns: 80 },
  );
  for (const type of ["FLOAT16", "INT8", "UINT8"] as const) {
    const indexed = new IndexedStore(`${vectorField(20, "L2", type)} t TAG`);
    check(indexed, () => new ARRAYS[type](indexed.vector(20, 127)), "L2", 10);
  }
});

for (const metric of METRICS) {
  Deno.test(`KNN by ${metric} misses no unchanged document while others are overwritten and deleted`, () => {
    const indexed = new IndexedStore(vectorField(1024, metric)),
      model = new Map<string, Float32Array>();
    const put = (key: string, v: Float32Array) => (model.set(key, v), indexed.put(key, { v }));
    for (let i = 0; i < 600; i++) put(`k${i}`, indexed.vector(1024));
    for (let round = 0; round < 6; round++) {
      const query = indexed.vector(1024), touched = new Set<string>();
      const ranked = [...model].map(([key, v]) => [key, distance(v, query, metric)] as const).sort((
        a,
        b,
      ) => a[1] - b[1]);
      // The nearest go first, after the scan may have seen them.
      const { hits } = indexed.search("*=>[KNN 5 @v $v]", query, "", () => {
        if (touched.size === 4 + round * 3) return;
        const [key] = ranked[touched.size];
        if (touched.add(key).size % 2 === 0) put(key, query.map((value) => -value));
        else model.delete(key), indexed.remove(key);
      });
      const distances = hits.map(({ distances }) => distances[0]);
      assert.deepEqual(distances, distances.toSorted((a, b) => a - b));
      const keys = hits.map(({ key }) => new TextDecoder().decode(key));
      const nearer = ranked.filter(([key, value]) =>
        !touched.has(key) && value < distances[4] + 1e-9
      );
      assert.deepEqual(keys.filter((key) => !touched.has(key)), nearer.map(([key]) => key));
    }
  });
}
