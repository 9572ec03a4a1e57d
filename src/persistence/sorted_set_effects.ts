// Encodes a stored sorted set as effects: all at once, or in steps for a snapshot.
import {
  SNAPSHOT_BYTES_PER_HOLD,
  SNAPSHOT_FIELDS_PER_HOLD,
  WORD_PADDING_BYTES,
} from "../limits.ts";
import { type Shard, type SortedSet } from "../store/store.ts";
import { MERGE_SCORES, VALUE_SORTED_SET } from "../wal/effect_kinds.ts";
import { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { FIELD_OVERHEAD_BYTES } from "../wal/record.ts";
import { openMerge, openPut } from "./effect_headers.ts";
import { writeName } from "./shared_bytes.ts";

const NO_MEMBER = new DataView(new ArrayBuffer(0));

/** Implements `ValueEncoder`. The caller must hold the shard's lock. */
export class SortedSetEffects {
  /** The member at which the previous merge ended, and its score. */
  #last = NO_MEMBER;
  #lastScore = 0;

  /** `set` must be a cursor that nothing else uses. */
  constructor(readonly set: SortedSet) {}

  /** Whether the sorted set is too large to copy in one lock hold. */
  isLarge(shard: Shard, ref: number): boolean {
    this.set.open(shard, ref);
    return this.set.isLarge || this.set.bytesBound(0) > SNAPSHOT_BYTES_PER_HOLD;
  }

  /** Writes a put of the sorted set. If it is empty, writes nothing and returns false. */
  put(writer: EffectWriter, shard: Shard, ref: number): boolean {
    const { set } = this;
    set.open(shard, ref);
    if (set.count === 0) return false;
    // Reserve all the space now. Growing the buffer by doubling would allocate twice as much.
    if (set.isLarge) writer.reserve(set.bytesBound(FIELD_OVERHEAD_BYTES));
    const lengthAt = openPut(writer, shard, ref, VALUE_SORTED_SET);
    set.seekRank(0);
    do this.#add(writer); while (set.next());
    writer.endPut(lengthAt);
    return true;
  }

  /**
   * Writes a merge effect for the members after the previous step, in score order. A member whose
   * score changes meanwhile may be missed, but the WAL has that change.
   */
  merge(writer: EffectWriter, shard: Shard, ref: number, _nowMs: number, cursor: number): number {
    const { set } = this, last = this.#last;
    set.open(shard, ref);
    if (cursor === 0) {
      if (set.count === 0) return 0;
      set.seekRank(0);
    } else if (!set.seekAfter(last, 0, last.byteLength - WORD_PADDING_BYTES, this.#lastScore)) {
      return 0;
    }
    const lengthAt = openMerge(writer, shard, ref, MERGE_SCORES);
    const end = writer.length + SNAPSHOT_BYTES_PER_HOLD;
    let members = 0, exists = true;
    for (let isFull = false; exists && !isFull;) {
      const memberEnd = this.#add(writer);
      isFull = ++members === SNAPSHOT_FIELDS_PER_HOLD || writer.length >= end;
      if (isFull) this.#saveResumePoint(writer, memberEnd);
      exists = set.next();
    }
    writer.endList(MERGE_SCORES, lengthAt, members);
    if (!exists) this.#last = NO_MEMBER;
    return exists ? 1 : 0;
  }

  /**
   * Appends the current member and its score. Returns the offset in the writer at which the
   * member's bytes end.
   */
  #add(writer: EffectWriter): number {
    const { bank, location, score } = this.set;
    writer.reserve(FIELD_OVERHEAD_BYTES + location.bytes);
    writeName(writer, bank, location.word, location.bytes);
    const memberEnd = writer.length;
    writer.score(score);
    return memberEnd;
  }

  #saveResumePoint(writer: EffectWriter, memberEnd: number): void {
    const { location, score } = this.set;
    const bytes = new Uint8Array(location.bytes + WORD_PADDING_BYTES);
    bytes.set(writer.bytes.subarray(memberEnd - location.bytes, memberEnd));
    this.#last = new DataView(bytes.buffer);
    this.#lastScore = score;
  }
}
