// One thread's view of the search indexes. It listens to the thread's changes and updates the
// indexes.
//
// Definitions are stored in `store.searches`. A document is indexed while its shard is locked, so
// it is searchable before its write is acknowledged. Keys that are older than the index, or were
// loaded at startup, are scanned afterwards.
import {
  type ChangeEvent,
  type ChangeListener,
  type DocumentIndexes,
  type DocumentTest,
  record,
  type Shard,
  type Store,
} from "../store/store.ts";
import { documentShare } from "./documents/document_share.ts";
import { DocumentSource, viewOfKey } from "./documents/document_source.ts";
import { IndexDirectory } from "./index_directory.ts";
import { IndexLoader } from "./index_loader.ts";
import { IndexMemory, SLOT } from "./memory/index_memory.ts";
import {
  type GraphStorage,
  type IndexHost,
  type IndexNumbers,
  releaseSlot,
  type SearchIndex,
} from "./search_index.ts";
import { runNow, runPaced, type Work } from "../runtime/pacing.ts";
import { sleep } from "../runtime/sleep.ts";
import { lateImport, LoadFailure } from "../runtime/late_import.ts";

const importMaintenance = lateImport("index maintenance", () => import("./index_maintenance.ts"));

/** Hash chains that are scanned under one hold of a shard's lock. */
const CHAINS_PER_HOLD = 4;
const SCAN_SLICE_MS = 0.5;
const POLL_MS = 2;
/** The documents that are sampled of an index as large as `maxmemory`. Smaller ones matter less. */
const SAMPLED_DOCUMENTS_MAX = 512;
/** The memory for the keys of deferred removals, and that of each key in addition to its bytes. */
const REMOVALS_BYTES_MAX = 16 * 2 ** 20, REMOVAL_BYTES = 256;

export interface SearchesOptions {
  readonly store: Store;
  /** The memory shared by all indexes, or null if the system granted no address space. */
  readonly memory: WebAssembly.Memory | null;
  readonly nowMs: () => number;
  /** Resolves after other clients have been served. */
  readonly pause: () => Promise<void>;
  /** The number of vectors from which approximate indexes use a graph. 0 or missing means never. */
  readonly graphVectorsMin?: () => number;
  readonly graphStorage?: GraphStorage | null;
}

interface LockedShards {
  has(hash: number): boolean;
}

export class Searches implements ChangeListener, DocumentIndexes, IndexHost {
  readonly store: Store;
  readonly memory: IndexMemory | null;
  readonly source: DocumentSource;
  readonly nowMs: () => number;
  readonly pause: () => Promise<void>;
  readonly graphVectorsMin: () => number;
  readonly graphStorage: GraphStorage | null;
  readonly #loader: IndexLoader | null;
  #indexes = new IndexDirectory([]);
  /** The value of `store.searches.changes` when `#indexes` was read. */
  #changes = 0;
  #isStale = false;
  /** The shards of the running transaction or script, or null. */
  #atomicShards: LockedShards | null = null;
  /** The deleted keys whose documents are still in their indexes. */
  readonly #removals: { database: number; key: Uint8Array; hash: number }[] = [];
  #removalsBytes = 0;

  constructor(
    { store, memory, nowMs, pause, graphVectorsMin = () => 0, graphStorage = null }:
      SearchesOptions,
  ) {
    this.store = store;
    this.memory = memory === null ? null : new IndexMemory(memory);
    this.#loader = this.memory && new IndexLoader(store, this.memory);
    this.source = new DocumentSource(store);
    this.nowMs = nowMs;
    this.pause = pause;
    this.graphVectorsMin = graphVectorsMin;
    this.graphStorage = graphStorage;
    store.listeners.add(this);
  }

