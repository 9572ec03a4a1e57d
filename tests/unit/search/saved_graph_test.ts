// When graph files are written and removed, and which nodes a restart takes from them.
import assert from "node:assert/strict";
import { FILE_NAME, SavedGraph, vectorOf } from "../../support/engine/saved_graph.ts";

Deno.test("a restart links only new and changed vectors, and deleted ones do not return", () => {
  const { disk } = new SavedGraph(0, 120).link().save();
  const same = new SavedGraph(0, 120, disk).link();
  assert.deepEqual([same.restoredCount, same.saveRequests, same.recall(2)], [120, 0, 1]);
  const later = new SavedGraph(2, 125, disk);
  later.put(7, 1000);
  assert.equal(later.link().restoredCount, 117);
  assert.deepEqual(later.indexed.find("*=>[KNN 1 @v $v]", vectorOf(1000)), ["k7"]);
  assert.ok(!later.indexed.find("*=>[KNN 10 @v $v]", vectorOf(0)).includes("k0"));
});

Deno.test("a graph asks to be saved once a tenth has changed, and an unchanged one is not written", () => {
  const graph = new SavedGraph(0, 36).link().save("requested");
  const first = graph.disk.bytesOf(FILE_NAME);
  assert.equal(graph.save().disk.bytesOf(FILE_NAME), first);
  for (const key of [36, 37, 38]) graph.put(key);
  assert.equal(graph.link().save("requested").disk.bytesOf(FILE_NAME), first);
  assert.equal(graph.saveRequests, 1);
  graph.put(39);
  assert.notEqual(graph.link().save("requested").disk.bytesOf(FILE_NAME), first);
  assert.equal(graph.saveRequests, 2);
  graph.assertNoLeak(40);
  assert.deepEqual(graph.save("requested").disk.list(), []);
});

Deno.test("a nearly full disk loses its graph files, and a failing one keeps the previous file", () => {
  const graph = new SavedGraph(0, 20).link().save();
  const { disk, directory } = graph;
  directory.releaseSpace(false);
  assert.deepEqual(disk.list(), [FILE_NAME]);
  graph.freeBytes = 64 * 2 ** 20;
  directory.releaseSpace(false);
  assert.deepEqual(graph.save().disk.list(), []);
  graph.freeBytes = Infinity;
  const first = graph.save().disk.bytesOf(FILE_NAME);
  graph.put(20);
  const { rename } = disk;
  disk.rename = () => assert.fail("I/O error");
  assert.deepEqual([...graph.link().save().disk.files], [[FILE_NAME, first]]);
  disk.rename = rename;
  assert.notEqual(graph.save().disk.bytesOf(FILE_NAME), first);
});
