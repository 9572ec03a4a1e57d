// A simple interface to the store for tests, with whole keys and values. Each call takes its own
// lock.
//
// It locks, stages blocks and copies as the engine does, without the optimizations.
import { copyPieces, fillPieces, joinPieces } from "../../../src/bytes/piecewise_bytes.ts";
import { decompressValue } from "../../../src/bytes/value_codec.ts";
import {
  compressed,
  createStoreMemory,
  diskReferences,
  entries,
  type KeyRange,
  LONG_VALUE_BYTES_MAX,
  record,
  type Shard,
  slotValue,
  type StagedBlock,
  Store,
  type StoreMemory,
  type ValueRange,
} from "../../../src/store/store.ts";
import type { StoreOptions } from "../../../src/store/store_memory.ts";

export type Name = string | Uint8Array;

/** The options of a write. */
export interface PutOptions {
  readonly database?: number;
  readonly expiresAtMs?: number;
  readonly clock?: number;
}

/** Tries of `append()` before it gives up on a value that others keep changing. */
const APPEND_TRIES_MAX = 100;

export class StoreAccess {
  readonly store: Store;

  constructor(readonly memory: StoreMemory) {
    this.store = new Store(memory);
  }

  key(name: Name, database = 0): KeyRange {
    const bytes = typeof name === "string" ? new TextEncoder().encode(name) : name;
    const view = new DataView(new ArrayBuffer(bytes.length + 8));
    new Uint8Array(view.buffer).set(bytes, 2);
    // In a real request, the bytes after a key are not zero.
    for (let at = bytes.length + 2; at < bytes.length + 8; at++) view.setUint8(at, 0xa5);
    const hash = this.store.hash(view, 2, bytes.length + 2, database);
    return { hash, database, view, start: 2, end: bytes.length + 2 };
  }

  shardOf(key: KeyRange): Shard {
    return this.store.shardOf(key.hash);
  }

  /** Returns false, changing nothing, if out of memory. */
  put(name: Name, value: Uint8Array, options: PutOptions = {}): boolean {
    return this.putKey(this.key(name, options.database), value, options);
  }

  putKey(key: KeyRange, value: Uint8Array, options: PutOptions = {}): boolean {
    const { store } = this, shard = this.shardOf(key);
    const expiresAtMs = options.expiresAtMs ?? 0, clock = options.clock ?? 0;
    if (value.length <= LONG_VALUE_BYTES_MAX) {
      store.lockWrite(shard);
      const isStored = entries.putString(shard, key, valueRange(value), expiresAtMs, clock);
      store.unlockWrite(shard);
      return isStored;
    }
    const block = store.stage(shard, value.length);
    if (block === null) return false;
    fillPieces(block, 0, value);
    store.lockWrite(shard);
    const made = entries.prepareStaged(shard, key, block, expiresAtMs);
    if (made !== 0) entries.linkPrepared(shard, key, made, block, clock);
    store.unlockWrite(shard);
    if (made === 0) block.discard();
    return made !== 0;
  }

  /**
   * Returns a copy of the value, or null. A block is pinned under the lock and copied outside it.
   */
  get(name: Name, nowMs = 0, database = 0): Uint8Array | null {
    return this.getKey(this.key(name, database), nowMs);
  }

  getKey(key: KeyRange, nowMs = 0, clock = 1): Uint8Array | null {
    const { store } = this, shard = this.shardOf(key);
    store.lockRead(shard);
    const ref = store.find(shard, key, nowMs, clock);
    if (ref === 0) {
      store.unlockRead(shard);
      return null;
    }
    const isOnDisk = record.hasDiskReference(shard, ref);
    if (isOnDisk || record.isEncoded(shard, ref)) {
      const stored = isOnDisk
        ? new Uint8Array(diskReferences.storedReference(shard, ref).slice().buffer)
        : compressed.storedCopy(shard, ref);
      store.unlockRead(shard);
      // A reference stands for its value.
      return isOnDisk ? stored : decompressValue(stored);
    }
    if (!record.isBlock(shard, ref)) {
      const value = joinPieces(slotValue(shard, ref), 0, record.valueBytesOf(shard, ref));
      store.unlockRead(shard);
      return value;
    }
    const block = store.pin(shard, ref);
    store.unlockRead(shard);
    const value = joinPieces(block, 0, block.lengthBytes);
    block.release();
    return value;
  }

  /** Appends to the value or creates it. Returns false, changing nothing, if out of memory. */
  append(name: Name, added: Uint8Array, nowMs = 0, database = 0): boolean {
    return this.appendKey(this.key(name, database), added, nowMs);
  }

