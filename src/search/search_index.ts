// One thread's view of a search index. All its state is in shared memory, behind one readers-writer
// lock that is held for a fraction of a millisecond at a time.
import { JsonError } from "../json/json_node.ts";
import type { Store } from "../store/store.ts";
import type { Disk } from "../wal/disk/disk_interface.ts";
import { type IndexDefinition, SearchError } from "./definition.ts";
import { DocumentFilter } from "./documents/document_filter.ts";
import { DocumentParser, type ParsedDocument } from "./documents/document_parser.ts";
import type { DocumentSource } from "./documents/document_source.ts";
import { DocumentTable } from "./documents/document_table.ts";
import { IndexHeap, IndexOverflow, type MemoryAccount, UNIT_BYTES } from "./memory/index_heap.ts";
import { type IndexMemory, SLOT } from "./memory/index_memory.ts";
import { TermDictionary } from "./text/term_dictionary.ts";
import { VectorStore } from "./vectors/vector_store.ts";

const FAILURE_BYTES_MAX = (SLOT.sizeClasses - SLOT.lastFailure - 1) * 4;
const encoder = new TextEncoder(), decoder = new TextDecoder();

/** The statistics of an index. Any thread can read them. */
export interface IndexNumbers {
  readonly name: string;
  readonly database: number;
  /** The number of indexed documents. Despite the name, it includes JSON documents. */
  readonly hashes: number;
  readonly bytes: number;
  readonly searches: number;
  /** The time that workers have spent on all searches. */
  readonly searchTimeUs: number;
  /** The number of writes whose document did not fit the schema. */
  readonly failures: number;
  readonly isFilled: boolean;
}

/** A thread's access to the documents. */
export interface DocumentHost {
  readonly store: Store;
  readonly source: DocumentSource;
  nowMs(): number;
}

/** A worker's access to the graph files. It only reads them. */
export interface GraphStorage {
  readonly disk: Disk;
  /** Notifies the snapshot thread that a save is due, or else that an index may have been dropped. */
  notify(isSaveDue: boolean): void;
  log(level: "info" | "warning", text: string): void;
}

/** What an index's background work needs from its thread. */
export interface IndexHost extends DocumentHost {
  /** Null if graphs are not saved. */
  readonly graphStorage: GraphStorage | null;
  /** Resolves after other clients have been served. */
  pause(): Promise<void>;
  /** The number of vectors from which approximate indexes use a graph. 0 means never. */
  graphVectorsMin(): number;
  /**
   * Returns the latest view of the index, with all fields that FT.ALTER has added meanwhile.
   * Documents must be written through that view.
   */
  current(index: SearchIndex): SearchIndex;
}

export class SearchIndex {
  /** The key prefixes that the index covers. Empty if it covers all keys. */
  readonly prefixes: readonly Uint8Array[];
  readonly heap: IndexHeap;
  readonly dictionary: TermDictionary;
  readonly documents: DocumentTable;
  /** The vector stores, by field number. */
  readonly vectors = new Map<number, VectorStore>();
  readonly #parser: DocumentParser;
  readonly #filter: DocumentFilter | null;
  readonly #epoch: number;

  constructor(
    readonly database: number,
    readonly name: string,
    readonly definition: IndexDefinition,
    readonly memory: IndexMemory,
    readonly slot: number,
    account: MemoryAccount,
  ) {
    this.prefixes = definition.prefixes.map((prefix) => encoder.encode(prefix));
    const heap = this.heap = new IndexHeap(memory, slot, account);
    definition.fields.forEach((field, number) => {
      if (field.type === "VECTOR") {
        this.vectors.set(number, new VectorStore(heap, definition, field));
      }
    });
    this.dictionary = new TermDictionary(heap);
    this.documents = new DocumentTable(
      heap,
      this.dictionary,
      this.vectors,
      definition.fields.flatMap(({ type }, number) => type === "TEXT" ? [number] : []),
    );
    this.#parser = new DocumentParser(definition);
    const { filter } = definition;
    this.#filter = filter === undefined ? null : new DocumentFilter(filter, definition);
    this.#epoch = this.word(SLOT.id) === definition.id ? this.word(SLOT.epoch) : -1;
  }

  /** Atomically reads a word of the index's slot. */
  word(offset: number): number {
    return Atomics.load(this.memory.words, this.slot + offset);
  }

  /** False once the index has been dropped. */
  get exists(): boolean {
    return this.word(SLOT.epoch) === this.#epoch;
  }

  /** False if the index has been dropped or has overflowed. */
  get isUsable(): boolean {
    return this.exists && this.word(SLOT.isOverflowed) === 0;
  }

  /** The value of `SLOT.scanned` once all existing keys have been indexed. */
  get scanMark(): number {
    return (this.definition.scanNumber ?? 0) + 1;
  }

  get isFilled(): boolean {
    return this.word(SLOT.scanned) >= this.scanMark;
  }

  /**
   * Records that the current scan has started (`offset` is `SLOT.scanning`) or finished
   * (`SLOT.scanned`). Returns false if that was already recorded, or the index has been dropped.
   */
  markScan(offset: number): boolean {
    for (let old; this.exists && (old = this.word(offset)) < this.scanMark;) {
      const found = Atomics.compareExchange(
        this.memory.words,
        this.slot + offset,
        old,
        this.scanMark,
      );
      if (found === old) return true;
    }
    return false;
  }

  /**
   * Marks the current scan as finished without running it, for SKIPINITIALSCAN. The option is not
   * stored, so replicas and a restarted server do index the existing keys.
   */
  skipScan(): void {
    for (const offset of [SLOT.skippedScan, SLOT.scanning, SLOT.scanned]) this.markScan(offset);
  }

