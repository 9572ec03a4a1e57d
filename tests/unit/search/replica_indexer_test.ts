// Search indexes on a node whose keys are changed by the replication log.
import assert from "node:assert/strict";
import { encodeDefinition } from "../../../src/search/definition.ts";
import { indexReplicatedChanges } from "../../../src/search/replica_indexer.ts";
import { Store } from "../../../src/store/store.ts";
import { IndexedStore, vectorField } from "../../support/engine/indexed_store.ts";

Deno.test("replicated changes are indexed, and an index starts over after a flush but not a swap", () => {
  const indexed = new IndexedStore(vectorField(4)), { store, searches, index } = indexed;
  const v = Float32Array.of(1, 2, 3, 4), replicated = new Store(indexed.storeMemory);
  indexReplicatedChanges(replicated, searches.memory!.memory);
  const report = (key: string) =>
    replicated.listeners.changed("set", 0, new TextEncoder().encode(key), null);
  store.listeners.delete(searches);
  indexed.put("k1", { v });
  indexed.put("other", { v });
  assert.equal(index.numbers.hashes, 0);
  for (const key of ["k1", "other", "k-absent"]) report(key);
  assert.deepEqual(indexed.find("*=>[KNN 5 @v $v]", v), ["k1"]);
  replicated.listeners.replaced(0);
  assert.equal(searches.find(0, "i")!.numbers.hashes, 1);
  indexed.remove("k1");
  report("k1");
  assert.equal(index.numbers.hashes, 0);
  indexed.put("k2", { v });
  report("k2");
  // As the log does it, in the indexer's thread.
  replicated.flush(0);
  store.searches.removeAll(0);
  store.searches.put(0, "i", encodeDefinition(index.definition));
  const again = searches.find(0, "i")!;
  assert.deepEqual([again.numbers.hashes, again.isFilled, again.exists], [0, false, true]);
  indexed.put("k3", { v });
  report("k3");
  assert.equal(again.numbers.hashes, 1);
});
