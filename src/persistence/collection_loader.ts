// The base class for replaying effects on collections. It finds or creates the key's value, and
// lets the subclass for its type apply each element. Like all replay, it never reads the clock or
// expires anything.
//
// A collection that loses its last element is kept for now. The WAL may be replayed onto a newer
// snapshot, so a later effect may add elements to it again. If it is still empty after the last
// effect, it is deleted with the expired keys. (A command that really empties a collection logs the
// deletion of the key.)
import { entries, type KeyRange, record, type Shard, type Store } from "../store/store.ts";
import { PUT } from "../wal/effect_kinds.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import { ElementReader } from "../wal/encoding/element_reader.ts";

/** The time that replay passes as "now", so that nothing counts as expired. */
export const NO_EXPIRY = 0;
/**
 * An expiry time in the past. It marks empty collections and removed elements for deletion after
 * replay.
 */
export const LONG_AGO_MS = 1;

/** From this size on a value is built in bulk. A hash then has no order, and a set no integer form. */
const BULK_ELEMENTS_MIN = 1024;

/** A thread's reusable cursor for the collections of one type. */
export interface OpenValue {
  /** The index slot of the key that the cursor is on. */
  readonly slot: number;
  /**
   * The number of elements, by which the loader detects an empty collection. Types that need no
   * such check omit it.
   */
  readonly count?: number;
  openForWrite(shard: Shard, ref: number, slot: number, ownerHash: number, nowMs: number): void;
  prepareCopy(
    from: Shard,
    ref: number,
    shard: Shard,
    key: KeyRange,
    expiresAtMs: number,
    nowMs: number,
  ): boolean;
  /** Links the prepared value to its key. */
  link(key: KeyRange, stamp: number): void;
  /** Frees the prepared value. */
  discard(): void;
}

export abstract class CollectionLoader<V extends OpenValue> {
  /** The buffer that holds the effects. */
  protected bytes: Uint8Array = new Uint8Array(0);
  protected view: DataView = new DataView(new ArrayBuffer(0));
  protected readonly noMemory: string;
  #elements = new ElementReader(this.bytes);

  /** `name` is the type's name for error messages, such as "a hash". */
  constructor(
    readonly store: Store,
    readonly type: number,
    protected readonly value: V,
    name: string,
  ) {
    this.noMemory = `no memory for ${name}: raise --maxmemory`;
  }

  /** Creates an empty value, sized for the effect's elements. Returns false if out of memory. */
  protected abstract prepare(reader: EffectReader, shard: Shard, key: KeyRange): boolean;

  /** Applies one element of an effect to the value at the cursor. Returns an error, or null. */
  protected abstract apply(kind: number, element: ElementReader, key: KeyRange): string | null;

  /** Stores a new, large value in bulk. Returns false, and changes nothing, if it cannot. */
  protected build?(reader: EffectReader, shard: Shard, key: KeyRange, stamp: number): boolean;

  /** Sets the buffer for the following effects. It must be readable up to 8 bytes past each. */
  begin(bytes: Uint8Array, view: DataView): void {
    this.bytes = bytes;
    this.view = view;
    this.#elements = new ElementReader(bytes);
  }

  /**
   * Applies a put or merge effect. A merge adds to the key's value if that value has the same type.
   * Otherwise a new value is created. The shard must be locked.
   */
  create(reader: EffectReader, shard: Shard, key: KeyRange, stamp: number): string | null {
    const { value } = this;
    let ref = reader.kind === PUT ? 0 : entries.findKey(shard, key);
    let problem: string | null = this.noMemory;
    if (ref !== 0 && record.typeOf(shard, ref) === this.type) {
      ref = entries.setExpiry(shard, ref, reader.expiresAtMs);
      if (ref !== 0) problem = this.change(reader, shard, ref, key, stamp);
    } else if (this.prepare(reader, shard, key)) {
      problem = this.applyAll(reader, key);
      if (problem === null) value.link(key, stamp);
      else value.discard();
    }
    return problem;
  }

  /** Like `create()`, for the effect of a `MergeBacklog`. */
  createJoined(reader: EffectReader, shard: Shard, key: KeyRange, stamp: number): string | null {
    const isBuilt = reader.elementCount >= BULK_ELEMENTS_MIN && entries.findKey(shard, key) === 0 &&
      this.build?.(reader, shard, key, stamp);
    return isBuilt ? null : this.create(reader, shard, key, stamp);
  }

  /** Applies an effect to the existing value at `ref`. The shard must be locked. */
  change(
    reader: EffectReader,
    shard: Shard,
    ref: number,
    key: KeyRange,
    stamp: number,
  ): string | null {
    const { value } = this;
    value.openForWrite(shard, ref, shard.slot, key.hash, NO_EXPIRY);
    const problem = this.applyAll(reader, key);
    this.store.noteAccess(shard, value.slot, stamp);
    if (value.count === 0) entries.noteExpiry(shard, key.hash, LONG_AGO_MS);
    return problem;
  }

  copy(from: Shard, ref: number, shard: Shard, key: KeyRange, stamp: number): boolean {
    const { value } = this;
    if (!value.prepareCopy(from, ref, shard, key, record.expiresAtMsOf(from, ref), NO_EXPIRY)) {
      return false;
    }
    value.link(key, stamp);
    return true;
  }

  /** Returns a reader that is positioned before the effect's first element. */
  protected elementsOf(reader: EffectReader): ElementReader {
    const elements = this.#elements;
    elements.begin(reader.elements!, reader.valueStart, reader.valueEnd);
    return elements;
  }

  /** Applies all elements of an effect to the value at the cursor. Returns an error, or null. */
  protected applyAll(reader: EffectReader, key: KeyRange): string | null {
    const elements = this.elementsOf(reader), { kind } = reader;
    for (let i = 0; i < reader.elementCount; i++) {
      elements.next();
      const problem = this.apply(kind, elements, key);
      if (problem !== null) return problem;
    }
    return null;
  }
}
