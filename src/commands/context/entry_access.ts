// How a running command reaches the entries of its keys to change them, whatever their type; under the shard's lock.
//
// What lists, sets, sorted sets and streams have in common is here, too: looking one up, and ending a change of it.
import { OUT_OF_MEMORY, WRONG_TYPE } from "../error_replies.ts";
import type { EffectSink } from "../../wal/effects.ts";
import {
  type ChangeEvent,
  entries,
  INLINE_VALUE_BYTES_MAX,
  record,
  type Shard,
  type Store,
} from "../../store/store.ts";
import { StringReading } from "./string_reading.ts";
import type { TtlPolicy } from "./ttl_policy.ts";

/** Beside a value, the log has keys: also that one is gone, where it is moved. */
const LOG_BYTES_BESIDE = 64;
/** Without lock, a walk goes over so many elements at most: what says how many there are may be torn. */
export const UNLOCKED_WALK_MAX = 256;
/** Parts of a large collection are of many sizes while it grows, and each size takes pages of its own. */
const PART_CLASSES_BYTES = 1_048_576;

export class EntryAccess extends StringReading {
  /** The stamp that changes leave on entries. */
  accessClock = 0;
  /** Set, with `isOutOfMemory`, when the change's effects need so much room in the log, to be asked for without lock. */
  needsLogBytes = 0;
  /** With `isOutOfMemory`: about how much memory is needed at once; 0: little. */
  wantedBytes = 0;
  readonly #ttl: TtlPolicy;

  constructor(store: Store, readonly effects: EffectSink | null, ttl: TtlPolicy) {
    super(store);
    this.#ttl = ttl;
  }

  // ---- changing; under the lock ---------------------------------------------------------------------

  /** As `find()`, and removes what has expired. Counts nothing. */
  findForChange(index: number): number {
    if (this.targetIndex === 0) {
      const at = this.first + index, shard = this.store.shardOf(this.batch.argHash[at]);
      const ref = this.findHinted(shard, at);
      if (ref === 0 || !record.hasExpiry(shard, ref)) {
        this.shard = shard;
        return this.ref = ref;
      }
    }
    const key = this.key(index);
    this.shard = this.store.shardOf(key.hash);
    this.ref = this.store.findForChange(this.shard, key, this.nowMs);
    return this.ref;
  }

