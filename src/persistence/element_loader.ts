// Applies logged effects on values that are made of elements to the store: finds the key's value or makes one, and has the loader of
// its type change one element after the other. As for all entries, it asks no clock and drops nothing meanwhile.
//
// A value that loses its last element here stays: where the log is replayed onto a newer state, the next effect may be an element of
// the same one. Without elements it goes after the last effect, with all that has expired. (What takes a value's last element in
// memory logs that the key is removed.)
import { entries, type KeyRange, record, type Shard, type Store } from "../store/store.ts";
import { PUT } from "../wal/effect_kinds.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import { ElementReader } from "../wal/encoding/element_reader.ts";

/** Nothing expires before the last effect. */
export const NO_EXPIRY = 0;
/** What is empty, or was removed, has expired then. */
export const LONG_AGO_MS = 1;

/** The object that a thread has for all values of a type. */
export interface OpenValue {
  /** The entry of the index that refers to it. */
  readonly slot: number;
  /** Elements; absent where a value without any stays, or where there is none. */
  readonly count?: number;
  openForChange(shard: Shard, ref: number, slot: number, ownerHash: number, nowMs: number): void;
  /** Gives the key the value that was prepared. */
  link(key: KeyRange, stamp: number): void;
  /** Frees the value that was prepared. */
  discard(): void;
}

export abstract class ElementLoader<V extends OpenValue> {
  /** The buffer of the effects. */
  protected bytes: Uint8Array = new Uint8Array(0);
  protected view: DataView = new DataView(new ArrayBuffer(0));
  protected readonly noMemory: string;
  #elements = new ElementReader(this.bytes);

  /** `name`: of such a value, with its article. */
  constructor(
    readonly store: Store,
    readonly type: number,
    protected readonly value: V,
    name: string,
  ) {
    this.noMemory = `no memory for ${name}: raise --maxmemory`;
  }

  /** Makes an empty value for the key, which has the elements that are read; false: there is no memory. */
  protected abstract prepare(reader: EffectReader, shard: Shard, key: KeyRange): boolean;

  /** Changes the open value by an element, as an effect of this kind says; gives why it cannot. */
  protected abstract apply(kind: number, element: ElementReader, key: KeyRange): string | null;

  /** The buffer of the effects that follow, readable to 8 bytes past each. */
  begin(bytes: Uint8Array, view: DataView): void {
    this.bytes = bytes;
    this.view = view;
    this.#elements = new ElementReader(bytes);
  }

  /** Gives the key a value of the elements that were read, or adds these to the one it has. */
  make(reader: EffectReader, key: KeyRange, stamp: number): string | null {
    const { store, value } = this, shard = store.shardOf(key.hash);
    store.lockChange(shard);
    let ref = entries.findKey(shard, key), problem: string | null = this.noMemory;
    if (reader.kind !== PUT && ref !== 0 && record.typeOf(shard, ref) === this.type) {
      ref = entries.setExpiry(shard, ref, reader.expiresAtMs);
      if (ref !== 0) problem = this.change(reader, shard, ref, key, stamp);
    } else if (this.prepare(reader, shard, key)) {
      problem = this.#applyAll(reader, key);
      if (problem === null) value.link(key, stamp);
      else value.discard();
    }
    store.unlockChange(shard);
    return problem;
  }

  /** Changes elements of the key's value, which was found at `ref` with its shard locked. */
  change(
    reader: EffectReader,
    shard: Shard,
    ref: number,
    key: KeyRange,
    stamp: number,
  ): string | null {
    const { value } = this;
    value.openForChange(shard, ref, shard.slot, key.hash, NO_EXPIRY);
    const problem = this.#applyAll(reader, key);
    this.store.noteAccess(shard, value.slot, stamp);
    if (value.count === 0) entries.noteExpiry(shard, key.hash, LONG_AGO_MS);
    return problem;
  }

  /** The elements that were read, from before the first one on. */
  protected elementsOf(reader: EffectReader): ElementReader {
    const elements = this.#elements;
    elements.begin(reader.elements!, reader.valueStart, reader.valueEnd);
    return elements;
  }

  #applyAll(reader: EffectReader, key: KeyRange): string | null {
    const elements = this.elementsOf(reader), { kind } = reader;
    for (let i = 0; i < reader.elementCount; i++) {
      elements.next();
      const problem = this.apply(kind, elements, key);
      if (problem !== null) return problem;
    }
    return null;
  }
}
