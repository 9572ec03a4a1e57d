// Compares SORT's merge sort with the built-in sort, at lengths around its run size.
import assert from "node:assert/strict";
import { sortedIndexes } from "../../../../src/commands/sorting/merge_sort.ts";
import { runNow } from "../../../../src/runtime/pacing.ts";

function sorted(values: readonly number[], wanted: number): number[] {
  const keys = Float64Array.from(values, (value) => value >> 1);
  const order = runNow(sortedIndexes(keys, wanted, (a, b) => values[a] - values[b]));
  return [...order.subarray(0, wanted)];
}

Deno.test("sortedIndexes() is a stable sort that agrees with the built-in one", () => {
  let seed = 12345;
  const random = () => (seed = Math.imul(seed, 1103515245) + 12345 & 0x7fffffff) / 0x80000000;
  for (const count of [0, 1, 2, 511, 512, 513, 1023, 1024, 1025, 1537, 4096, 5000, 20_000]) {
    const values = Array.from({ length: count }, () => Math.floor(random() * count / 3));
    const expected = values.map((_, i) => i).sort((a, b) => values[a] - values[b] || a - b);
    for (const wanted of new Set([count, 0, Math.min(count, 1), Math.min(count, 700)])) {
      const order = sorted(values, wanted);
      assert.deepEqual(order, expected.slice(0, wanted), `${wanted} of ${count}`);
    }
  }
});

Deno.test("sortedIndexes() compares a few thousand times at most in one step", () => {
  const values = Array.from({ length: 30_000 }, (_, i) => (i * 7919) % 30_011);
  let compared = 0, most = 0;
  const sort = sortedIndexes(new Float64Array(values.length), values.length, (a, b) => {
    compared++;
    return values[a] - values[b];
  });
  for (let isDone = false; !isDone; compared = 0) {
    isDone = sort.next().done === true;
    most = Math.max(most, compared);
  }
  assert.ok(most > 0 && most <= 8192, `${most} comparisons`);
});
