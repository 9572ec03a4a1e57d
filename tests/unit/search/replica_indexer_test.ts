// Search indexes on a node whose keys are changed by the replication log, which calls no listener.
import assert from "node:assert/strict";
import { encodeDefinition } from "../../../src/search/definition.ts";
import { ReplicaIndexer } from "../../../src/search/replica_indexer.ts";
import { Store } from "../../../src/store/store.ts";
import { IndexedStore, vectorField } from "../../support/engine/indexed_store.ts";

/** A key in a buffer that is readable past its end. */
function keyRange(key: string): [number, DataView, number, number] {
  const bytes = new Uint8Array(key.length + 8);
  new TextEncoder().encodeInto(key, bytes);
  return [0, new DataView(bytes.buffer), 0, key.length];
}

Deno.test("ReplicaIndexer indexes the keys that it is given, and starts over when a database is flushed", () => {
  const indexed = new IndexedStore(vectorField(4)), { store, searches, index } = indexed;
  const v = Float32Array.of(1, 2, 3, 4), replicated = new Store(indexed.storeMemory);
  const indexer = new ReplicaIndexer(replicated, searches.memory!.memory);
  assert.ok(indexer.isWaiting());
  store.listeners.delete(searches);
  indexed.put("k1", { v });
  indexed.put("other", { v });
  assert.equal(index.numbers.hashes, 0);
  for (const key of ["k1", "other", "k-absent"]) indexer.changed(...keyRange(key));
  assert.deepEqual(indexed.find("*=>[KNN 5 @v $v]", v), ["k1"]);
  indexed.remove("k1");
  indexer.changed(...keyRange("k1"));
  assert.equal(index.numbers.hashes, 0);
  indexed.put("k2", { v });
  indexer.changed(...keyRange("k2"));
  // As the log does it, in the indexer's thread.
  replicated.flush(0);
  store.searches.removeAll(0);
  store.searches.put(0, "i", encodeDefinition(index.definition));
  const again = searches.find(0, "i")!;
  assert.deepEqual([again.numbers.hashes, again.isFilled, again.exists], [0, false, true]);
  indexed.put("k3", { v });
  indexer.changed(...keyRange("k3"));
  assert.equal(again.numbers.hashes, 1);
});
