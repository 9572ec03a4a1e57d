// Cuts the WAL records in a primary's ring into batches that fit the replication log.
import { FRAME_GROUPS } from "../../wal/files/frame.ts";
import type { PartSource } from "../../wal/writer/log_writer.ts";
import { GROUP_HEAD_BYTES, groupFirstWord, groupSecondWord, NIL } from "../../wal/record.ts";
import { type Ring, unitsOf } from "../../wal/ring.ts";
import { BATCH_HEADER_BYTES, BATCH_PART } from "./batch.ts";

/** A batch whose header is not written yet; `bytes` has space for it. */
export interface PendingBatch {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly kind: number;
  readonly groups: number;
  /**
   * The ring is committed up to here with this batch. Null for all but the last part of a record.
   */
  readonly cursor: number | null;
}

export class Batcher {
  readonly #ring: Ring;
  readonly #parts: PartSource;
  readonly #payloadBytesMax: number;
  /** A WAL record that exceeds one batch, and how much of it has been sent. */
  #oversized: Uint8Array | null = null;
  #sentBytes = 0;
  /** Records that bypass the ring. They are sent before its contents. */
  readonly #inserted: Uint8Array[] = [];
  /** Observes the ring's records, `bytes[start..end)` with their headers, before they are sent. */
  watch: ((bytes: Uint8Array, start: number, end: number) => void) | null = null;

  constructor(ring: Ring, parts: PartSource, recordBytesMax: number) {
    this.#ring = ring;
    this.#parts = parts;
    this.#payloadBytesMax = (recordBytesMax - BATCH_HEADER_BYTES) & ~7;
  }

  /** Queues a record, with header and padding, that the cluster thread has applied itself. */
  insert(group: Uint8Array): void {
    this.#inserted.push(group);
  }

  /** Inserted records that are still queued. */
  get insertedCount(): number {
    return this.#inserted.length;
  }

  /** Whether only some parts of a record have been taken. */
  get isMidRecord(): boolean {
    return this.#oversized !== null;
  }

  /** Takes as many published records as fit a batch. Returns null if there are none. */
  next(): PendingBatch | null {
    if (this.#oversized === null && this.#inserted.length > 0) {
      this.#oversized = this.#inserted.shift()!;
      this.#sentBytes = 0;
    }
    if (this.#oversized !== null) return this.#nextPart(this.#oversized);
    const ring = this.#ring, end = ring.tail, { head } = ring;
    let cursor = head, groups = 0, bytes = 0;
    while (cursor !== end) {
      const lengthBytes = ring.groupAt(cursor);
      if (lengthBytes < 0 || ring.hasParts(cursor)) break;
      const units = unitsOf(lengthBytes);
      if (bytes + units * 8 > this.#payloadBytesMax) break;
      cursor = (cursor + units) | 0;
      bytes += units * 8;
      groups++;
    }
    if (groups === 0) return this.#takeOversized();
    const batch = new Uint8Array(BATCH_HEADER_BYTES + bytes);
    ring.copy(head, cursor, batch, BATCH_HEADER_BYTES);
    ring.consume(cursor);
    this.watch?.(batch, BATCH_HEADER_BYTES, batch.length);
    return { bytes: batch, kind: FRAME_GROUPS, groups, cursor };
  }

  /** Drops everything unsent, before the store is reloaded. */
  discard(): void {
    const ring = this.#ring;
    this.#oversized = null;
    this.#inserted.length = 0;
    while (!ring.isEmpty) {
      const lengthBytes = ring.groupAt(ring.head);
      if (lengthBytes < 0) break;
      if (ring.hasParts(ring.head)) this.#takeGroup(lengthBytes);
      else ring.consume((ring.head + unitsOf(lengthBytes)) | 0);
    }
    ring.setSynced(ring.head);
  }

  #takeOversized(): PendingBatch | null {
    const ring = this.#ring;
    if (ring.isEmpty) return null;
    const lengthBytes = ring.groupAt(ring.head);
    if (lengthBytes < 0) return null;
    this.#oversized = this.#takeGroup(lengthBytes);
    this.#sentBytes = 0;
    this.watch?.(this.#oversized, 0, this.#oversized.length);
    return this.#nextPart(this.#oversized);
  }

  /** Takes the ring's first record and inlines the blocks that it refers to. */
  #takeGroup(lengthBytes: number): Uint8Array {
    const ring = this.#ring, units = unitsOf(lengthBytes), hasParts = ring.hasParts(ring.head);
    const cursor = (ring.head + units) | 0, group = new Uint8Array(units * 8);
    ring.copy(ring.head, cursor, group, 0);
    ring.consume(cursor);
    if (!hasParts) return group;
    const references = group.subarray(GROUP_HEAD_BYTES, GROUP_HEAD_BYTES + lengthBytes);
    const pieces = this.#parts.pieces(references);
    const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
    const whole = new Uint8Array(unitsOf(bytes) * 8).fill(NIL), view = new DataView(whole.buffer);
    view.setInt32(0, groupFirstWord(bytes, false), true);
    view.setInt32(4, groupSecondWord(bytes), true);
    let at = GROUP_HEAD_BYTES;
    for (const piece of pieces) {
      whole.set(piece, at);
      at += piece.length;
    }
    ring.addReferred(-bytes);
    this.#parts.release(references);
    return whole;
  }

  #nextPart(oversized: Uint8Array): PendingBatch {
    const end = Math.min(oversized.length, this.#sentBytes + this.#payloadBytesMax);
    const bytes = new Uint8Array(BATCH_HEADER_BYTES + end - this.#sentBytes);
    bytes.set(oversized.subarray(this.#sentBytes, end), BATCH_HEADER_BYTES);
    this.#sentBytes = end;
    const isLast = end === oversized.length;
    if (isLast) this.#oversized = null;
    return {
      bytes,
      kind: BATCH_PART,
      groups: isLast ? 1 : 0,
      cursor: isLast ? this.#ring.head : null,
    };
  }
}
