// What commands did to the entries: the seam between the running of commands and whoever records changes.

/** A key in memory that is readable to 3 bytes past its end, and the database it lies in, whatever number that has. */
export interface KeyBytes {
  readonly database: number;
  readonly view: DataView;
  readonly start: number;
  readonly end: number;
}

/** The same as it lies in a request, with its hash. */
export interface EffectKey extends KeyBytes {
  readonly hash: number;
}

/** Absolute times. 0 means none. */
export interface EffectDeadlines {
  readonly expiresAtMs: number;
  readonly softEndsAtMs: number;
  readonly ageEndsAtMs: number;
}

/**
 * Told of each change while the shard is still locked, in the order of memory; all calls between two of `publish()`
 * are one group. A key is valid only during the call. `put` finds in memory what is to be
 * recorded, so that effects are absolute.
 */
export interface EffectSink {
  /** The key has a new value, or a new length of it. */
  put(shardNumber: number, key: EffectKey): void;
  /**
   * `put()` of a string that is what the command brought, as the only change that it makes, outside of transactions: it
   * may become a group of its own, so that nothing has to be looked up or gathered. Views are readable to 3 bytes past
   * an end.
   */
  putString(
    database: number,
    keyView: DataView,
    keyStart: number,
    keyEnd: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void;
  /** The same of a string that has zeros before its bytes `[from, to)`, which are its last. */
  putEnd(shardNumber: number, key: EffectKey, from: number, to: number): void;
  /** Bytes `[from, to)` of a value that was there before have changed; what it grew by ends at `to`. */
  range(shardNumber: number, key: EffectKey, from: number, to: number): void;
  remove(shardNumber: number, key: EffectKey): void;
  expire(shardNumber: number, key: EffectKey, expiresAtMs: number): void;
  deadlines(shardNumber: number, key: EffectKey, deadlines: EffectDeadlines): void;
  /**
   * An effect of this kind on `count` elements of a value that was there before, above 0; as many calls of `field()`,
   * `fieldName()`, `memberScore()` or `fieldExpiry()` follow, as the kind's elements are made. What creates the value is a `put` instead,
   * and what takes its last element a `remove`.
   */
  elements(kind: number, key: EffectKey, count: number): void;
  /** One of them, with the moment at which it expires now, in ms since 1970, 0 for never. */
  field(
    nameView: DataView,
    nameStart: number,
    nameEnd: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void;
  /** `field()` whose value is in a block of the store, which is pinned for the log and so stays as it is. */
  fieldInBlock(
    nameView: DataView,
    nameStart: number,
    nameEnd: number,
    expiresAtMs: number,
    shardNumber: number,
    firstPage: number,
    lengthBytes: number,
  ): void;
  fieldName(view: DataView, start: number, end: number): void;
  /** One of them, where the kind has ranges: from one number to another. */
  numberRange(first: number, last: number): void;
  /** So many elements of a list that was there before, from place `from` on, are new or have other bytes. */
  listElements(shardNumber: number, key: EffectKey, from: number, count: number): void;
  /** One of them, with its score. */
  memberScore(view: DataView, start: number, end: number, score: number): void;
  /** One of them, of a stream: a row's name, which is ASCII, and `bytes[0..end)`; or the names of the first and the last one. */
  streamRow(name: string, bytes: Uint8Array, end: number): void;
  /** The same with a name that is bytes, `name[0..nameEnd)`. */
  namedRow(name: Uint8Array, nameEnd: number, bytes: Uint8Array, end: number): void;
  /** One of them; 0: it never expires. */
  fieldExpiry(view: DataView, start: number, end: number, expiresAtMs: number): void;
  /** All entries of a database are gone, or of all databases (−1). */
  flush(database: number): void;
  /** By number, which database a client means by it: the whole table, after SWAPDB. */
  databases(table: Uint8Array): void;
  /** A library of functions is there now, or without code: is not. */
  library(name: Uint8Array, code: Uint8Array): void;
  /** A search index is there now, or without definition: is not. */
  searchIndex(database: number, name: Uint8Array, definition: Uint8Array): void;
  /**
   * Whether a put of at most so many bytes finds room now, with the shard locked. False: it needs more than was taken
   * for its command, and is to be tried again once that was asked for with nothing locked.
   */
  hasRoomFor(boundBytes: number): boolean;
  /** Called before the locks are released: what was told since the last call is one group, all or none of it. */
  publish(): void;
}

/** A sink that keeps what it is told, and so has to have room for it beforehand. */
export interface EffectLog extends EffectSink {
  /**
   * Makes sure of room for effects of at most so many bytes; false: wait for `whenRoom()`, holding nothing.
   * `referredBytes`: large values that take no room in memory, and space on the disk.
   */
  admit(boundBytes: number, nowMs: number, referredBytes?: number): boolean;
  /**
   * Whether there is room for `boundBytes` at once, beside what is told already, and `keptBytes` for a group that comes
   * after it.
   */
  admitBeside(keptBytes: number, boundBytes: number, nowMs: number): boolean;
  /** The same with shards held, where nothing can be awaited. It fails only if the reserved memory is exhausted. */
  admitHeld(boundBytes: number): boolean;
  /**
   * All that is told until `publish()` is one group, for a transaction or a script; called before each of its commands, which
   * with those behind it will add at most `keptBytes`, beside what `admitHeld()` and `hasRoomFor()` are asked for.
   */
  gather(keptBytes: number): void;
  /** Whether an eviction can be logged in addition to `keptBytes` for the running command. */
  admitEviction(keptBytes: number, boundBytes: number, nowMs: number): boolean;
  whenRoom(): Promise<void>;
  /** The same, for the middle of a long command: blocks the thread. */
  admitBlocking(boundBytes: number, nowMs: number): void;
  /** After `admit()`: effects of so many bytes need memory of the store that it does not have. */
  isTooLong(boundBytes: number): boolean;
  /** Nothing can be kept at the moment: commands that write are refused with this reason; null: all is well. */
  refusal(): string | null;
  /** A batch is over. */
  settle(): void;
}
