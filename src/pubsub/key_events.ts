// Keyspace notifications: publishes changes to keys on Redis's `__keyspace@` and `__keyevent@`
// channels, and those to hash fields on its `__subkey` channels.
// Each change that this worker makes is reported here while its shard is locked, and the
// message is sent afterwards.
import { latin1 } from "../bytes/latin1.ts";
import { createLabel, type Label, TextBuffer } from "../bytes/text_buffer.ts";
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
  "table.change": MODULE_EVENTS,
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

const KEYSPACE = createLabel("__keyspace@");
const KEYEVENT = createLabel("__keyevent@");
const SUBKEYSPACE = createLabel("__subkeyspace@");
const SUBKEYEVENT = createLabel("__subkeyevent@");
const SUBKEYSPACE_ITEM = createLabel("__subkeyspaceitem@");
const SUBKEYSPACE_EVENT = createLabel("__subkeyspaceevent@");
const AFTER_DATABASE = createLabel("__:");

/**
 * Queues a message, which consists of the channel and then the data. It must not block, and must
 * copy the message before it returns.
 */
export type EventSender = (message: TextBuffer, channelBytes: number) => void;

function bytesOf(view: DataView, start: number, end: number): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + start, end - start);
}

export class KeyEvents implements ChangeListener {
  /**
   * Keys that the store has reported as added or retyped, and whose commands have not raised their
   * event yet.
   */
  readonly #pendingEvents = new Map<string, "added" | "retyped">();
  readonly #message = new TextBuffer();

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

  /** Raises `new`. Unlike in Redis, a key that RENAME, COPY or RESTORE overwrites is not new. */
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
    const message = this.#message, classes = this.settings.eventClasses;
    if (classes & FIELDS_BY_KEY) {
      const { length } = this.#beginChannel(SUBKEYSPACE, database).append(key);
      message.text(event).text("|");
      this.#sendWithFields(length);
    }
    if (classes & FIELDS_BY_EVENT) {
      const { length } = this.#beginChannel(SUBKEYEVENT, database).text(event);
      message.number(key.length).text(":").append(key).text("|");
      this.#sendWithFields(length);
    }
    // A newline in the key would make the channel's name ambiguous.
    if (classes & FIELDS_BY_NAME && !key.includes(NEWLINE)) {
      for (const name of this.subkeys) {
        this.#beginChannel(SUBKEYSPACE_ITEM, database).append(key).text("\n").append(name);
        const { length } = message;
        this.send(message.text(event), length);
      }
    }
    if (classes & FIELDS_BY_EVENT_AND_KEY) {
      this.#beginChannel(SUBKEYSPACE_EVENT, database).text(event).text("|").append(key);
      this.#sendWithFields(message.length);
    }
    // Do not keep the buffer of a long list.
    message.clear();
  }

  /** Appends the list of fields to the message, and sends it. */
  #sendWithFields(channelBytes: number): void {
    const message = this.#message;
    this.subkeys.forEach((name, i) => {
      message.text(i > 0 ? "," : "").number(name.length).text(":").append(name);
    });
    this.send(message, channelBytes);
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
    const classes = this.settings.eventClasses;
    if ((classes & BY_KEY) !== 0) {
      const { length } = this.#beginChannel(KEYSPACE, database).append(key);
      this.send(this.#message.text(event), length);
    }
    if ((classes & BY_EVENT) !== 0) {
      const { length } = this.#beginChannel(KEYEVENT, database).text(event);
      this.send(this.#message.append(key), length);
    }
  }

  /** Starts a message with a channel's prefix, such as `__keyspace@0__:`. */
  #beginChannel(name: Label, database: number): TextBuffer {
    return this.#message.clear().label(name).number(this.#numberOf(database)).label(AFTER_DATABASE);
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
