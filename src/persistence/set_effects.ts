// Encodes a stored set as effects: all at once, or in steps for a snapshot.
import { MERGE_MEMBERS, VALUE_SET } from "../wal/effect_kinds.ts";
import { FIELD_OVERHEAD_BYTES } from "../wal/record.ts";
import type { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { SNAPSHOT_BYTES_PER_HOLD, SNAPSHOT_FIELDS_PER_HOLD } from "../limits.ts";
import { type MemberSet, type Shard } from "../store/store.ts";
import { openMerge, openPut } from "./effect_headers.ts";
import { writeShared } from "./shared_bytes.ts";

/** Implements `ValueEncoder`. The caller must hold the shard's lock. */
export class SetEffects {
  readonly #set: MemberSet;

  /** `set` must be a cursor that nothing else uses. */
  constructor(set: MemberSet) {
    this.#set = set;
  }

  /** Whether the set is too large to copy in one lock hold. */
  isLarge(shard: Shard, ref: number): boolean {
    const set = this.#set;
    set.open(shard, ref, 0);
    return set.isLarge || set.bytesBound(0) > SNAPSHOT_BYTES_PER_HOLD;
  }

  /** Writes a put of the set. If it is empty, writes nothing and returns false. */
  put(writer: EffectWriter, shard: Shard, ref: number, nowMs: number): boolean {
    const set = this.#set, before = writer.length;
    set.open(shard, ref, nowMs);
    // Reserve all the space now. Growing the buffer by doubling would allocate twice as much.
    if (set.isLarge) writer.reserve(set.bytesBound(FIELD_OVERHEAD_BYTES));
    const lengthAt = openPut(writer, shard, ref, VALUE_SET);
    let members = 0;
    for (set.rewind(); set.next(); members++) this.#add(writer);
    writer.endPut(lengthAt);
    if (members === 0) writer.length = before;
    return members > 0;
  }

  /**
   * Writes a merge effect for one step of `MemberSet.scan()`. Returns the next cursor, or 0 at the
   * end.
   */
  merge(
    writer: EffectWriter,
    shard: Shard,
    ref: number,
    nowMs: number,
    cursor: number,
  ): number {
    const set = this.#set, before = writer.length;
    set.open(shard, ref, nowMs);
    const lengthAt = openMerge(writer, shard, ref, MERGE_MEMBERS);
    let members = 0;
    const next = set.scan(cursor, SNAPSHOT_FIELDS_PER_HOLD, () => {
      this.#add(writer);
      members++;
    }, SNAPSHOT_BYTES_PER_HOLD);
    writer.endList(MERGE_MEMBERS, lengthAt, members);
    if (members === 0) writer.length = before;
    return next;
  }

  /** Writes the current member. */
  #add(writer: EffectWriter): void {
    const set = this.#set, { outside, start, end } = set;
    writer.reserve(FIELD_OVERHEAD_BYTES + end - start);
    if (outside === null) return writer.binWords(set.memory.i32, start >>> 2, end - start);
    writer.binHeader(outside.lengthBytes);
    writeShared(writer, outside, 0, outside.lengthBytes);
  }
}
