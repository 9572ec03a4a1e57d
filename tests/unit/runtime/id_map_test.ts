// `IdMap` behaves like a `Map` with numeric keys.
import assert from "node:assert/strict";
import { IdMap } from "../../../src/runtime/id_map.ts";

Deno.test("IdMap keeps insertion order while it reuses the places of deleted values", () => {
  const map = new IdMap<string>(), model = new Map<number, string>();
  for (let step = 0; step < 500; step++) {
    const id = step * step % 23, value = `value ${step}`;
    if (step % 3 === 0) assert.equal(map.delete(id), model.delete(id));
    else [map, model].forEach((each) => each.set(id, value));
    assert.deepEqual([...map], [...model.values()]);
    assert.deepEqual(
      [map.size, map.has(id), map.get(id)],
      [model.size, model.has(id), model.get(id)],
    );
  }
});

Deno.test("IdMap skips values that are deleted during an iteration", () => {
  const map = new IdMap<number>(), seen: number[] = [];
  for (const id of [1, 2, 3]) map.set(id, id);
  for (const id of map) {
    seen.push(id);
    map.delete(2);
  }
  assert.deepEqual(seen, [1, 3]);
});
