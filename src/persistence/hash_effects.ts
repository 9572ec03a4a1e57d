// Encodes a stored hash as effects: all at once, or in steps for a snapshot.
import { MERGE_FIELDS, VALUE_HASH } from "../wal/effect_kinds.ts";
import { EFFECT_OVERHEAD_BYTES, FIELD_OVERHEAD_BYTES } from "../wal/record.ts";
import { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { SNAPSHOT_BYTES_PER_HOLD, SNAPSHOT_FIELDS_PER_HOLD } from "../limits.ts";
import { type Hash, isOutsideName, record, type Shard, StoredRow } from "../store/store.ts";
import { openMerge, openPut } from "./effect_headers.ts";
import type { BlockSink, PinnedElement } from "./pinned_element.ts";
import { RowBlocks } from "./row_blocks.ts";
import { writeName, writeShared } from "./shared_bytes.ts";

/** Implements `ValueEncoder`. The caller must hold the shard's lock. */
export class HashEffects {
  readonly #hash: Hash;
  readonly #row = new StoredRow();
  readonly #blocks = new RowBlocks();
  #writer!: EffectWriter;
  #fields = 0;
  /** During a put, the receiver of values that are stored in blocks. */
  #refer: BlockSink | undefined = undefined;
  #referredBytes = 0;
  /** During a merge, the list that receives values that are stored in blocks. */
  #pinned: PinnedElement[] | null = null;
  readonly #add = (hash: Hash): void => this.#addField(hash);

  /** `hash` must be a cursor that nothing else uses. */
  constructor(hash: Hash) {
    this.#hash = hash;
  }

  /** Whether the hash is too large to copy in one lock hold. */
  isLarge(shard: Shard, ref: number): boolean {
    const hash = this.#hash;
    hash.open(shard, ref, 0);
    return hash.isLarge || hash.bytesBound(0) > SNAPSHOT_BYTES_PER_HOLD;
  }

  /**
   * Writes a put with the fields that have not expired by `nowMs`. If there are none, writes
   * nothing and returns false. A row with float cells becomes a block, which keeps them.
   */
  put(
    writer: EffectWriter,
    shard: Shard,
    ref: number,
    nowMs: number,
    refer?: BlockSink,
  ): boolean {
    if (this.#row.openIfFloats(shard, ref)) {
      this.#blocks.add(shard, ref, this.#row, null);
      this.#blocks.closeAll();
      return this.#blocks.writeNext(writer);
    }
    const before = this.#begin(writer, shard, ref, nowMs), hash = this.#hash;
    this.#refer = refer;
    this.#referredBytes = 0;
    const lengthAt = openPut(writer, shard, ref, VALUE_HASH);
    for (hash.rewind(); hash.next();) this.#addField(hash);
    writer.endPut(lengthAt, this.#referredBytes);
    return this.#end(before);
  }

  /**
   * Writes a merge effect for one step of `Hash.scanBounded()`. Each field in a block gets its own
   * effect, which is added to `pinned`. Returns the next cursor, or 0 at the end.
   */
  merge(
    writer: EffectWriter,
    shard: Shard,
    ref: number,
    nowMs: number,
    cursor: number,
    pinned: PinnedElement[],
  ): number {
    const before = this.#begin(writer, shard, ref, nowMs), hash = this.#hash;
    this.#pinned = pinned;
    const lengthAt = openMerge(writer, shard, ref, MERGE_FIELDS);
    const next = hash.scanBounded(
      cursor,
      SNAPSHOT_FIELDS_PER_HOLD,
      SNAPSHOT_BYTES_PER_HOLD,
      this.#add,
    );
    writer.endList(MERGE_FIELDS, lengthAt, this.#fields);
    this.#end(before);
    this.#pinned = null;
    return next;
  }

  #begin(writer: EffectWriter, shard: Shard, ref: number, nowMs: number): number {
    this.#writer = writer;
    this.#fields = 0;
    this.#hash.open(shard, ref, nowMs);
    return writer.length;
  }

  #addField(hash: Hash): void {
    const { location, valueStart } = hash;
    if (location.isOutside) return this.#addLong(hash);
    const writer = this.#writer, { nameWord, nameBytes, valueBytes } = location;
    writer.reserve(FIELD_OVERHEAD_BYTES + nameBytes + valueBytes);
    if (isOutsideName(nameBytes)) writeName(writer, hash.nameBank, nameWord, nameBytes);
    else writer.binWords(hash.nameBank.i32, nameWord, nameBytes);
    writer.time(location.expiresAtMs);
    writer.bin(hash.bank.view, valueStart, valueStart + valueBytes);
    this.#fields++;
  }

  #addLong(hash: Hash): void {
    const { isBlock, lengthBytes, shard } = hash;
    if (isBlock && this.#pinned !== null) {
      this.#pinned.push({ prefix: mergePrefix(hash), pin: hash.pinValue() });
      return;
    }
    const writer = this.#writer;
    writeFieldHeader(writer, hash, isBlock ? 0 : lengthBytes);
    this.#fields++;
    if (!isBlock) {
      writeShared(writer, hash.outsideValue(), 0, lengthBytes);
      return;
    }
    this.#referredBytes += lengthBytes;
    this.#refer!(shard.number, hash.blockPage, lengthBytes);
  }

  #end(before: number): boolean {
    if (this.#fields === 0) this.#writer.length = before;
    return this.#fields > 0;
  }
}

/** Writes the current field except for its value, and reserves `moreBytes` after it. */
function writeFieldHeader(writer: EffectWriter, hash: Hash, moreBytes: number): void {
  const { bank, location: { nameWord, nameBytes, expiresAtMs }, lengthBytes } = hash;
  writer.reserve(FIELD_OVERHEAD_BYTES + nameBytes + moreBytes);
  writeName(writer, bank, nameWord, nameBytes);
  writer.time(expiresAtMs);
  writer.binHeader(lengthBytes);
}

/** Encodes a merge effect for only the current field, except for its value. */
function mergePrefix(hash: Hash): Uint8Array {
  const { shard, ref } = hash;
  const writer = new EffectWriter(EFFECT_OVERHEAD_BYTES + record.keyBytesOf(shard, ref));
  writer.endList(MERGE_FIELDS, openMerge(writer, shard, ref, MERGE_FIELDS), 1);
  writeFieldHeader(writer, hash, 0);
  return writer.bytes.subarray(0, writer.length);
}