  appendKey(key: KeyRange, added: Uint8Array, nowMs = 0): boolean {
    const { store } = this, shard = this.shardOf(key), range = valueRange(added);
    for (let tries = 0; tries < APPEND_TRIES_MAX; tries++) {
      store.lockWrite(shard);
      const ref = store.findForWrite(shard, key, nowMs);
      const oldBytes = ref === 0 ? 0 : record.valueBytesOf(shard, ref);
      const totalBytes = oldBytes + added.length;
      const isBlock = ref !== 0 && record.isBlock(shard, ref);
      if (isBlock || totalBytes <= LONG_VALUE_BYTES_MAX) {
        const isStored = ref === 0
          ? entries.putString(shard, key, range, 0, 0)
          : entries.appendString(shard, key, ref, range, null);
        store.unlockWrite(shard);
        return isStored;
      }
      store.unlockWrite(shard);
      const block = store.stage(shard, totalBytes);
      if (block === null) return false;
      fillPieces(block, oldBytes, added);
      const linked = this.#linkAppended(shard, key, nowMs, oldBytes, range, block);
      if (linked !== null) return linked;
    }
    throw new Error(`a value changed ${APPEND_TRIES_MAX} times under an append`);
  }

  /**
   * Returns null, having freed the block, if the value has changed its length or form meanwhile.
   */
  #linkAppended(
    shard: Shard,
    key: KeyRange,
    nowMs: number,
    oldBytes: number,
    range: ValueRange,
    block: StagedBlock,
  ): boolean | null {
    const { store } = this;
    store.lockWrite(shard);
    const ref = store.findForWrite(shard, key, nowMs);
    const nowBytes = ref === 0 ? 0 : record.valueBytesOf(shard, ref);
    let isStored: boolean | null = null;
    if (nowBytes === oldBytes && (ref === 0 || !record.isBlock(shard, ref))) {
      if (ref === 0) {
        const made = entries.prepareStaged(shard, key, block, 0);
        if (made !== 0) entries.linkPrepared(shard, key, made, block, 0);
        isStored = made !== 0;
      } else {
        copyPieces(slotValue(shard, ref), block, oldBytes);
        isStored = entries.appendString(shard, key, ref, range, block);
      }
    }
    store.unlockWrite(shard);
    if (isStored !== true) block.discard();
    return isStored;
  }

  /** Whether there was something to remove. */
  remove(name: Name, nowMs = 0, database = 0): boolean {
    return this.removeKey(this.key(name, database), nowMs);
  }

  removeKey(key: KeyRange, nowMs = 0): boolean {
    const { store } = this, shard = this.shardOf(key);
    store.lockWrite(shard);
    const ref = store.findForWrite(shard, key, nowMs);
    if (ref !== 0) entries.removeFound(shard, ref);
    store.unlockWrite(shard);
    return ref !== 0;
  }

  expire(name: Name, expiresAtMs: number, nowMs = 0, database = 0): boolean {
    const { store } = this, key = this.key(name, database), shard = this.shardOf(key);
    store.lockWrite(shard);
    const ref = store.findForWrite(shard, key, nowMs);
    if (ref !== 0) entries.setExpiry(shard, ref, expiresAtMs);
    store.unlockWrite(shard);
    return ref !== 0;
  }
}

/** Creates a store with a fixed hash seed. */
export function openStore(options: Partial<StoreOptions> = {}): StoreAccess {
  return new StoreAccess(createStoreMemory({
    maxmemoryBytes: 16 * 2 ** 20,
    maxValueBytes: 2 ** 20,
    hashKey: [0x1234567, 0x89abcde],
    ...options,
  }));
}

export function valueRange(value: Uint8Array): ValueRange {
  const bytes = new Uint8Array(value.length + 4);
  bytes.set(value, 1);
  return { bytes, view: new DataView(bytes.buffer), start: 1, end: value.length + 1 };
}

export interface Random {
  /** An integer from 0 to n − 1. */
  below(n: number): number;
  bytes(n: number): Uint8Array;
}

/** Returns a seeded random generator (mulberry32). */
export function randomFrom(seed: number): Random {
  let state = seed | 0;
  const next = () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return (mixed ^ (mixed >>> 14)) >>> 0;
  };
  return {
    below: (n) => Math.floor(next() / 2 ** 32 * n),
    bytes: (n) => {
      const bytes = new Uint8Array(n);
      for (let i = 0; i < n; i++) bytes[i] = next();
      return bytes;
    },
  };
}
