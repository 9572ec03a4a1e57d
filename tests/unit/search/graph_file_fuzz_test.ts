// suite: long
// Corrupt, foreign and older graph files, and writes while one is saved or restored. Searches are
// compared with an exact scan.
import assert from "node:assert/strict";
import { crc32 } from "node:zlib";
import { SearchError } from "../../../src/search/definition.ts";
import { FILE_NAME, SavedGraph, vectorOf } from "../../support/engine/saved_graph.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const RUNS = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 150);
const random = randomFrom(SEED);
Math.random = () => random.below(2 ** 30) / 2 ** 30;

/** Edits a file of one block, and corrects its checksums. */
function forged(file: Uint8Array, edit: (words: Int32Array) => void): Uint8Array {
  const bytes = file.slice();
  const words = new Int32Array(bytes.buffer);
  edit(words);
  words[0] = crc32(bytes.subarray(4, 28));
  words[7] = crc32(bytes.subarray(32, 36 + words[8] * 4));
  return bytes;
}

Deno.test("a file with a flipped bit, a missing end or another owner is ignored and replaced", () => {
  const { disk } = new SavedGraph(0, 600).link().save();
  const file = disk.bytesOf(FILE_NAME);
  const offsets = [0, 4, 20, 28, 33, 40, random.below(file.length), file.length - 1];
  const files = [
    ...offsets.map((at) => file.with(at, file[at] ^ 1 << random.below(8))),
    ...offsets.map((at) => file.slice(0, at)),
    ...[2, 3, 4].map((at) => forged(file, (words) => words[at]++)),
  ];
  for (const bytes of files) {
    const graph = new SavedGraph(0, 600, disk.with(FILE_NAME, bytes)).link();
    assert.match(graph.log, /^warning .* is ignored/);
    assert.ok(graph.recall() >= 0.99);
    assert.notEqual(graph.save("requested").disk.bytesOf(FILE_NAME), bytes);
  }
});

Deno.test("arbitrary words under correct checksums neither change results nor leak memory", () => {
  const { disk } = new SavedGraph(0, 120).link().save();
  for (let run = 0; run < RUNS; run++) {
    const bytes = forged(disk.bytesOf(FILE_NAME), (words) => {
      for (let left = 1 << random.below(6); left > 0; left--) {
        const at = random.below(run % 4 === 0 ? 16 : words.length);
        const other = words[random.below(words.length)];
        const values = [0, -1, 2 ** 31, 2 ** 31 - 1, 2 ** 24, words[at] + 1, words[at] - 1, other];
        words[at] = values[random.below(values.length)];
      }
    });
    const graph = new SavedGraph(run % 3, 120, disk.with(FILE_NAME, bytes)).link();
    assert.equal(graph.recall(3), 1, `run ${run}`);
    graph.assertNoLeak(120);
  }
});

Deno.test("nodes that the saved links do not reach are linked again", () => {
  const { disk } = new SavedGraph(0, 200).link().save();
  const bytes = forged(disk.bytesOf(FILE_NAME), (words) => {
    for (let at = 9; at < words.length;) {
      const levelCount = words[at + 3];
      at += 4;
      for (let level = 0; level < levelCount; level++) {
        for (let i = at + words[at]; i > at; i--) {
          if ((words[i] ^ words[i] >> 31) >> 7 < 10) words[i] = 2 ** 30;
        }
        at += 1 + words[at];
      }
    }
  });
  const { indexed } = new SavedGraph(0, 200, disk.with(FILE_NAME, bytes)).link();
  for (let i = 0; i < 10; i++) {
    assert.deepEqual(indexed.find("*=>[KNN 1 @v $v]", vectorOf(i)), [`k${i}`]);
  }
});

Deno.test("a read error at any point leads to a new graph", () => {
  const { disk } = new SavedGraph(0, 120).link().save();
  for (let reads = 0; reads < 7; reads++) {
    const file = disk.open(FILE_NAME);
    const read = file.read.bind(file);
    let left = reads;
    file.read = (into, at) => left-- > 0 ? read(into, at) : assert.fail("I/O error");
    disk.openToRead = () => file;
    const graph = new SavedGraph(5, 120, disk).link();
    assert.match(graph.log, /is ignored \(I\/O error/);
    assert.equal(graph.recall(), 1);
    graph.assertNoLeak(120);
  }
});

for (const metric of ["COSINE", "L2", "IP"]) {
  Deno.test(`an older file of ${metric} vectors gives the recall of a new graph`, () => {
    const count = 3000;
    const { disk } = new SavedGraph(0, count, undefined, metric).link().save();
    for (const [shift, restoredMin] of [[0, 2990], [300, 2600], [1200, 1200], [2000, 0]]) {
      const restored = new SavedGraph(shift, count + shift, disk, metric).link();
      const built = new SavedGraph(shift, count + shift, undefined, metric).link();
      const recalls = [restored, built].map((graph) => graph.recall(200, "EF_RUNTIME 20"));
      assert.ok(restored.restoredCount >= restoredMin, restored.log);
      assert.ok(recalls[0] >= recalls[1] - 0.02, `${shift} replaced: ${recalls}`);
    }
  });
}

Deno.test("keys may be written and searched between all steps of saving and restoring", () => {
  const change = (graph: SavedGraph): void => {
    graph.put(random.below(1100), random.below(1e6));
    graph.indexed.remove(`k${random.below(1100)}`);
    assert.ok(graph.recall(1) >= 0.9);
  };
  const first = new SavedGraph(0, 1000).link();
  first.save("changed", () => {
    if (random.below(30) === 0) change(first.link());
  });
  const second = new SavedGraph(0, 1000, first.disk);
  second.link(() => {
    if (random.below(50) === 0) change(second);
  });
  assert.ok(second.restoredCount > 600 && second.recall() >= 0.99, second.log);
  second.assertNoLeak(1100);
});

Deno.test("an index may be dropped at any step of saving or restoring", () => {
  const dropAfter = (steps: number, { indexed }: SavedGraph) => (): void => {
    if (steps-- === 0) indexed.store.searches.removeAll(-1);
    indexed.searches.refresh();
  };
  const { disk } = new SavedGraph(0, 50).link().save();
  for (let steps = 0; steps < 280; steps += 23) {
    const graph = new SavedGraph(1, 50, disk);
    assert.throws(() => graph.link(dropAfter(steps, graph)), SearchError);
    assert.equal(graph.indexed.index.numbers.bytes, 0);
  }
  const graph = new SavedGraph(0, 700).link();
  assert.deepEqual(graph.save("changed", dropAfter(650, graph)).disk.list(), []);
});
