// Top-k selection, with a sorted array and with a heap.
import assert from "node:assert/strict";
import { runNow } from "../../../src/runtime/pacing.ts";
import { TopK } from "../../../src/search/query/top_k.ts";

Deno.test("TopK keeps the first items in order, and returns each of the others once", () => {
  const sorted = Array.from({ length: 500 }, (_, i) => i), order = (a: number, b: number) => a - b;
  for (const items of [sorted, sorted.toReversed(), sorted.map((i) => i * 137 % 500)]) {
    for (const count of [0, 1, 10, 128, 129, 300, Infinity]) {
      const top = new TopK(count, order), dropped = items.flatMap((item) => top.add(item) ?? []);
      assert.equal(top.last, sorted.slice(0, count).at(-1));
      assert.deepEqual(runNow(top.drain(), () => {}), sorted.slice(0, count));
      assert.deepEqual(dropped.sort(order), sorted.slice(count));
    }
  }
});
