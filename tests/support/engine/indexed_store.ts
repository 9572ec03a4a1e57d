// A store with one search index and no server. Hashes whose keys start with `k` are indexed.
import { ArgumentReader } from "../../../src/commands/search/argument_reader.ts";
import { forEach } from "../../../src/commands/search/query_plan.ts";
import { readDefinition } from "../../../src/commands/search/schema_arguments.ts";
import { planSearch } from "../../../src/commands/search/search_plan.ts";
import { WORD_PADDING_BYTES } from "../../../src/limits.ts";
import { encodeDefinition } from "../../../src/search/definition.ts";
import { pendingWork } from "../../../src/search/index_maintenance.ts";
import { createIndexMemory, SLOT } from "../../../src/search/memory/index_memory.ts";
import { startStep, type Work } from "../../../src/runtime/pacing.ts";
import type { Hit } from "../../../src/search/query/hit.ts";
import { IndexSnapshot } from "../../../src/search/query/index_snapshot.ts";
import { QueryBudget } from "../../../src/search/query/query_budget.ts";
import { SearchRun } from "../../../src/search/query/search_run.ts";
import type { GraphStorage, SearchIndex } from "../../../src/search/search_index.ts";
import { Searches } from "../../../src/search/searches.ts";
import {
  createStoreMemory,
  entries,
  type KeyRange,
  Store,
  type StoreMemory,
} from "../../../src/store/store.ts";
import { bytesOf, seededRandom } from "../data/synthetic_vectors.ts";

const encoder = new TextEncoder(), decoder = new TextDecoder();

type Argument = string | ArrayBufferView;

/** The schema of a vector field named `v`. */
export function vectorField(
  dimensions: number,
  metric = "COSINE",
  type = "FLOAT32",
  algorithm = "FLAT",
): string {
  return `v VECTOR ${algorithm} 6 TYPE ${type} DIM ${dimensions} DISTANCE_METRIC ${metric}`;
}

export interface IndexedStoreOptions {
  readonly seed?: number;
  readonly limitBytes?: number;
  /** Options of FT.CREATE. */
  readonly options?: string;
  /** Defines the index as release 0.1 did. */
  readonly isLegacy?: boolean;
  readonly graphStorage?: GraphStorage;
  /** Replaces the random ID of the index. */
  readonly indexId?: number;
}

export class IndexedStore {
  nowMs = 1000;
  graphVectorsMin = 0;
  readonly storeMemory: StoreMemory;
  readonly store: Store;
  readonly searches: Searches;
  readonly index: SearchIndex;
  /** From 0 to 1. */
  readonly random: () => number;

  constructor(
    schema: string,
    { seed = 1, limitBytes = 2 ** 27, options = "", isLegacy, graphStorage, indexId }:
      IndexedStoreOptions = {},
  ) {
    this.storeMemory = createStoreMemory({ maxmemoryBytes: limitBytes, maxValueBytes: 2 ** 20 });
    const store = this.store = new Store(this.storeMemory);
    this.random = seededRandom(seed);
    this.searches = new Searches({
      store,
      memory: createIndexMemory(limitBytes),
      nowMs: () => this.nowMs,
      pause: () => Promise.resolve(),
      graphVectorsMin: () => this.graphVectorsMin,
      graphStorage: graphStorage ?? null,
    });
    const words = `FT.CREATE i PREFIX 1 k ${options} SCHEMA ${schema}`.split(/ +/);
    const { definition } = readDefinition(new ArgumentReader(words.map(toBytes)));
    const { id, prefixes, fields, stopwords } = definition;
    store.searches.put(
      0,
      "i",
      isLegacy
        ? encoder.encode(JSON.stringify({ id, prefixes, fields, stopwords }))
        : encodeDefinition({ ...definition, id: indexId ?? id }),
    );
    this.index = this.searches.find(0, "i")!;
    this.index.markScan(SLOT.scanned);
  }

  vector(dimensions: number, size = 1): Float32Array {
    return Float32Array.from(
      { length: dimensions },
      () => size * (this.random() + this.random() - 1),
    );
  }

  /** Replaces the hash. */
  put(name: string, values: Readonly<Record<string, Argument>>, expiresAtMs = 0): void {
    const { store } = this,
      key = keyOf(store, name),
      shard = store.shardOf(key.hash),
      hash = store.createHash();
    store.lockWrite(shard);
    entries.findKey(shard, key);
    if (!hash.prepare(shard, key, 100, expiresAtMs, this.nowMs)) throw new Error("out of memory");
    for (const [field, value] of Object.entries(values)) {
      const bytes = padded(toBytes(value)), nameView = new DataView(padded(toBytes(field)).buffer);
      hash.set(
        nameView,
        0,
        field.length,
        bytes,
        new DataView(bytes.buffer),
        0,
        bytes.length - WORD_PADDING_BYTES,
        0,
      );
    }
    hash.link(key, 0);
    store.notifyChange(shard, "hset", key);
    store.unlockWrite(shard);
  }

  remove(name: string): void {
    const { store } = this, key = keyOf(store, name), shard = store.shardOf(key.hash);
    store.lockWrite(shard);
    const ref = entries.findKey(shard, key);
    if (ref !== 0) entries.removeFound(shard, ref);
    store.notifyChange(shard, "del", key);
    store.unlockWrite(shard);
  }

  /** Does all background work. If there is a `between`, it is called at every possible pause. */
  maintain(between?: () => void): void {
    finish(pendingWork(this.searches, this.index), between);
  }

  /**
   * Runs FT.SEARCH, with `$v` for the vector. If there is a `between`, the search pauses wherever
   * it can, and that is called each time.
   */
  search(
    query: string,
    vector?: Argument,
    options = "",
    between?: () => void,
  ): { total: number; hits: Hit[] } {
    const args = [
      "FT.SEARCH",
      "i",
      query,
      "NOCONTENT",
      "DIALECT",
      "2",
      ...options.split(" ").filter(Boolean),
      "PARAMS",
      "2",
      "v",
      vector ?? "",
    ];
    const [request] = planSearch(args.map(toBytes), this.index.definition).requests;
    const budget = new QueryBudget(this.index.memory.words, 2 ** 32), hits: Hit[] = [];
    const found = new SearchRun(new IndexSnapshot(this.searches, this.index, budget), request);
    finish(forEach(found.flow, (hit) => hits.push(hit)), between);
    budget.free();
    return { total: found.total, hits: hits.slice(request.offset) };
  }

  /** The keys of the hits. */
  find(
    query: string,
    vector?: Argument,
    options = "LIMIT 0 100000",
    between?: () => void,
  ): string[] {
    return this.search(query, vector, options, between).hits.map(({ key }) => decoder.decode(key));
  }
}

function finish<Result>(work: Work<Result>, between?: () => void): Result {
  for (;; between?.()) {
    startStep(between === undefined ? Infinity : -Infinity);
    const { done, value } = work.next();
    if (done) return value;
  }
}

function toBytes(value: Argument): Uint8Array {
  return typeof value === "string" ? encoder.encode(value) : bytesOf(value);
}

function keyOf(store: Store, name: string): KeyRange {
  const bytes = padded(encoder.encode(name)), view = new DataView(bytes.buffer);
  const end = bytes.length - WORD_PADDING_BYTES;
  return { hash: store.hash(view, 0, end, 0), database: 0, view, start: 0, end };
}

function padded(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const longer = new Uint8Array(bytes.length + WORD_PADDING_BYTES);
  longer.set(bytes);
  return longer;
}