  get hasSkippedScan(): boolean {
    return this.word(SLOT.skippedScan) >= this.scanMark;
  }

  get numbers(): IndexNumbers {
    const counter = (offset: number) =>
      Number(Atomics.load(this.memory.counters, (this.slot + offset) / 2));
    return {
      name: this.name,
      database: this.database,
      hashes: this.documents.ids.liveCount,
      bytes: this.word(SLOT.accountUnits) * UNIT_BYTES,
      searches: counter(SLOT.queries),
      searchTimeUs: counter(SLOT.queryTimeUs),
      failures: this.word(SLOT.failures),
      isFilled: this.isFilled,
    };
  }

  countQuery(timeMs: number): void {
    const { memory: { counters }, slot } = this;
    Atomics.add(counters, (slot + SLOT.queries) / 2, 1n);
    Atomics.add(counters, (slot + SLOT.queryTimeUs) / 2, BigInt(Math.round(timeMs * 1000)));
  }

  /** The reason and the key of the last indexing failure. The index must be locked. */
  get lastFailure(): string[] {
    const bytes = this.memory.bytesAt(
      this.slot + SLOT.lastFailure + 1,
      this.word(SLOT.lastFailure),
    );
    return bytes.length === 0 ? [] : decoder.decode(bytes.slice()).split("\n", 2);
  }

  /** Whether the key matches the index's database and prefixes. Ignores the key's type. */
  covers(database: number, key: Uint8Array): boolean {
    if (database !== this.database) return false;
    for (const prefix of this.prefixes) {
      let at = 0;
      while (at < prefix.length && key[at] === prefix[at]) at++;
      if (at === prefix.length) return true;
    }
    return this.prefixes.length === 0;
  }

  // ---- the lock ---------------------------------------------------------------------------------

  /** Runs `use` under the read lock. Throws a SearchError if the index is unusable. */
  read<Result>(use: () => Result): Result {
    const { memory } = this, lock = this.slot + SLOT.lock;
    memory.lockRead(lock);
    try {
      if (this.isUsable) return use();
    } finally {
      memory.unlockRead(lock);
    }
    throw new SearchError(
      this.exists
        ? `ERR the search index ${this.name} has outgrown the memory reserved for all indexes: ` +
          "drop it, and create it again with fewer documents"
        : `ERR the search index ${this.name} was dropped during the query`,
    );
  }

  /** Like `read()`, but returns null if the index is unusable. */
  readIfUsable<Result>(use: () => Result): Result | null {
    try {
      return this.read(use);
    } catch (error) {
      if (error instanceof SearchError) return null;
      throw error;
    }
  }

  /** Runs `change` under the write lock. Does nothing if the index is unusable. */
  write(change: () => void): void {
    const { memory, slot } = this;
    memory.lockWriting(slot + SLOT.lock);
    try {
      if (this.isUsable) change();
    } catch (error) {
      if (!(error instanceof IndexOverflow)) throw error;
      // Memory ran out in the middle of the change. Empty the index and mark it as unusable,
      // because it would otherwise give wrong results.
      clearSlot(this.heap);
      Atomics.store(memory.words, slot + SLOT.isOverflowed, 1);
    } finally {
      memory.unlockWriting(slot + SLOT.lock);
    }
  }

  /** Indexes a key, or removes it if `source` is null. Its shard must be locked. */
  update(key: Uint8Array, hash: number, source: DocumentSource | null): void {
    const isDocument = source !== null && source.isJson === (this.definition.isJson ?? false);
    const parsed = isDocument && this.isUsable ? this.#parse(key, source) : null;
    this.write(() => {
      if (typeof parsed === "string") this.#noteFailure(parsed, key);
      else if (parsed !== null) return this.documents.put(key, hash, parsed, source!);
      this.documents.remove(key);
    });
  }

  /**
   * Parses a document. Returns null if the filter excludes it, or an error message if it does not
   * fit the schema.
   */
  #parse(key: Uint8Array, source: DocumentSource): ParsedDocument | string | null {
    try {
      if (this.#filter?.accepts(key, source) === false) return null;
      return this.#parser.parse(
        source,
        (field) => this.read(() => this.documents.digestOf(key, field)),
      );
    } catch (error) {
      if (error instanceof SearchError || error instanceof JsonError) return error.message;
      throw error;
    }
  }

  #noteFailure(reason: string, key: Uint8Array): void {
    const { memory, slot } = this, name = decoder.decode(key.slice(0, FAILURE_BYTES_MAX));
    const bytes = encoder.encode(`${reason}\n${name}`).subarray(0, FAILURE_BYTES_MAX);
    memory.bytesAt(slot + SLOT.lastFailure + 1, bytes.length).set(bytes);
    memory.words[slot + SLOT.lastFailure] = bytes.length;
    memory.words[slot + SLOT.failures]++;
  }
}

/** Frees an index's memory and its slot, unless the slot has been assigned again since `epoch`. */
export function releaseSlot(heap: IndexHeap, epoch: number): void {
  const { memory, slot } = heap, { words } = memory;
  memory.lockWriting(slot + SLOT.lock);
  if (Atomics.compareExchange(words, slot + SLOT.epoch, epoch, 0) === epoch && epoch !== 0) {
    clearSlot(heap);
    Atomics.store(words, slot + SLOT.id, 0);
  }
  memory.unlockWriting(slot + SLOT.lock);
}

function clearSlot(heap: IndexHeap): void {
  heap.freeAll();
  heap.words.fill(0, heap.slot + SLOT.keys, heap.slot + SLOT.end);
}
