// The age of the changes in the replication log. Replicas keep it too, for the time when they take
// over. Mandates and the empty records of waiting replies are no changes.
import type { SnapshotAge } from "../persistence/snapshot_age.ts";
import { RECORD_HEADER_BYTES } from "../wal/record.ts";

export class LogAge {
  /** The first and the last batch with changes that no known snapshot covers. */
  #firstSequence = Infinity;
  #lastSequence = -Infinity;
  /** The last batch with a flush. */
  #flushSequence = -Infinity;

  constructor(readonly rule: SnapshotAge) {}

  /** Takes a committed batch of WAL records. Without `atMs`, it has just been written. */
  addBatch(sequence: number, payloadBytes: number, recordCount: number, atMs?: number): void {
    if (payloadBytes <= recordCount * RECORD_HEADER_BYTES) return;
    this.#firstSequence = Math.min(this.#firstSequence, sequence);
    this.#lastSequence = sequence;
    if (this.rule.hasNewFlush) this.#flushSequence = sequence;
    this.rule.noteChange(atMs);
  }

  /**
   * Takes a snapshot's position. If it covers only some of the changes, the others count from
   * `beganAtMs`, or from now.
   */
  cover(sequence: number, beganAtMs?: number): void {
    if (sequence < this.#firstSequence) return;
    const hasLater = this.#lastSequence > sequence;
    this.#firstSequence = hasLater ? sequence + 1 : Infinity;
    this.rule.cover(this.#flushSequence > sequence);
    if (hasLater) this.rule.noteChange(beganAtMs);
  }
}