  get #directory(): IndexDirectory {
    this.refresh();
    return this.#indexes;
  }

  /** The indexes of all databases, the oldest first. */
  get all(): readonly SearchIndex[] {
    return this.#directory.all;
  }

  /** The distinct languages of the indexes. */
  get languages(): ReadonlySet<string | undefined> {
    return this.#directory.languages;
  }

  /** The indexes of a database, the newest first. */
  list(database: number): SearchIndex[] {
    return this.#directory.list(database);
  }

  numbers(): IndexNumbers[] {
    return this.all.map((index) => index.numbers);
  }

  bytesOfDocuments(test: DocumentTest): number {
    let sum = 0;
    for (const index of this.all) {
      const { bytes } = index.numbers;
      const count = Math.ceil(SAMPLED_DOCUMENTS_MAX * bytes / this.store.account.limitBytes);
      sum += bytes * (index.readIfUsable(() => documentShare(index, test, count)) ?? 0);
    }
    return sum;
  }

  /** Finds an index by its name or an alias. */
  find(database: number, name: string): SearchIndex | null {
    return this.#directory.named(database, name) ?? null;
  }

  /**
   * Empties the indexes of a database (−1 for all). They are scanned again if their definitions
   * remain.
   */
  reset(database: number): void {
    for (const index of this.all) {
      if (database < 0 || index.database === database) {
        releaseSlot(index.heap, index.word(SLOT.epoch));
      }
    }
    this.#changes = -1;
  }

  // ---- background work --------------------------------------------------------------------------

  /** Starts any due background work. Workers call it once a second, after the data is loaded. */
  tend(): void {
    if (this.memory === null || this.store.searches.isEmpty) return;
    void this.#scanPaced(claimScans(this.all));
    void importMaintenance()
      .then(({ maintain }) => maintain(this, this.all))
      .catch((error) => {
        // The next call loads it again.
        if (!(error instanceof LoadFailure)) throw error;
      });
  }

  /**
   * Scans the existing keys unless another worker does. Resolves when the index is complete, or
   * dropped. The scan also fills those of `companions` that no worker is scanning yet.
   */
  async fill(index: SearchIndex, companions: readonly SearchIndex[] = this.all): Promise<void> {
    if (index.markScan(SLOT.scanning)) await this.#scanPaced([index, ...claimScans(companions)]);
    while (!index.isFilled && index.exists) {
      await sleep(POLL_MS);
    }
  }

  /**
   * Scans the existing keys synchronously. Used in a transaction, which holds all shards and cannot
   * wait for another worker's scan.
   */
  fillNow(index: SearchIndex, reportAlive: () => void): void {
    if (index.isFilled) return;
    index.markScan(SLOT.scanning);
    runNow(this.#scan(index.database, [index]), reportAlive);
  }

  async #scanPaced(indexes: readonly SearchIndex[]): Promise<void> {
    const pace = { sliceMs: SCAN_SLICE_MS, pause: () => this.pause() };
    const byDatabase = [...Map.groupBy(indexes, ({ database }) => database)];
    await Promise.all(byDatabase.map((each) => runPaced(this.#scan(...each), pace)));
  }

  /** Fills the indexes of a database in one pass over its keys. It consumes `indexes`. */
  *#scan(database: number, indexes: SearchIndex[]): Work {
    const { store, source } = this;
    const ids = new Set(indexes.map(({ definition }) => definition.id));
    const visit = (shard: Shard, ref: number) => {
      const start = record.keyStartOf(shard, ref);
      const key = shard.u8.subarray(start, start + record.keyBytesOf(shard, ref));
      for (const index of this.#directory.covering(record.databaseOf(shard, ref), key)) {
        if (!ids.has(index.definition.id)) continue;
        const nowMs = this.nowMs();
        if (record.isExpired(shard, ref, nowMs) || !source.open(shard, ref, nowMs)) return;
        index.update(key, store.hashOfRecord(shard, ref), source);
      }
    };
    const steps = store.scanInSteps(CHAINS_PER_HOLD, visit, database);
    // The scan ends early once every index is dropped, or filled by a transaction.
    while (indexes.length > 0) {
      const { isFilled, exists } = indexes.at(-1)!;
      if (isFilled || !exists) indexes.pop();
      else if (steps.next().done) break;
      else yield null;
    }
    for (const index of indexes) index.markScan(SLOT.scanned);
  }

  current(index: SearchIndex): SearchIndex {
    return this.#directory.withId(index.definition.id) ?? index;
  }

  // ---- changes ----------------------------------------------------------------------------------

  mayWant(): boolean {
    return this.all.length > 0;
  }

  changed(event: ChangeEvent, database: number, key: Uint8Array): void {
    let source: DocumentSource | null | undefined, hash = 0;
    for (const index of this.#directory.covering(database, key)) {
      if (source === undefined) {
        hash = this.store.hash(viewOfKey(key), 0, key.length, database);
        // Expiry and eviction are reported before the key is removed, so it would still be found.
        source = event === "expired" || event === "evicted" ? null : this.open(database, key, hash);
        if (source === null && this.#deferRemoval(event, database, key, hash)) return;
      }
      if (source === null || event !== "expire" && event !== "persist") {
        index.update(key, hash, source);
      } else index.write(() => index.documents.setExpiry(key, source!.expiresAtMs));
    }
  }

  /**
   * Keeps the documents of deleted keys until `endAtomic()`. A key that a transaction or script
   * deletes and writes again thus keeps its id, by which running queries and cursors know it.
   */
  beginAtomic(shards: LockedShards): void {
    this.#atomicShards = shards;
  }

  endAtomic(): void {
    this.#atomicShards = null;
    this.applyRemovals();
  }

  #deferRemoval(event: ChangeEvent, database: number, key: Uint8Array, hash: number): boolean {
    if (!this.#atomicShards?.has(hash) || event === "expired" || event === "evicted") return false;
    if (this.#removalsBytes > REMOVALS_BYTES_MAX) return false;
    this.#removals.push({ database, key: key.slice(), hash });
    this.#removalsBytes += REMOVAL_BYTES + key.length;
    return true;
  }

  /** Removes the documents that `beginAtomic()` has kept, unless their keys were written again. */
  applyRemovals(): void {
    if (this.#removals.length === 0) return;
    this.#removalsBytes = 0;
    for (const { database, key, hash } of this.#removals.splice(0)) {
      const shard = this.store.lockKeyRead(hash);
      if (this.open(database, key, hash) === null) {
        for (const index of this.#directory.covering(database, key)) index.update(key, hash, null);
      }
      this.store.unlockRead(shard);
    }
  }

  /** Returns a reader for a hash or JSON key, or null for any other. Its shard must be locked. */
  open(database: number, key: Uint8Array, hash: number): DocumentSource | null {
    const shard = this.store.shardOf(hash);
    const ref = record.findHinted(shard, hash, database, viewOfKey(key), 0, key.length, 0);
    return ref !== 0 && this.source.open(shard, ref, this.nowMs()) ? this.source : null;
  }

  replaced(): void {
    this.#isStale = true;
  }

  unlocked(): void {
    if (!this.#isStale) return;
    this.#isStale = false;
    this.refresh();
  }

  /** Reads the definitions again if they have changed, and frees the memory of dropped indexes. */
  refresh(): void {
    const { changes } = this.store.searches;
    if (changes === this.#changes || this.#loader === null) return;
    this.#changes = changes;
    this.#indexes = this.#loader.load();
    this.graphStorage?.notify(false);
  }
}

/** Returns the indexes that need a scan which no worker has started, and marks it as started. */
function claimScans(indexes: readonly SearchIndex[]): SearchIndex[] {
  return indexes.filter((index) => index.markScan(SLOT.scanning));
}
