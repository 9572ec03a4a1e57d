// Keyspace notifications: publishes changes to keys on Redis's `__keyspace@` and `__keyevent@`
// channels, and those to hash fields on its `__subkey` channels.
// Each change that this worker makes is reported here while its shard is locked, and the
// message is sent afterwards.
import { latin1, latin1Bytes } from "../bytes/latin1.ts";
import { pooledBytes } from "../bytes/pooled_arrays.ts";
import {
  BY_EVENT,
  BY_KEY,
  EVICTED_EVENTS,
  EXPIRED_EVENTS,
  FIELDS_BY_EVENT,
  FIELDS_BY_EVENT_AND_KEY,
  FIELDS_BY_KEY,
  FIELDS_BY_NAME,
  GENERIC_EVENTS,
  HASH_EVENTS,
  LIST_EVENTS,
  MISS_EVENTS,
  MODULE_EVENTS,
  NEW_EVENTS,
  OVERWRITE_EVENTS,
  SET_EVENTS,
  SORTED_SET_EVENTS,
  STREAM_EVENTS,
  STRING_EVENTS,
  TYPE_CHANGE_EVENTS,
} from "../config/event_classes.ts";
import { ProcessState, type Settings } from "../config/settings.ts";
import { DATABASE_COUNT } from "../limits.ts";
import type { ChangeEvent, ChangeListener } from "../store/store.ts";

const CLASSES: Readonly<Record<ChangeEvent, number>> = {
  append: STRING_EVENTS,
  copy_to: GENERIC_EVENTS,
  del: GENERIC_EVENTS,
  evicted: EVICTED_EVENTS,
  expire: GENERIC_EVENTS,
  expired: EXPIRED_EVENTS,
  georadiusstore: SORTED_SET_EVENTS,
  geosearchstore: SORTED_SET_EVENTS,
  hdel: HASH_EVENTS,
  hexpire: HASH_EVENTS,
  hexpired: HASH_EVENTS,
  hincrby: HASH_EVENTS,
  hincrbyfloat: HASH_EVENTS,
  hpersist: HASH_EVENTS,
  hset: HASH_EVENTS,
  incrby: STRING_EVENTS,
  incrbyfloat: STRING_EVENTS,
  "json.arrappend": MODULE_EVENTS,
  "json.arrinsert": MODULE_EVENTS,
  "json.arrpop": MODULE_EVENTS,
  "json.arrtrim": MODULE_EVENTS,
  "json.clear": MODULE_EVENTS,
  "json.del": MODULE_EVENTS,
  "json.merge": MODULE_EVENTS,
  "json.mset": MODULE_EVENTS,
  "json.numincrby": MODULE_EVENTS,
  "json.nummultby": MODULE_EVENTS,
  "json.numpowby": MODULE_EVENTS,
  "json.set": MODULE_EVENTS,
  "json.strappend": MODULE_EVENTS,
  "json.toggle": MODULE_EVENTS,
  linsert: LIST_EVENTS,
  lpop: LIST_EVENTS,
  lpush: LIST_EVENTS,
  lrem: LIST_EVENTS,
  lset: LIST_EVENTS,
  ltrim: LIST_EVENTS,
  move_from: GENERIC_EVENTS,
  move_to: GENERIC_EVENTS,
  persist: GENERIC_EVENTS,
  pfadd: STRING_EVENTS,
  rename_from: GENERIC_EVENTS,
  rename_to: GENERIC_EVENTS,
  restore: GENERIC_EVENTS,
  sadd: SET_EVENTS,
  sdiffstore: SET_EVENTS,
  rpop: LIST_EVENTS,
  rpush: LIST_EVENTS,
  set: STRING_EVENTS,
  setbit: STRING_EVENTS,
  setrange: STRING_EVENTS,
  sinterstore: SET_EVENTS,
  sortstore: LIST_EVENTS,
  spop: SET_EVENTS,
  srem: SET_EVENTS,
  sunionstore: SET_EVENTS,
  xadd: STREAM_EVENTS,
  xdel: STREAM_EVENTS,
  "xgroup-create": STREAM_EVENTS,
  "xgroup-createconsumer": STREAM_EVENTS,
  "xgroup-delconsumer": STREAM_EVENTS,
  "xgroup-destroy": STREAM_EVENTS,
  "xgroup-setid": STREAM_EVENTS,
  xsetid: STREAM_EVENTS,
  xtrim: STREAM_EVENTS,
  zadd: SORTED_SET_EVENTS,
  zdiffstore: SORTED_SET_EVENTS,
  zincr: SORTED_SET_EVENTS,
  zinterstore: SORTED_SET_EVENTS,
  zpopmax: SORTED_SET_EVENTS,
  zpopmin: SORTED_SET_EVENTS,
  zrangestore: SORTED_SET_EVENTS,
  zrem: SORTED_SET_EVENTS,
  zremrangebylex: SORTED_SET_EVENTS,
  zremrangebyrank: SORTED_SET_EVENTS,
  zremrangebyscore: SORTED_SET_EVENTS,
  zunionstore: SORTED_SET_EVENTS,
};
/** The events of commands that replace a key's whole value. */
const OVERWRITING_EVENT = /^(?:set|\w+store|rename_to|copy_to)$/;
/** The events that Redis sends before the `overwritten` event. All others come after it. */
const SENT_BEFORE_OVERWRITTEN = /^(?:rename_to|copy_to|restore)$/;
const OVERWRITE_CLASSES = OVERWRITE_EVENTS | TYPE_CHANGE_EVENTS;
const FIELD_CHANNELS = FIELDS_BY_KEY | FIELDS_BY_EVENT | FIELDS_BY_NAME | FIELDS_BY_EVENT_AND_KEY;
const NEWLINE = 10;

