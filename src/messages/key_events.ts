// Keyspace notifications: publishes changes to keys on Redis's `__keyspace@` and `__keyevent@`
// channels. Each change that this worker makes is reported here while its shard is locked, and the
// message is sent afterwards.
import {
  BY_EVENT,
  BY_KEY,
  EVICTED_EVENTS,
  EXPIRED_EVENTS,
  GENERIC_EVENTS,
  HASH_EVENTS,
  LIST_EVENTS,
  MISS_EVENTS,
  MODULE_EVENTS,
  NEW_EVENTS,
  SET_EVENTS,
  SORTED_SET_EVENTS,
  STREAM_EVENTS,
  STRING_EVENTS,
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
const encoder = new TextEncoder();

/** Queues a message. It must not block, and must copy both arguments before it returns. */
export type EventSender = (channel: Uint8Array, data: Uint8Array) => void;

export class KeyEvents implements ChangeListener {
  constructor(readonly settings: Settings, readonly send: EventSender) {}

  mayWant(): boolean {
    return this.settings.eventClasses !== 0;
  }

  changed(event: ChangeEvent, database: number, key: Uint8Array): void {
    const classes = this.settings.eventClasses;
    if ((classes & CLASSES[event]) !== 0) this.#send(event, database, key);
  }

  added(database: number, view: DataView, start: number, end: number): void {
    const { settings } = this;
    // Keys that are loaded at startup are not new.
    if ((settings.eventClasses & NEW_EVENTS) === 0 || settings.state === ProcessState.STARTING) {
      return;
    }
    this.#send("new", database, new Uint8Array(view.buffer, view.byteOffset + start, end - start));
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
      const prefix = encoder.encode(`__keyspace@${number}__:`);
      const channel = new Uint8Array(prefix.length + key.length);
      channel.set(prefix);
      channel.set(key, prefix.length);
      this.send(channel, encoder.encode(event));
    }
    if ((classes & BY_EVENT) !== 0) {
      this.send(encoder.encode(`__keyevent@${number}__:${event}`), key);
    }
  }

  replaced(): void {}

  unlocked(): void {}

  /** Returns the number by which clients select this database. */
  #numberOf(database: number): number {
    let number = 0;
    while (number < DATABASE_COUNT && this.settings.databaseAt(number) !== database) number++;
    return number;
  }
}
