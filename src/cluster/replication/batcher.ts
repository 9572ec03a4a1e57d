// From the ring to batches: what a primary's workers have changed, in pieces that fit a record of the group's log.
import { FRAME_GROUPS } from "../../wal/files/frame.ts";
import type { PartSource } from "../../wal/writer/log_writer.ts";
import { GROUP_HEAD_BYTES, groupFirstWord, groupSecondWord, NIL } from "../../wal/record.ts";
import { type Ring, unitsOf } from "../../wal/ring.ts";
import { BATCH_HEAD_BYTES, BATCH_PART } from "./batch.ts";

/** A batch that lacks only its head, for which `bytes` has room in front. */
export interface Taken {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly kind: number;
  readonly groups: number;
  /** The place in the ring before which all is accepted with this batch; null: the group's last piece says it. */
  readonly cursor: number | null;
}

export class Batcher {
  readonly #ring: Ring;
  readonly #parts: PartSource;
  readonly #payloadBytesMax: number;
  /** A group that is longer than a record, and how much of it was taken. */
  #long: Uint8Array | null = null;
  #done = 0;
  /** Groups that do not come from the ring, and go before what is in there. */
  readonly #inserted: Uint8Array[] = [];
  /** Sees the groups of the ring before they are sent: `bytes[start..end)`, each with its head. */
  watch: ((bytes: Uint8Array, start: number, end: number) => void) | null = null;

  constructor(ring: Ring, parts: PartSource, recordBytesMax: number) {
    this.#ring = ring;
    this.#parts = parts;
    this.#payloadBytesMax = (recordBytesMax - BATCH_HEAD_BYTES) & ~7;
  }

  /** Has a group sent, with its head and padded, that this node's thread has applied by itself. */
  insert(group: Uint8Array): void {
    this.#inserted.push(group);
  }

  /** How many of them were not taken yet. */
  get insertedCount(): number {
    return this.#inserted.length;
  }

  /** Whether a group has begun whose end is not taken. */
  get isWithin(): boolean {
    return this.#long !== null;
  }

  /** Takes what is published out of the ring, as much as fits; null: there is nothing. */
  next(): Taken | null {
    if (this.#long === null && this.#inserted.length > 0) {
      this.#long = this.#inserted.shift()!;
      this.#done = 0;
    }
    if (this.#long !== null) return this.#nextPart(this.#long);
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
    if (groups === 0) return this.#takeLong();
    const batch = new Uint8Array(BATCH_HEAD_BYTES + bytes);
    ring.copy(head, cursor, batch, BATCH_HEAD_BYTES);
    ring.consume(cursor);
    this.watch?.(batch, BATCH_HEAD_BYTES, batch.length);
    return { bytes: batch, kind: FRAME_GROUPS, groups, cursor };
  }

  /** What is in the ring goes nowhere: memory is replaced. */
  discard(): void {
    const ring = this.#ring;
    this.#long = null;
    this.#inserted.length = 0;
    while (!ring.isEmpty) {
      const lengthBytes = ring.groupAt(ring.head);
      if (lengthBytes < 0) break;
      if (ring.hasParts(ring.head)) this.#takeGroup(lengthBytes);
      else ring.consume((ring.head + unitsOf(lengthBytes)) | 0);
    }
    ring.setSynced(ring.head);
  }

  #takeLong(): Taken | null {
    const ring = this.#ring;
    if (ring.isEmpty) return null;
    const lengthBytes = ring.groupAt(ring.head);
    if (lengthBytes < 0) return null;
    this.#long = this.#takeGroup(lengthBytes);
    this.#done = 0;
    this.watch?.(this.#long, 0, this.#long.length);
    return this.#nextPart(this.#long);
  }

  /** The ring's first group as a frame has it, with all that it refers to. */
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

  #nextPart(long: Uint8Array): Taken {
    const end = Math.min(long.length, this.#done + this.#payloadBytesMax);
    const bytes = new Uint8Array(BATCH_HEAD_BYTES + end - this.#done);
    bytes.set(long.subarray(this.#done, end), BATCH_HEAD_BYTES);
    this.#done = end;
    const isLast = end === long.length;
    if (isLast) this.#long = null;
    return {
      bytes,
      kind: BATCH_PART,
      groups: isLast ? 1 : 0,
      cursor: isLast ? this.#ring.head : null,
    };
  }
}
