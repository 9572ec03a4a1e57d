// The fields of one hash after the other, as an index reads them: by name, with its shard locked.
import { copyFromShared } from "../bytes/shared_copy.ts";
import {
  type Hash,
  NameReader,
  record,
  type Shard,
  type Store,
  TYPE_HASH,
} from "../store/store.ts";
import type { IndexField } from "./definition.ts";

/** Whole words are read past the end of a name. */
const SLACK_BYTES = 8;

/** A field's name, to look for. */
interface FieldKey {
  readonly view: DataView;
  readonly end: number;
}

export class EntryFields {
  readonly #hash: Hash;
  #shard!: Shard;

  constructor(store: Store) {
    this.#hash = store.createHash();
  }

  /** False if the record has no hash, or one whose fields have all expired. */
  open(shard: Shard, ref: number, nowMs: number): boolean {
    if (record.typeOf(shard, ref) !== TYPE_HASH) return false;
    this.#shard = shard;
    this.#hash.open(shard, ref, nowMs);
    return this.#hash.liveCount() > 0;
  }

  /** Positions at the field; gives its length in bytes, −1 if it is absent. */
  find({ name }: Pick<IndexField, "name">): number {
    const { view, end } = keyOf(name);
    return this.#hash.find(view, 0, end) ? this.#hash.lengthBytes : -1;
  }

  /** The field that was found, or as much of it as `into` takes, copied to the beginning of that. */
  copy(into: Uint8Array<ArrayBuffer>): void {
    const { place } = this.#hash, shard = this.#shard;
    const lengthBytes = Math.min(this.#hash.lengthBytes, into.length);
    if (!place.isOutside) {
      const start = place.valueWord * 4;
      return copyFromShared(shard.u8.subarray(start, start + lengthBytes), into, 0);
    }
    const value = this.#hash.outsideValue();
    for (let at = 0; at < lengthBytes;) {
      const piece = value.piece(at, lengthBytes - at);
      copyFromShared(piece, into, at);
      at += piece.length;
    }
  }

  /** A copy of a field's value, or of its beginning; null if it is absent. */
  read(field: Pick<IndexField, "name">, bytesMax = Infinity): Uint8Array<ArrayBuffer> | null {
    const length = this.find(field);
    return length < 0 ? null : this.#copied(Math.min(length, bytesMax));
  }

  text(field: Pick<IndexField, "name">): string | null {
    const bytes = this.read(field);
    return bytes === null ? null : decoder.decode(bytes);
  }

  /** Copies of all fields: name, value, name, and so on. */
  all(): Uint8Array<ArrayBuffer>[] {
    const found: Uint8Array<ArrayBuffer>[] = [], hash = this.#hash, { place } = hash;
    for (hash.rewind(); hash.next();) {
      const { u8 } = names.read(this.#shard, place.nameWord, place.nameBytes);
      found.push(u8.slice(names.start, names.end), this.#copied(hash.lengthBytes));
    }
    return found;
  }

  #copied(length: number): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array(length);
    this.copy(bytes);
    return bytes;
  }
}

const encoder = new TextEncoder(), decoder = new TextDecoder();
const names = new NameReader();
const keys = new Map<string, FieldKey>();
const KEYS_MAX = 1000;

function keyOf(name: string): FieldKey {
  let key = keys.get(name);
  if (key === undefined) {
    const bytes = encoder.encode(name), padded = new Uint8Array(bytes.length + SLACK_BYTES);
    padded.set(bytes);
    key = { view: new DataView(padded.buffer), end: bytes.length };
    // Queries may name any field.
    if (keys.size >= KEYS_MAX) keys.clear();
    keys.set(name, key);
  }
  return key;
}
