// Encodes a stored stream as effects: all at once, or in steps for a snapshot.
import { SNAPSHOT_BYTES_PER_HOLD, SNAPSHOT_FIELDS_PER_HOLD } from "../limits.ts";
import { type Shard, type Stream, streamRows } from "../store/store.ts";
import { MERGE_ROWS, VALUE_STREAM } from "../wal/effect_kinds.ts";
import type { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { openMerge, openPut } from "./effect_headers.ts";

/**
 * The rows that a snapshot copies per lock hold. They are shorter than most hash fields, and are
 * stored contiguously.
 */
const ROWS_PER_HOLD = SNAPSHOT_FIELDS_PER_HOLD * 4;

/** Implements `ValueEncoder`. The caller must hold the shard's lock. */
export class StreamEffects {
  /** The key of the row at which the previous merge ended. */
  #last: Stream["rowKey"] | null = null;

  /** `stream` must be a cursor that nothing else uses. */
  constructor(readonly stream: Stream) {}

  /** Whether the stream is too large to copy in one lock hold. */
  isLarge(shard: Shard, ref: number): boolean {
    this.stream.open(shard, ref);
    return this.stream.rowBytes > SNAPSHOT_BYTES_PER_HOLD;
  }

  /** Writes a put of the stream, even if it has no entries. */
  put(writer: EffectWriter, shard: Shard, ref: number): boolean {
    const { stream } = this;
    stream.open(shard, ref);
    const lengthAt = openPut(writer, shard, ref, VALUE_STREAM);
    this.#addMetadata(writer);
    for (let hasRow = stream.seekRow(null); hasRow; hasRow = stream.nextRow()) this.#addRow(writer);
    writer.endPut(lengthAt);
    return true;
  }

  #addMetadata(writer: EffectWriter): void {
    const { name, bytes, end } = streamRows.streamRow(this.stream);
    writer.streamRow(name, bytes, end);
  }

  /** Writes the current row. Returns false for a row that is not logged. */
  #addRow(writer: EffectWriter): boolean {
    const row = this.stream.readRow();
    if (row === null) return false;
    writer.streamRow(row.name, row.bytes, row.end);
    return true;
  }

  /**
   * Writes a merge effect for the rows after the previous step. Each step also includes the
   * stream's current metadata, and the loader keeps the newest.
   */
  merge(writer: EffectWriter, shard: Shard, ref: number, _nowMs: number, cursor: number): number {
    const { stream } = this;
    stream.open(shard, ref);
    const lengthAt = openMerge(writer, shard, ref, MERGE_ROWS);
    this.#addMetadata(writer);
    const end = writer.length + SNAPSHOT_BYTES_PER_HOLD;
    let exists = stream.seekRow(cursor === 0 ? null : this.#last), written = 1, isFull = false;
    for (let seen = 1; exists && !isFull; seen++) {
      if (this.#addRow(writer)) written++;
      isFull = seen === ROWS_PER_HOLD || writer.length >= end;
      if (isFull) this.#last = stream.rowKey.cloneRow();
      else exists = stream.nextRow();
    }
    writer.endList(MERGE_ROWS, lengthAt, written);
    return exists ? 1 : 0;
  }
}
