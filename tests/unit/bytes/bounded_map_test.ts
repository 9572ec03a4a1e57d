// The bound and the hit ratio of `BoundedMap`.
import assert from "node:assert/strict";
import { BoundedMap } from "../../../src/bytes/bounded_map.ts";
import { memoized } from "../../../src/bytes/memoized.ts";

Deno.test("BoundedMap keeps its newest entry and its bound, also after deletions", () => {
  const map = new BoundedMap<number, number>(10);
  const keys = Array.from({ length: 1000 }, (_, key) => key);
  for (const key of keys) {
    map.set(key, 0);
    map.set(key, -key);
    assert.equal(map.get(key), -key);
    if (key % 7 !== 0) continue;
    map.delete(key - key % 3);
    assert.equal(map.get(key - key % 3), undefined);
  }
  assert.equal(keys.filter((key) => map.get(key) !== undefined).length, 10);
});

Deno.test("memoized() mostly hits in a loop over slightly more texts than it holds", () => {
  let missCount = 0;
  const lengthOf = memoized((text) => {
    missCount++;
    return text.length;
  });
  for (let i = 0; i < 27_000; i++) lengthOf(`${i % 270}`);
  assert.ok(missCount > 270 && missCount < 27_000 / 5, `${missCount} misses`);
});
