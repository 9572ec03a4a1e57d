// What a thread's features hear of changes: the events of keys, by name, from wherever they are made.
//
// It knows no shard. `change_hook.ts` calls it where a change is made, and only while the shard counts an interest.

/** What happened to a key, by the name that Redis's keyspace notifications have for it. */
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
   * Whether a change of a key with this hash may matter to it: asked first, so that others cost little. Without it each one
   * does. `shard`: the number of the key's shard, whose lock is held.
   */
  mayWant?(shard: number, hash: number): boolean;
  /**
   * A key was changed. The lock of its shard is held: the listener notes what arises and does not wait. `key` is valid
   * during the call, `database` is numbered as the store has it. `hash`: null where the store has removed it by itself.
   */
  changed(event: ChangeEvent, database: number, key: Uint8Array, hash: number | null): void;
  /** A key is stored that was not there, `view[start..end)`; told before what has made it, and as `changed()` is. */
  added?(database: number, view: DataView, start: number, end: number): void;
  /** All keys of a database (−1: of all) are gone at once, or it has another number now; all shards are locked. */
  replaced(database: number): void;
  /** No lock is held any more: what `changed()` and `replaced()` noted is handed on. */
  unlocked(): void;
}

export class ChangeListeners {
  /** Whether something was heard since the last `unlocked()`, which is to be called then. */
  isWaiting = false;
  readonly #all = new Set<ChangeListener>();
  /** The same, for the loop that each change runs. */
  #list: readonly ChangeListener[] = [];

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  add(listener: ChangeListener): void {
    this.#all.add(listener);
    this.#list = [...this.#all];
  }

  /** Gives whether it was there. */
  delete(listener: ChangeListener): boolean {
    const isThere = this.#all.delete(listener);
    this.#list = [...this.#all];
    return isThere;
  }

  /** Whether `changed()` is to be called for such a key. */
  mayWant(shard: number, hash: number): boolean {
    const list = this.#list;
    for (let i = 0; i < list.length; i++) {
      const listener = list[i];
      if (listener.mayWant === undefined || listener.mayWant(shard, hash)) return true;
    }
    return false;
  }

  changed(event: ChangeEvent, database: number, key: Uint8Array, hash: number | null): void {
    this.isWaiting = true;
    for (const listener of this.#all) listener.changed(event, database, key, hash);
  }

  added(database: number, view: DataView, start: number, end: number): void {
    for (const listener of this.#list) listener.added?.(database, view, start, end);
  }

  replaced(database: number): void {
    if (this.isEmpty) return;
    this.isWaiting = true;
    for (const listener of this.#all) listener.replaced(database);
  }

  unlocked(): void {
    this.isWaiting = false;
    for (const listener of this.#all) listener.unlocked();
  }
}