  /**
   * When the key at argument `keyIndex` expires if it is stored now by a command that leaves that open, 0 for never:
   * what `--default-ttl` and `--ttl-rule` say.
   */
  openExpiry(keyIndex: number): number {
    if (!this.#ttl.givesTimes) return 0;
    const at = this.first + keyIndex, { bytes, argStart, argEnd } = this.batch;
    return this.#ttl.expiresAtMs(bytes, argStart[at], argEnd[at], this.nowMs);
  }

  /** The moment that a time to live comes to which a command named: with the jitter of `--ttl-jitter`. */
  spreadExpiry(expiresAtMs: number): number {
    return this.#ttl.spread(expiresAtMs, this.nowMs);
  }

  /**
   * The key at argument `keyIndex` was changed: its watches and all who listen for events learn of it. What stores, removes
   * or expires entries here does so itself, unless it says that this is left to the handler.
   */
  tell(event: ChangeEvent, keyIndex: number): void {
    const isTarget = this.targetIndex !== 0 && keyIndex === this.targetIndex;
    const hash = isTarget ? this.targetHash : this.batch.argHash[this.first + keyIndex];
    const shard = this.store.shardOf(hash);
    if (this.store.isObserved(shard)) this.store.tellChange(shard, event, this.key(keyIndex));
  }

  /**
   * Whether the log has room for a value of `bytes` that is not among the arguments; if not, the command runs again once it
   * has, or the error is the reply: return without one. To be asked before anything is changed.
   */
  hasLogRoom(bytes: number): boolean {
    if (this.effects === null) return true;
    const keyBytes = this.argLength(1) + this.argLength(2) + LOG_BYTES_BESIDE;
    if (this.effects.hasRoomFor(bytes + keyBytes)) return true;
    // Within EXEC nothing can be waited for any more; room was asked for before.
    if (this.isInTransaction) this.reply.error(OUT_OF_MEMORY);
    else {
      this.isOutOfMemory = true;
      this.needsLogBytes = bytes;
    }
    return false;
  }

  /** Removes what `findForChange()` found. */
  remove(keyIndex: number, event: ChangeEvent = "del"): void {
    this.store.beginUnloggedChange();
    entries.removeFound(this.shard, this.ref);
    if (this.effects !== null) this.effects.remove(this.shard.number, this.key(keyIndex));
    this.tell(event, keyIndex);
    this.store.endUnloggedChange();
  }

  /** Sets when the record found expires, 0 for never; false: no memory, return without reply. */
  setExpiry(keyIndex: number, expiresAtMs: number): boolean {
    this.store.beginUnloggedChange();
    const ref = entries.setExpiry(this.shard, this.ref, expiresAtMs);
    if (ref === 0) {
      this.isOutOfMemory = true;
      return false;
    }
    this.ref = ref;
    if (this.effects !== null) {
      this.effects.expire(this.shard.number, this.key(keyIndex), expiresAtMs);
    }
    this.tell(expiresAtMs === 0 ? "persist" : "expire", keyIndex);
    this.store.endUnloggedChange();
    return true;
  }

  // ---- collections ----------------------------------------------------------------------------------

  /**
   * `find()` of a value of this type: −1 if the key holds another one, and then the error is the reply. `shard` and `ref` say
   * where it is.
   */
  findOfType(index: number, type: number): number {
    const ref = this.find(index);
    return ref === 0 || this.type === type ? ref : this.#failWrongType();
  }

  /** `findForChange()`, likewise. */
  findOfTypeForChange(index: number, type: number): number {
    const ref = this.findForChange(index);
    return ref === 0 || this.type === type ? ref : this.#failWrongType();
  }

  #failWrongType(): number {
    this.reply.error(WRONG_TYPE);
    return -1;
  }

  /** Whether so many elements may be walked over now; if not, the handler runs again under the lock: return without reply. */
  mayWalk(elements: number): boolean {
    if (this.isLocked || elements <= UNLOCKED_WALK_MAX) return true;
    this.needsLock = true;
    return false;
  }

  /** There is no memory for a change of a collection that takes about so many bytes: return without reply. */
  wantMemory(bytes: number): false {
    this.isOutOfMemory = true;
    this.wantedBytes = bytes > INLINE_VALUE_BYTES_MAX ? bytes + PART_CLASSES_BYTES : bytes;
    return false;
  }

  /** The collection at this slot of the index has changed, and is still there. */
  noteChanged(shard: Shard, slot: number, ref: number): void {
    this.ref = ref;
    shard.slot = slot;
    this.store.noteAccess(shard, slot, this.accessClock);
  }

  /** The collection at this slot was made for the key: logs it as a whole. */
  logMade(keyIndex: number, shard: Shard, slot: number, ref: number): void {
    this.shard = shard;
    this.ref = ref;
    shard.slot = slot;
    if (this.effects !== null) this.effects.put(shard.number, this.key(keyIndex));
    this.store.endUnloggedChange();
  }

  /** Removes the collection at this slot, whose last elements have gone by `event`; null: the handler tells the events. */
  removeEmpty(
    keyIndex: number,
    shard: Shard,
    slot: number,
    ref: number,
    event: ChangeEvent | null,
  ): void {
    this.store.beginUnloggedChange();
    entries.removeAt(shard, slot, ref);
    this.ref = 0;
    if (this.effects !== null) this.effects.remove(shard.number, this.key(keyIndex));
    this.store.endUnloggedChange();
    if (event === null) return;
    this.tell(event, keyIndex);
    this.tell("del", keyIndex);
  }
}
