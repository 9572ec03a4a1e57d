// A simple interface to the store's hashes for tests. Each call takes its own lock.
import {
  entries,
  type Hash,
  type KeyRange,
  NameReader,
  record,
  type Shard,
  TYPE_HASH,
} from "../../../src/store/store.ts";
import { valueOf } from "./hash_model.ts";
import { type StoreAccess, valueRange } from "./store_access.ts";

/** A field, with its name as text. */
export interface HashField {
  readonly name: string;
  readonly value: Uint8Array;
  readonly expiresAtMs: number;
}

/** A hash's fields by name, in scan order. */
export type HashFields = Map<string, { readonly value: Uint8Array; readonly expiresAtMs: number }>;

export class StoreHashes {
  readonly #hash: Hash;
  readonly #names = new NameReader();

  constructor(readonly access: StoreAccess) {
    this.#hash = access.store.createHash();
  }

  /** Replaces the key's value with a hash of these fields. Returns false if out of memory. */
  put(key: KeyRange, fields: readonly HashField[], expiresAtMs = 0): boolean {
    return this.#changing(key, (shard) => {
      const hash = this.#hash;
      if (!hash.prepare(shard, key, 0, expiresAtMs, 0)) return false;
      for (const field of fields) {
        if (this.#set(field)) continue;
        hash.discard();
        return false;
      }
      hash.link(key, 0);
      return true;
    });
  }

  /** Sets fields of an existing hash. Returns false if out of memory. */
  set(key: KeyRange, fields: readonly HashField[]): boolean {
    return this.#changing(key, (shard) => {
      this.#openForWrite(shard, key);
      return fields.every((field) => this.#set(field));
    });
  }

  /**
   * Removes fields of an existing hash, and the key if none remain. Returns the remaining count.
   */
  remove(key: KeyRange, names: readonly string[]): number {
    return this.#changing(key, (shard) => {
      const hash = this.#hash;
      this.#openForWrite(shard, key);
      for (const name of names) {
        const { view, start, end } = nameRange(name);
        hash.remove(view, start, end);
      }
      const left = hash.fieldCount;
      if (left === 0) entries.removeAt(shard, hash.slot, hash.ref);
      return left;
    });
  }

  /** Sets a field's expiry time, where 0 means none. Returns whether the field exists. */
  expire(key: KeyRange, name: string, expiresAtMs: number): boolean {
    return this.#changing(key, (shard) => {
      this.#openForWrite(shard, key);
      const { view, start, end } = nameRange(name);
      return this.#hash.setExpiry(view, start, end, expiresAtMs) > 0 && this.#hash.storeTimes();
    });
  }

  /**
   * Returns the fields that have not expired at `nowMs` (all for 0), or null if there is no hash.
   */
  get(key: KeyRange, nowMs = 0): HashFields | null {
    const { access: { store } } = this, shard = store.shardOf(key.hash), hash = this.#hash;
    store.lockRead(shard);
    const ref = entries.findKey(shard, key);
    const found: HashFields = new Map();
    const isHash = ref !== 0 && record.typeOf(shard, ref) === TYPE_HASH;
    if (isHash) {
      hash.open(shard, ref, nowMs);
      for (hash.rewind(); hash.next();) {
        const { nameWord, nameBytes, expiresAtMs } = hash.location;
        const names = this.#names, { u8 } = names.read(hash.nameBank, nameWord, nameBytes);
        const name = u8.slice(names.start, names.end);
        found.set(new TextDecoder().decode(name), { value: valueOf(hash), expiresAtMs });
      }
    }
    store.unlockRead(shard);
    return isHash ? found : null;
  }

  #set({ name, value, expiresAtMs }: HashField): boolean {
    const from = nameRange(name), to = valueRange(value);
    return this.#hash.set(
      from.view,
      from.start,
      from.end,
      to.bytes,
      to.view,
      to.start,
      to.end,
      expiresAtMs,
    ) >= 0;
  }

  #openForWrite(shard: Shard, key: KeyRange): void {
    const ref = entries.findKey(shard, key);
    if (ref === 0 || record.typeOf(shard, ref) !== TYPE_HASH) throw new Error("no hash is there");
    this.#hash.openForWrite(shard, ref, shard.slot, key.hash, 0);
  }

  #changing<T>(key: KeyRange, change: (shard: Shard) => T): T {
    const { store } = this.access, shard = store.shardOf(key.hash);
    store.lockWrite(shard);
    try {
      return change(shard);
    } finally {
      store.unlockWrite(shard);
    }
  }
}

/** Returns a field name as a range, as in a request. */
export function nameRange(name: string): { view: DataView; start: number; end: number } {
  return valueRange(new TextEncoder().encode(name));
}
