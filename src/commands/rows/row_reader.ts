// Incremental read of the same fields of many local hashes. Each row is read atomically.
import { READ_TRIES_MAX } from "../../limits.ts";
import {
  FieldSelection,
  type Hash,
  type KeyPrefetcher,
  type KeyRange,
  record,
  type Shard,
  type Store,
  TYPE_HASH,
} from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { MISSING, UNREADABLE } from "../context/matrix_reply.ts";
import type { RowCall } from "./row_call.ts";
import { NEEDS_LOCK, NEEDS_MEMORY, type RowOutput } from "./row_output.ts";

/** Keys are looked up in groups of this size, so that their cache misses overlap. */
const GROUP_KEYS = 32;
/** A step reads no further row after this many values or bytes. */
const STEP_VALUES_MAX = 8192;
const STEP_BYTES_MAX = 262_144;
const GROUP_INDEXES = Int32Array.from({ length: GROUP_KEYS }, (_, i) => i);

/** No step is interrupted, so all readers of a thread share these. */
const groupHashes = new Int32Array(GROUP_KEYS);
const groupSlots = new Int32Array(GROUP_KEYS);
const cursors = new WeakMap<Store, { readonly hash: Hash; readonly prefetcher: KeyPrefetcher }>();

function createCursors(store: Store): { hash: Hash; prefetcher: KeyPrefetcher } {
  return { hash: store.createHash(), prefetcher: store.createPrefetcher(GROUP_KEYS) };
}

/** The hashes and fields to read. */
export type RowSource = Pick<RowCall, "keys" | "fields" | "hashes" | "keyCount" | "fieldCount">;
/** The part of an output that receives the rows. */
export type RowSink = Pick<
  RowOutput,
  "variableBytes" | "beginRow" | "addRow" | "addEmptyRow" | "undoRow"
>;
type ReaderContext = Pick<CommandContext, "store" | "readClock" | "isInTransaction">;

export class RowReader {
  /** The number of rows that have been read. */
  rowCount: number = 0;

  readonly #store: Store;
  readonly #call: RowSource;
  readonly #output: RowSink;
  readonly #prefetcher: KeyPrefetcher;
  readonly #fields: FieldSelection;
  readonly #key: KeyRange;
  readonly #stamp: number;
  /** A transaction holds its keys' locks, so that no lock-free read could be validated. */
  readonly #triesMax: number;
  #nowMs: number = 0;

  /** `onRow` receives each key's index, status and database. */
  constructor(
    { store, readClock, isInTransaction }: ReaderContext,
    call: RowSource,
    output: RowSink,
    readonly onRow: (index: number, status: number, database: number) => void,
  ) {
    const { hash, prefetcher } = cursors.getOrInsertComputed(store, createCursors);
    const { view } = call.keys;
    this.#store = store;
    this.#call = call;
    this.#output = output;
    this.#prefetcher = prefetcher;
    this.#fields = new FieldSelection(hash, call.fields);
    this.#key = { hash: 0, database: 0, view, start: 0, end: 0, slotHint: 0 };
    this.#stamp = readClock;
    this.#triesMax = isInTransaction ? 0 : READ_TRIES_MAX;
  }

  /** Starts at the first row. The call's keys must be hashed for `database`. */
  start(database: number): void {
    this.rowCount = 0;
    this.#key.database = database;
  }

  /** Reads the next rows, as far as the output has memory for them. Returns true after the last. */
  step(nowMs: number): boolean {
    const { keys: { starts, ends }, hashes, fieldCount, keyCount } = this.#call;
    const output = this.#output;
    const key = this.#key;
    const first = this.rowCount;
    const count = Math.min(GROUP_KEYS, Math.ceil(STEP_VALUES_MAX / fieldCount), keyCount - first);
    const bytesMax = output.variableBytes + STEP_BYTES_MAX;
    this.#nowMs = nowMs;
    for (let i = 0; i < count; i++) groupHashes[i] = hashes[first + i];
    this.#prefetcher.prefetchRecords(groupHashes, groupSlots, GROUP_INDEXES, count);
    for (let i = 0; i < count; i++) this.#prefetcher.prefetchValue(groupHashes[i], groupSlots[i]);
    for (let i = 0; i < count && output.variableBytes < bytesMax; i++) {
      key.hash = groupHashes[i];
      key.slotHint = groupSlots[i];
      key.start = starts[first + i];
      key.end = ends[first + i];
      output.beginRow();
      const status = this.#readAtomically();
      if (status === NEEDS_MEMORY) {
        output.undoRow();
        break;
      }
      this.onRow(this.rowCount++, status, key.database);
    }
    return this.rowCount === keyCount;
  }

  /** Reads the current key: first without a lock, and then with it. */
  #readAtomically(): number {
    const store = this.#store;
    for (let tries = 0; tries < this.#triesMax; tries++) {
      const { version } = store.placements;
      const shard = store.shardOf(this.#key.hash);
      const begun = store.beginRead(shard);
      if ((begun & 1) !== 0) continue;
      const status = this.#readUnlocked(shard);
      const isValid = store.validateKeyRead(shard, begun, version);
      if (isValid && status !== NEEDS_LOCK) return status;
      this.#output.undoRow();
      if (isValid) break;
      this.#fields.forgetSchemas();
    }
    const shard = store.lockKeyRead(this.#key.hash);
    try {
      return this.#read(shard, true);
    } finally {
      store.unlockRead(shard);
    }
  }

  /** Torn data can cause an exception. Under the lock, it is a real fault. */
  #readUnlocked(shard: Shard): number {
    try {
      return this.#read(shard, false);
    } catch {
      return NEEDS_LOCK;
    }
  }

  #read(shard: Shard, isLocked: boolean): number {
    const output = this.#output;
    const fields = this.#fields;
    const { hash } = fields;
    const ref = this.#store.find(shard, this.#key, this.#nowMs, this.#stamp);
    if (ref === 0) return output.addEmptyRow(this.rowCount, MISSING);
    if (record.typeOf(shard, ref) !== TYPE_HASH) {
      return output.addEmptyRow(this.rowCount, UNREADABLE);
    }
    hash.open(shard, ref, this.#nowMs);
    if (hash.isDue) {
      if (!isLocked) return NEEDS_LOCK;
      if (!hash.hasLiveField()) return output.addEmptyRow(this.rowCount, MISSING);
    }
    fields.open();
    return output.addRow(this.rowCount, fields, isLocked);
  }
}
