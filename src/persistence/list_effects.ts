// Encodes a stored list as effects: all at once, a range of elements, or in steps for a snapshot.
import { SNAPSHOT_BYTES_PER_HOLD, SNAPSHOT_FIELDS_PER_HOLD } from "../limits.ts";
import { type List, record, type Shard } from "../store/store.ts";
import { MERGE_ELEMENTS, VALUE_LIST } from "../wal/effect_kinds.ts";
import { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { EFFECT_OVERHEAD_BYTES, FIELD_OVERHEAD_BYTES } from "../wal/record.ts";
import { openMerge, openPut } from "./effect_headers.ts";
import type { BlockSink, PinnedElement } from "./pinned_element.ts";
import { writeShared } from "./shared_bytes.ts";

/** The elements that a snapshot copies per lock hold. They are faster to scan than hash fields. */
const ELEMENTS_PER_HOLD = SNAPSHOT_FIELDS_PER_HOLD * 8;

/** Implements `ValueEncoder`. The caller must hold the shard's lock. */
export class ListEffects {
  /** The number of the element at which the previous merge ended. */
  #last = 0;
  #referredBytes = 0;

  /** `list` must be a cursor that nothing else uses. */
  constructor(readonly list: List) {}

  open(shard: Shard, ref: number): void {
    this.list.open(shard, ref);
  }

  /** Whether the list is too large to copy in one lock hold. */
  isLarge(shard: Shard, ref: number): boolean {
    this.list.open(shard, ref);
    return this.list.bytesBound(0) > SNAPSHOT_BYTES_PER_HOLD;
  }

  /** Writes a put of the list. If it is empty, writes nothing and returns false. */
  put(writer: EffectWriter, shard: Shard, ref: number, _nowMs: number, refer?: BlockSink): boolean {
    const { list } = this;
    list.open(shard, ref);
    if (list.count === 0) return false;
    const lengthAt = openPut(writer, shard, ref, VALUE_LIST);
    this.#referredBytes = 0;
    this.elements(writer, 0, list.count, refer!);
    writer.endPut(lengthAt, this.#referredBytes);
    return true;
  }

  /** Writes `count` elements of the list selected by `open()`, starting at index `from`. */
  elements(writer: EffectWriter, from: number, count: number, refer: BlockSink): void {
    const { list } = this;
    let implied = 0;
    list.seek(from);
    for (let left = count; left > 0; left--) {
      const { number } = list;
      this.#add(writer, number, implied, refer);
      implied = number + 1;
      if (left > 1) list.next();
    }
  }

  /** Writes the current element. Its number is omitted if it equals `implied`. */
  #add(writer: EffectWriter, number: number, implied: number, refer: BlockSink): void {
    const { list } = this, { lengthBytes, shard } = list, isBlock = list.isBlock;
    writer.reserve(FIELD_OVERHEAD_BYTES + (isBlock ? 0 : lengthBytes));
    writer.number(number, implied);
    if (!list.isOutside) return writer.bin(list.memory.view, list.start, list.start + lengthBytes);
    writer.binHeader(lengthBytes);
    if (!isBlock) return writeShared(writer, list.outsideValue, 0, lengthBytes);
    this.#referredBytes += lengthBytes;
    refer(shard.number, list.blockPage, lengthBytes);
  }

  /**
   * Writes a merge effect for the elements after the previous step. Each element in a block gets
   * its own effect, which is added to `pinned`. The scan resumes by element number, because indexes
   * shift as clients push and pop.
   */
  merge(
    writer: EffectWriter,
    shard: Shard,
    ref: number,
    _nowMs: number,
    cursor: number,
    pinned: PinnedElement[],
  ): number {
    const { list } = this, before = writer.length;
    list.open(shard, ref);
    if (!list.seekNumber(cursor === 0 ? -Infinity : this.#last)) return 0;
    if (cursor !== 0 && list.number === this.#last && !list.next()) return 0;
    const lengthAt = openMerge(writer, shard, ref, MERGE_ELEMENTS);
    const end = writer.length + SNAPSHOT_BYTES_PER_HOLD;
    let implied = 0, written = 0, exists = true, isFull = false;
    for (let seen = 1; exists && !isFull; seen++) {
      const { number } = list;
      if (list.isBlock) pinned.push({ prefix: mergePrefix(list), pin: list.pinElement() });
      else {
        this.#add(writer, number, implied, noBlock);
        implied = number + 1;
        written++;
      }
      this.#last = number;
      isFull = seen === ELEMENTS_PER_HOLD || writer.length >= end;
      exists = list.next();
    }
    writer.endList(MERGE_ELEMENTS, lengthAt, written);
    if (written === 0) writer.length = before;
    return exists ? 1 : 0;
  }
}

const noBlock: BlockSink = () => {
  throw new Error("a block among elements that are copied");
};

/** Encodes a merge effect for only the current element, except for its bytes. */
function mergePrefix(list: List): Uint8Array {
  const { shard, ref } = list;
  const writer = new EffectWriter(EFFECT_OVERHEAD_BYTES + record.keyBytesOf(shard, ref));
  writer.endList(MERGE_ELEMENTS, openMerge(writer, shard, ref, MERGE_ELEMENTS), 1);
  writer.reserve(FIELD_OVERHEAD_BYTES);
  writer.number(list.number, NaN);
  writer.binHeader(list.lengthBytes);
  return writer.bytes.subarray(0, writer.length);
}
