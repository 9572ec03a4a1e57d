// suite: test
// The loop over rows: its WebAssembly is that of its text, and counts as the plain version does.
import assert from "node:assert/strict";
import { assemble, codeFile, TEXTS } from "../../../tools/assemble_wat.ts";
import { plainNearness, RowScan } from "../../../src/search/row_scan.ts";
import { QueryVector } from "../../../src/search/vector_form.ts";
import { type IndexedStore, indexedStore, vectorField } from "../../support/indexed_store.ts";

Deno.test("WebAssembly in source files is what its texts are assembled to", async () => {
  for (const name of Object.keys(TEXTS)) {
    const code = Deno.readTextFileSync(codeFile(name));
    assert.equal(
      code,
      await assemble(name),
      "run deno run -A -c tests/deno.json tools/assemble_wat.ts",
    );
  }
});

for (const metric of ["COSINE", "IP", "L2"] as const) {
  Deno.test(`RowScan.look() gives what the plain version gives for every row, by ${metric}`, () => {
    for (const dimensions of [1, 15, 16, 17, 64, 100, 768]) {
      const made = indexedStore([vectorField(dimensions, metric)]), { rows } = made.index;
      for (let i = 0; i < 150; i++) made.put(`k${i}`, { v: made.vector(dimensions) });
      const scan = RowScan.create(rows.memory)!, [place] = rows.layout.vectors;
      const query = new QueryVector(made.vector(dimensions), metric);
      scan.begin(query);
      for (let page = 0; page < rows.pageCount; page++) {
        const count = rows.countIn(page), first = page * rows.layout.rowsPerPage;
        scan.look(rows, page, count, place, query);
        for (let i = 0; i < count; i++) {
          const plain = plainNearness(rows.memory, rows.vectorsOf(first + i), query);
          assert.equal(scan.nearness[i], plain, `row ${first + i} of ${dimensions} dimensions`);
        }
      }
    }
  });
}

Deno.test("QueryVector.slack() covers what rows lose, whatever the metric and the number of dimensions", () => {
  for (const metric of ["COSINE", "IP", "L2"] as const) {
    for (const dimensions of [1, 2, 3, 16, 100, 768]) {
      const made = indexedStore([vectorField(dimensions, metric)]), { rows } = made.index;
      const vectors = Array.from(
        { length: 60 },
        () => made.vector(dimensions, 1 + made.random() * 9),
      );
      vectors.forEach((vector, i) => made.put(`k${i}`, { v: vector }));
      checkSlack(made, vectors, new QueryVector(made.vector(dimensions, 3), metric));
      assert.equal(rows.count, vectors.length);
    }
  }
});

function checkSlack(
  { index: { rows } }: IndexedStore,
  vectors: Float32Array[],
  query: QueryVector,
) {
  const { floats } = rows.memory,
    slack = query.slack(floats[rows.slot + 32], floats[rows.slot + 48]);
  vectors.forEach((vector, i) => {
    const near = query.nearnessOf(query.distanceOf(vector));
    const off = Math.abs(plainNearness(rows.memory, rows.vectorsOf(i), query) - near);
    assert.ok(off <= slack, `off by ${off}, at most ${slack}: ${query.metric}, ${vector.length}`);
  });
}
