// One thread's view of the search indexes. It listens to the thread's changes and updates the
// indexes.
//
// Definitions are stored in `store.searches`. A document is indexed while its shard is locked, so
// it is searchable before its write is acknowledged. Keys that are older than the index, or were
// loaded at startup, are scanned afterwards.
import {
  type ChangeEvent,
  type ChangeListener,
  record,
  type Shard,
  type Store,
} from "../store/store.ts";
import { decodeDefinition } from "./definition.ts";
import { DocumentSource, viewOfKey } from "./documents/document_source.ts";
import { IndexHeap } from "./memory/index_heap.ts";
import { IndexMemory, SLOT } from "./memory/index_memory.ts";
import { type IndexHost, type IndexNumbers, releaseSlot, SearchIndex } from "./search_index.ts";
import { runNow, runPaced, type Work } from "../runtime/pacing.ts";
import { sleep } from "../runtime/sleep.ts";
import { lateImport, LoadFailure } from "../runtime/late_import.ts";

const importMaintenance = lateImport("index maintenance", () => import("./index_maintenance.ts"));

/** Hash chains that are scanned under one hold of a shard's lock. */
const CHAINS_PER_HOLD = 4;
const SCAN_SLICE_MS = 0.5;
const POLL_MS = 2;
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
}

interface LockedShards {
  has(hash: number): boolean;
}

export class Searches implements ChangeListener, IndexHost {
  readonly store: Store;
  readonly memory: IndexMemory | null;
  readonly source: DocumentSource;
  readonly nowMs: () => number;
  readonly pause: () => Promise<void>;
  readonly graphVectorsMin: () => number;
  #indexes: SearchIndex[] = [];
  /** The value of `store.searches.changes` when `#indexes` was read. */
  #changes = 0;
  #isStale = false;
  /** The shards of the running transaction or script, or null. */
  #atomicShards: LockedShards | null = null;
  /** The deleted keys whose documents are still in their indexes. */
  readonly #removals: { database: number; key: Uint8Array; hash: number }[] = [];
  #removalsBytes = 0;

  constructor({ store, memory, nowMs, pause, graphVectorsMin = () => 0 }: SearchesOptions) {
    this.store = store;
    this.memory = memory === null ? null : new IndexMemory(memory);
    this.source = new DocumentSource(store);
    this.nowMs = nowMs;
    this.pause = pause;
    this.graphVectorsMin = graphVectorsMin;
    store.listeners.add(this);
  }

  /** The indexes of all databases, the oldest first. */
  get all(): readonly SearchIndex[] {
    this.refresh();
    return this.#indexes;
  }

  /** The indexes of a database, the newest first. */
  list(database: number): SearchIndex[] {
    return this.all.filter((index) => index.database === database).reverse();
  }

  numbers(): IndexNumbers[] {
    return this.all.map((index) => index.numbers);
  }

  /** Finds an index by its name or an alias. */
  find(database: number, name: string): SearchIndex | null {
    const all = this.all.filter((each) => each.database === database);
    return all.find((each) => each.name === name) ??
      all.find(({ definition: { aliases } }) => aliases?.includes(name)) ?? null;
  }

  /** Whether any index covers the key. */
  covers(database: number, key: Uint8Array): boolean {
    return this.all.some((index) => index.covers(database, key));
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
    for (const index of this.all) {
      if (index.word(SLOT.scanning) < index.scanMark) void this.fill(index);
    }
    void importMaintenance()
      .then(({ maintain }) => Promise.all(this.all.map((index) => maintain(this, index))))
      .catch((error) => {
        // The next call loads it again.
        if (!(error instanceof LoadFailure)) throw error;
      });
  }

  /**
   * Scans the existing keys unless another worker does. Resolves when the index is complete, or
   * dropped.
   */
  async fill(index: SearchIndex): Promise<void> {
    if (index.markScan(SLOT.scanning)) {
      await runPaced(this.#scan(index), { sliceMs: SCAN_SLICE_MS, pause: () => this.pause() });
    }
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
    runNow(this.#scan(index), reportAlive);
  }

  *#scan(index: SearchIndex): Work {
    const { store, source } = this;
    const visit = (shard: Shard, ref: number) => {
      const start = record.keyStartOf(shard, ref), nowMs = this.nowMs();
      const key = shard.u8.subarray(start, start + record.keyBytesOf(shard, ref));
      if (!index.covers(record.databaseOf(shard, ref), key)) return;
      if (record.isExpired(shard, ref, nowMs) || !source.open(shard, ref, nowMs)) return;
      this.current(index).update(key, store.hashOfRecord(shard, ref), source);
    };
    const steps = store.scanInSteps(CHAINS_PER_HOLD, visit, index.database);
    for (; !index.isFilled && index.exists; yield null) {
      if (steps.next().done) return void index.markScan(SLOT.scanned);
    }
  }

  current(index: SearchIndex): SearchIndex {
    return this.all.find(({ definition }) => definition.id === index.definition.id) ?? index;
  }

  // ---- changes ----------------------------------------------------------------------------------

  mayWant(): boolean {
    return this.all.length > 0;
  }

  changed(event: ChangeEvent, database: number, key: Uint8Array): void {
    let source: DocumentSource | null | undefined, hash = 0;
    for (const index of this.all) {
      if (!index.covers(database, key)) continue;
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
      const shard = this.store.shardOf(hash);
      this.store.lockRead(shard);
      if (this.open(database, key, hash) === null) {
        for (const index of this.all) {
          if (index.covers(database, key)) index.update(key, hash, null);
        }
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
    const { store: { searches, account }, memory } = this;
    if (searches.changes === this.#changes || memory === null) return;
    // Read the slots before the definitions. In the other order, an index that is created in
    // between would have a slot but no definition, and would be taken for a dropped one.
    const slots = memory.slots();
    this.#changes = searches.changes;
    const listed = searches.list().map((each) => ({
      ...each,
      definition: decodeDefinition(each.text),
    }));
    const ids = new Set(listed.map(({ definition }) => definition.id));
    for (const { slot, id, epoch } of slots) {
      if (!ids.has(id)) releaseSlot(new IndexHeap(memory, slot, account), epoch);
    }
    const known = new Map(this.#indexes.map((index) => [JSON.stringify(index.definition), index]));
    this.#indexes = listed.flatMap(({ database, name, definition }) => {
      const old = known.get(JSON.stringify(definition));
      if (old?.exists) return [old];
      const slot = memory.slotOf(definition.id);
      return slot === 0 ? [] : [new SearchIndex(database, name, definition, memory, slot, account)];
    });
  }
}
