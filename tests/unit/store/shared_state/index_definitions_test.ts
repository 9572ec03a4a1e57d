// Search index definitions in shared memory. Changes of keys are reported while any exists.
import assert from "node:assert/strict";
import { createStoreMemory, Store } from "../../../../src/store/store.ts";

Deno.test("search definitions are shared per database, and keep the change hook on while any exists", () => {
  const memory = createStoreMemory({ maxmemoryBytes: 2 ** 24, maxValueBytes: 2 ** 20 });
  const store = new Store(memory), other = new Store(memory).searches, { searches } = store;
  const text = new TextEncoder().encode("{}"), none = store.watchCount();
  assert.ok(
    searches.put(0, "a b", text) && searches.put(1, "a b", text) && searches.put(1, "c", text),
  );
  assert.equal(store.watchCount(), none + store.shards.length);
  assert.deepEqual(other.list().map((each) => [each.database, each.name]), [
    [0, "a b"],
    [1, "a b"],
    [1, "c"],
  ]);
  other.removeAll(1);
  assert.deepEqual(searches.list(), [{ database: 0, name: "a b", text }]);
  assert.ok(!searches.remove(1, "c") && searches.remove(0, "a b") && searches.isEmpty);
  assert.equal(store.watchCount(), none);
});