/** Queues a message. It must not block, and must copy both arguments before it returns. */
export type EventSender = (channel: Uint8Array, data: Uint8Array) => void;

function joined(parts: readonly (string | Uint8Array)[]): Uint8Array {
  const pieces = parts.map((part) => typeof part === "string" ? latin1Bytes(part) : part);
  const all = pooledBytes(pieces.reduce((sum, { length }) => sum + length, 0));
  pieces.reduce((at, piece) => (all.set(piece, at), at + piece.length), 0);
  return all;
}

function bytesOf(view: DataView, start: number, end: number): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + start, end - start);
}

export class KeyEvents implements ChangeListener {
  /**
   * Keys that the store has reported as added or retyped, and whose commands have not raised their
   * event yet.
   */
  readonly #pendingEvents = new Map<string, "added" | "retyped">();

  /** `subkeys` holds the fields that the current event concerns. */
  constructor(
    readonly settings: Settings,
    readonly send: EventSender,
    readonly subkeys: readonly Uint8Array[],
  ) {}

  mayWant(): boolean {
    return this.settings.eventClasses !== 0;
  }

  wantsSubkeys(): boolean {
    const classes = this.settings.eventClasses;
    return (classes & FIELD_CHANNELS) !== 0 && (classes & HASH_EVENTS) !== 0;
  }

  changed(event: ChangeEvent, database: number, key: Uint8Array): void {
    const classes = this.settings.eventClasses, own = classes & CLASSES[event];
    const overwrites = (classes & OVERWRITE_CLASSES) !== 0 && OVERWRITING_EVENT.test(event);
    const isLate = overwrites && SENT_BEFORE_OVERWRITTEN.test(event);
    if (overwrites && !isLate) this.#sendOverwrite(database, key);
    if (own !== 0) this.#send(event, database, key);
    if (own === HASH_EVENTS && this.subkeys.length > 0) this.#sendFields(event, database, key);
    if (isLate) this.#sendOverwrite(database, key);
    if (this.#pendingEvents.size > 0) this.#pendingEvents.delete(`${database} ${latin1(key)}`);
  }

  added(database: number, view: DataView, start: number, end: number): void {
    const { settings } = this;
    // Keys that are loaded at startup are not new.
    if (settings.state === ProcessState.STARTING) return;
    this.#notePending("added", database, view, start, end);
    if (settings.eventClasses & NEW_EVENTS) this.#send("new", database, bytesOf(view, start, end));
  }

  retyped(database: number, view: DataView, start: number, end: number): void {
    this.#notePending("retyped", database, view, start, end);
  }

  #notePending(
    how: "added" | "retyped",
    database: number,
    view: DataView,
    start: number,
    end: number,
  ) {
    if ((this.settings.eventClasses & OVERWRITE_CLASSES) === 0) return;
    this.#pendingEvents.set(`${database} ${latin1(bytesOf(view, start, end))}`, how);
  }

  #sendOverwrite(database: number, key: Uint8Array): void {
    const classes = this.settings.eventClasses;
    const how = this.#pendingEvents.size === 0
      ? null
      : this.#pendingEvents.get(`${database} ${latin1(key)}`);
    if (how === "added") return;
    if (classes & OVERWRITE_EVENTS) this.#send("overwritten", database, key);
    if (classes & TYPE_CHANGE_EVENTS && how === "retyped") {
      this.#send("type_changed", database, key);
    }
  }

  #sendFields(event: string, database: number, key: Uint8Array): void {
    const { subkeys } = this, classes = this.settings.eventClasses;
    const at = `@${this.#numberOf(database)}__:`;
    const list = joined(subkeys.flatMap((name, i) => [`${i > 0 ? "," : ""}${name.length}:`, name]));
    const send = (channel: (string | Uint8Array)[], data: (string | Uint8Array)[]) =>
      this.send(joined(channel), joined(data));
    if (classes & FIELDS_BY_KEY) send([`__subkeyspace${at}`, key], [`${event}|`, list]);
    if (classes & FIELDS_BY_EVENT) {
      send([`__subkeyevent${at}${event}`], [`${key.length}:`, key, "|", list]);
    }
    // A newline in the key would make the channel's name ambiguous.
    if (classes & FIELDS_BY_NAME && !key.includes(NEWLINE)) {
      for (const name of subkeys) send([`__subkeyspaceitem${at}`, key, "\n", name], [event]);
    }
    if (classes & FIELDS_BY_EVENT_AND_KEY) send([`__subkeyspaceevent${at}${event}|`, key], [list]);
  }

  /** Whether `missed()` should be called. */
  get wantsMisses(): boolean {
    return (this.settings.eventClasses & MISS_EVENTS) !== 0;
  }

  /** Reports that a read command did not find this key. */
  missed(database: number, key: Uint8Array): void {
    this.#send("keymiss", database, key);
  }

  #send(event: string, database: number, key: Uint8Array): void {
    const classes = this.settings.eventClasses, number = this.#numberOf(database);
    if ((classes & BY_KEY) !== 0) {
      this.send(joined([`__keyspace@${number}__:`, key]), latin1Bytes(event));
    }
    if ((classes & BY_EVENT) !== 0) {
      this.send(latin1Bytes(`__keyevent@${number}__:${event}`), key);
    }
  }

  replaced(): void {}

  unlocked(): void {
    if (this.#pendingEvents.size > 0) this.#pendingEvents.clear();
  }

  /** Returns the number by which clients select this database. */
  #numberOf(database: number): number {
    let number = 0;
    while (number < DATABASE_COUNT && this.settings.databaseAt(number) !== database) number++;
    return number;
  }
}
