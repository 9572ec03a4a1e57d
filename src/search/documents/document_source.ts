// A reusable reader for hash and JSON documents in the store. The document's shard must be locked.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { paddedCopy } from "../../bytes/padded_copy.ts";
import { copyPiece } from "../../bytes/piecewise_bytes.ts";
import { copyFromShared } from "../../bytes/shared_copy.ts";
import { JsonError, JsonNode } from "../../json/json_node.ts";
import { type PatternMatcher, select } from "../../json/path_selection.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import {
  decodedBytes,
  type Hash,
  NameReader,
  record,
  type Shard,
  type Store,
  TYPE_HASH,
  TYPE_JSON,
} from "../../store/store.ts";
import type { Attribute, IndexField } from "../definition.ts";

const NAMES_MAX = 1000;
const REUSED_BYTES_MAX = 4 * 2 ** 20;
const encoder = new TextEncoder();
const nameReader = new NameReader();
const paddedNames = new BoundedMap<string, DataView>(NAMES_MAX);

export class DocumentSource {
  isJson = false;
  /** The key's expiry time, or Infinity if it has no TTL. */
  expiresAtMs = Infinity;
  /** The earliest expiry time of the hash fields that were read. */
  fieldExpiresAtMs = Infinity;
  readonly #hash: Hash;
  #shard!: Shard;
  #ref = 0;
  #root: JsonNode | null = null;
  #buffer = new Uint8Array(0);

  constructor(store: Store) {
    this.#hash = store.createHash();
  }

  /**
   * Selects the document to read. Returns false if the key is neither a hash nor JSON, or if all
   * its fields have expired.
   */
  open(shard: Shard, ref: number, nowMs: number): boolean {
    const type = record.typeOf(shard, ref);
    this.#shard = shard;
    this.#ref = ref;
    this.#root = null;
    this.isJson = type === TYPE_JSON;
    this.expiresAtMs = record.expiresAtMsOf(shard, ref) || Infinity;
    this.fieldExpiresAtMs = Infinity;
    if (type !== TYPE_HASH) return this.isJson;
    this.#hash.open(shard, ref, nowMs);
    return this.#hash.hasLiveField();
  }

  /**
   * Returns a hash's field, or a path's first match, unquoted if it is a string. Valid until the
   * next call.
   */
  firstValue(attribute: Attribute): Uint8Array | null {
    if (!this.isJson) return this.peek(attribute);
    const [first] = this.select(attribute);
    if (first === undefined || first.type === "null") return null;
    return first.isString ? encoder.encode(first.string) : first.bytes;
  }

  // ---- JSON; nodes are valid until the next document is opened ----------------------------------

  get root(): JsonNode {
    return this.#root ??= JsonNode.root(this.#text());
  }

  select({ path }: Attribute, matcher?: PatternMatcher): JsonNode[] {
    return path === undefined ? [] : select(this.root, path, matcher);
  }

  #text(): Uint8Array {
    const value = decodedBytes(this.#shard, this.#ref);
    if (value === null) throw new JsonError("ERR the stored document is corrupt");
    const length = value.lengthBytes, text = this.#scratch(length);
    for (let at = 0; at < length;) at += copyPiece(value, at, length - at, text, at);
    return text;
  }

  // ---- hashes -----------------------------------------------------------------------------------

  /** A field's value, aligned and valid until the next call. Null if it is missing, or a NaN. */
  peek(attribute: Attribute | IndexField): Uint8Array | null {
    const hash = this.#hash;
    const view = paddedName(attribute.name);
    if (!hash.find(view, 0, view.byteLength - WORD_PADDING_BYTES)) return null;
    this.fieldExpiresAtMs = Math.min(this.fieldExpiresAtMs, hash.location.expiresAtMs || Infinity);
    const value = this.#copyValue(this.#scratch(hash.lengthBytes));
    const isNumeric = "type" in attribute && attribute.type === "NUMERIC";
    return isNumeric && isNanText(value) ? null : value;
  }

  /** Copies of all names and values, alternating. `reserve` is called before each copy. */
  allFields(reserve: (bytes: number) => void): Uint8Array[] {
    const found: Uint8Array[] = [], hash = this.#hash, { location } = hash;
    for (hash.rewind(); hash.next();) {
      const { u8 } = nameReader.read(hash.nameBank, location.nameWord, location.nameBytes);
      reserve(nameReader.end - nameReader.start);
      reserve(hash.lengthBytes);
      found.push(u8.slice(nameReader.start, nameReader.end));
      found.push(this.#copyValue(new Uint8Array(hash.lengthBytes)));
    }
    return found;
  }

  #copyValue(into: Uint8Array): Uint8Array {
    const { location } = this.#hash, { length } = into;
    if (location.isOutside) {
      const value = this.#hash.outsideValue();
      for (let at = 0; at < length;) at += copyPiece(value, at, length - at, into, at);
    } else {
      const start = this.#hash.valueStart;
      copyFromShared(this.#hash.bank.u8.subarray(start, start + length), into, 0);
    }
    return into;
  }

  #scratch(length: number): Uint8Array {
    if (length > REUSED_BYTES_MAX) return new Uint8Array(length);
    if (this.#buffer.length < length) this.#buffer = new Uint8Array(length * 2);
    return this.#buffer.subarray(0, length);
  }
}

/** A table stores a null float as NaN. */
function isNanText(value: Uint8Array): boolean {
  return value.length <= "-nan".length && /^[+-]?nan$/i.test(latin1(value));
}

function paddedName(name: string): DataView {
  let view = paddedNames.get(name);
  if (view === undefined) {
    // The cache is bounded, because queries may name any field.
    paddedNames.set(name, view = paddedCopy(encoder.encode(name)));
  }
  return view;
}

let keyBuffer = new Uint8Array(256), keyView = new DataView(keyBuffer.buffer);

/** Copies a key into a padded buffer that the store can read, valid until the next call. */
export function viewOfKey(key: Uint8Array): DataView {
  if (key.length + WORD_PADDING_BYTES > keyBuffer.length) {
    keyBuffer = new Uint8Array(key.length * 2 + WORD_PADDING_BYTES);
    keyView = new DataView(keyBuffer.buffer);
  }
  keyBuffer.set(key);
  return keyView;
}
