// Keyspace events, and one thread's listeners for them.
//
// `change_hook.ts` calls the listeners, but only while someone is interested in the shard's changes
// (see `interests.ts`).

/** An event's name, as in Redis's keyspace notifications. */
export type ChangeEvent =
  | "append"
  | "copy_to"
  | "del"
  | "evicted"
  | "expire"
  | "expired"
  | "georadiusstore"
  | "geosearchstore"
  | "hdel"
  | "hexpire"
  | "hexpired"
  | "hincrby"
  | "hincrbyfloat"
  | "hpersist"
  | "hset"
  | "incrby"
  | "incrbyfloat"
  | "json.arrappend"
  | "json.arrinsert"
  | "json.arrpop"
  | "json.arrtrim"
  | "json.clear"
  | "json.del"
  | "json.merge"
  | "json.mset"
  | "json.numincrby"
  | "json.nummultby"
  | "json.numpowby"
  | "json.set"
  | "json.strappend"
  | "json.toggle"
  | "table.change"
  | "linsert"
  | "lpop"
  | "lpush"
  | "lrem"
  | "lset"
  | "ltrim"
  | "move_from"
  | "move_to"
  | "persist"
  | "pfadd"
  | "rename_from"
  | "rename_to"
  | "restore"
  | "sadd"
  | "sdiffstore"
  | "rpop"
  | "rpush"
  | "set"
  | "setbit"
  | "setrange"
  | "sinterstore"
  | "sortstore"
  | "spop"
  | "srem"
  | "sunionstore"
  | "xadd"
  | "xdel"
  | "xgroup-create"
  | "xgroup-createconsumer"
  | "xgroup-delconsumer"
  | "xgroup-destroy"
  | "xgroup-setid"
  | "xsetid"
  | "xtrim"
  | "zadd"
  | "zdiffstore"
  | "zincr"
  | "zinterstore"
  | "zpopmax"
  | "zpopmin"
  | "zrangestore"
  | "zrem"
  | "zremrangebylex"
  | "zremrangebyrank"
  | "zremrangebyscore"
  | "zunionstore";

export interface ChangeListener {
  /**
   * A cheap filter that runs before `changed()`. Returns whether keys with this hash may matter to
   * the listener; by default all do. `shard` is the number of the key's shard, which is locked.
   */
  mayWant?(shard: number, hash: number): boolean;
  /**
   * Called when a key changes. Its shard is locked, so the listener must only queue work, and never
   * wait. `key` is valid only during the call. `database` is the store's internal number. `hash` is
   * null if the store itself expired or evicted the key.
   */
  changed(event: ChangeEvent, database: number, key: Uint8Array, hash: number | null): void;
  /** Called for a new key, `view[start..end)`, under the lock and before `changed()`. */
  added?(database: number, view: DataView, start: number, end: number): void;
  /** Called like `added()` when a key's value is replaced by one of another type. */
  retyped?(database: number, view: DataView, start: number, end: number): void;
  /** Called when RENAME has moved the keys with this hash out of a shard, which is still locked. */
  left?(shard: number, hash: number): void;
  /** Whether this listener reads `ChangeListeners.subkeys`. */
  wantsSubkeys?(): boolean;
  /** Called when a database (−1 for all) is flushed or swapped. All shards are locked. */
  replaced(database: number): void;
  /** Called once no lock is held, to do the work that `changed()` and `replaced()` queued. */
  unlocked(): void;
}

export class ChangeListeners {
  /** Whether an event has occurred since the last `unlocked()`, which must then be called. */
  hasPendingEvents = false;
  /** The hash fields that the next event concerns. Filled only if `wantsSubkeys()`. */
  readonly subkeys: Uint8Array[] = [];
  readonly #all = new Set<ChangeListener>();
  /** The same listeners as an array, which is faster to iterate on each change. */
  #list: readonly ChangeListener[] = [];

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  add(listener: ChangeListener): void {
    this.#all.add(listener);
    this.#list = [...this.#all];
  }

  /** Returns whether the listener was registered. */
  delete(listener: ChangeListener): boolean {
    const exists = this.#all.delete(listener);
    this.#list = [...this.#all];
    return exists;
  }

  /** Returns whether any listener may want changes of keys with this hash. */
  mayWant(shard: number, hash: number): boolean {
    const list = this.#list;
    for (let i = 0; i < list.length; i++) {
      const listener = list[i];
      if (listener.mayWant === undefined || listener.mayWant(shard, hash)) return true;
    }
    return false;
  }

  changed(event: ChangeEvent, database: number, key: Uint8Array, hash: number | null): void {
    this.hasPendingEvents = true;
    for (const listener of this.#all) listener.changed(event, database, key, hash);
    if (this.subkeys.length > 0) this.subkeys.length = 0;
  }

  added(database: number, view: DataView, start: number, end: number): void {
    for (const listener of this.#list) listener.added?.(database, view, start, end);
  }

  retyped(database: number, view: DataView, start: number, end: number): void {
    for (const listener of this.#list) listener.retyped?.(database, view, start, end);
  }

  left(shard: number, hash: number): void {
    for (const listener of this.#list) listener.left?.(shard, hash);
  }

  wantsSubkeys(): boolean {
    return this.#list.some((listener) => listener.wantsSubkeys?.());
  }

  replaced(database: number): void {
    if (this.isEmpty) return;
    this.hasPendingEvents = true;
    for (const listener of this.#all) listener.replaced(database);
  }

  unlocked(): void {
    this.hasPendingEvents = false;
    for (const listener of this.#all) listener.unlocked();
  }
}
