// An indexed store whose graph is saved in a directory in memory. A second one stands for a restart.
import assert from "node:assert/strict";
import { runNow } from "../../../src/runtime/pacing.ts";
import { GraphDirectory, graphFileName } from "../../../src/search/saved_graphs/graph_directory.ts";
import { GraphSaver } from "../../../src/search/saved_graphs/graph_saver.ts";
import { syntheticVectors } from "../data/synthetic_vectors.ts";
import { ByteDisk } from "../faults/byte_disk.ts";
import { IndexedStore, vectorField } from "./indexed_store.ts";

const INDEX_ID = -7;
const DIMENSIONS = 32;
export const FILE_NAME = graphFileName(INDEX_ID, 0);
export const vectorOf = syntheticVectors("diffuse", DIMENSIONS);

export class SavedGraph {
  readonly indexed: IndexedStore;
  readonly directory: GraphDirectory;
  log = "";
  saveRequests = 0;
  freeBytes = Infinity;

  /** Stores the vectors `[from, to)`, without linking them. */
  constructor(from: number, to: number, readonly disk = new ByteDisk(), metric = "COSINE") {
    this.indexed = new IndexedStore(vectorField(DIMENSIONS, metric, "FLOAT32", "HNSW"), {
      indexId: INDEX_ID,
      graphStorage: {
        disk,
        notify: (isSaveDue) => {
          this.saveRequests += Number(isSaveDue);
        },
        log: (level, text) => {
          this.log += `${level} ${text}\n`;
        },
      },
    });
    this.indexed.graphVectorsMin = 10;
    this.directory = new GraphDirectory(disk, this.indexed.store, () => this.freeBytes);
    // A restart loads keys in another order, which changes the nodes' ids and codes.
    for (let i = from; i < to; i++) this.put(disk.files.size > 0 ? from + to - 1 - i : i);
  }

  get restoredCount(): number {
    return Number(/links of (\d+)/.exec(this.log)?.[1] ?? 0);
  }

  put(key: number, vector = key): void {
    this.indexed.put(`k${key}`, { v: vectorOf(vector) });
  }

  link(between?: () => void): this {
    this.indexed.maintain(between);
    assert.equal(this.indexed.index.vectors.get(0)!.pendingCount, 0);
    return this;
  }

  save(which: "changed" | "requested" = "changed", between?: () => void): this {
    const { index, searches } = this.indexed;
    const saver = new GraphSaver(this.directory, index.memory.memory, searches, "running");
    runNow(saver.save(which), between);
    return this;
  }

  /** Returns the fraction of an exact scan's results that a search finds. */
  recall(queries = 10, attributes = ""): number {
    let found = 0;
    for (let i = 1; i <= queries; i++) {
      const exact = this.indexed.find("*=>[KNN 10 @v $v HYBRID_POLICY ADHOC_BF]", vectorOf(-i));
      const keys = this.indexed.find(`*=>[KNN 10 @v $v ${attributes}]`, vectorOf(-i));
      found += exact.filter((key) => keys.includes(key)).length;
    }
    return found / queries / 10;
  }

  /** Deletes the keys below `end`, and checks that the index then holds no memory. */
  assertNoLeak(end: number): void {
    for (let i = 0; i < end; i++) this.indexed.remove(`k${i}`);
    assert.equal(this.link().indexed.index.numbers.bytes, 0);
  }
}
