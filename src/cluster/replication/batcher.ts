// Cuts the WAL records in a primary's ring into batches that fit the replication log.
import { totalBytes } from "../../bytes/piecewise_bytes.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import { runSlice, type Work } from "../../runtime/pacing.ts";
import { FRAME_RECORDS } from "../../wal/files/frame.ts";
import type { PartSource } from "../../wal/writer/frame_appender.ts";
import { NIL, RECORD_HEADER_BYTES, recordFirstWord, recordSecondWord } from "../../wal/record.ts";
import { type Ring, unitsOf } from "../../wal/ring.ts";
import { BATCH_HEADER_BYTES, BATCH_PART } from "./batch.ts";
import { allocateRecord, copyPieces, freeRecord } from "./record_memory.ts";

/** How long one call works on the ring. A large record stays there until it has been copied. */
const SLICE_MS = 10;

export interface RecordWatcher {
  /** Observes WAL records, `bytes[start..end)` with their headers, before they leave the ring. */
  watch(bytes: Uint8Array, start: number, end: number): Work;
}

/** One WAL record, with space for a batch header in front. */
export interface WrappedEffects {
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** A view of its effects. The buffer has WORD_PADDING_BYTES after them. */
  readonly effects: Uint8Array<ArrayBuffer>;
}

/** A batch whose header is not written yet; `bytes` has space for it. */
export interface PendingBatch {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly kind: number;
  /** The number of WAL records that the batch completes. */
  readonly groups: number;
  /**
   * Committing this batch commits the ring up to this cursor. Null if the batch completes no ring
   * record.
   */
  readonly cursor: number | null;
}

export class Batcher {
  /** The total bytes that have entered and left the queue. */
  queuedTotal = 0;
  takenTotal = 0;
  readonly watchers: Set<RecordWatcher> = new Set();

  readonly #ring: Ring;
  readonly #parts: PartSource;
  readonly #payloadBytesMax: number;
  /** Records taken from the ring or inserted directly. An oversized item is a single record. */
  readonly #queue: PendingBatch[] = [];
  /** The bytes of the queue's first record that have already been taken as parts. */
  #partOffset = 0;
  /** Holds the latest part. Only one batch is in flight, so it can be reused. */
  #partBuffer: Uint8Array<ArrayBuffer> | null = null;
  /** The unfinished work on the ring's first records. */
  #taking: Work | null = null;

  constructor(ring: Ring, parts: PartSource, recordBytesMax: number) {
    this.#ring = ring;
    this.#parts = parts;
    this.#payloadBytesMax = (recordBytesMax - BATCH_HEADER_BYTES) & ~7;
  }

  get queuedBytes(): number {
    return this.queuedTotal - this.takenTotal;
  }

  /** Whether only some parts of a record have been taken. */
  get isMidRecord(): boolean {
    return this.#partOffset > 0;
  }

  /** Whether enough is waiting that a longer wait would not make the batch cheaper. */
  get hasFullBatch(): boolean {
    const ring = this.#ring;
    return this.#queue.length > 0 || this.#taking !== null ||
      ((ring.tail - ring.head) | 0) * 16 >= this.#payloadBytesMax;
  }

  /**
   * Moves the published records before `end` to the queue, which frees the ring. Returns false if
   * that needs another call.
   */
  drain(end: number = this.#ring.tail): boolean {
    const endsAtMs = performance.now() + SLICE_MS;
    while (this.#hasRecordBefore(end)) {
      if (performance.now() > endsAtMs) return false;
      this.#takeFromRing(end);
    }
    return true;
  }

  /**
   * Queues effects that the cluster thread applies itself. To keep the log in the same order as the
   * store, lock all shards and finish `drain()` first.
   */
  insert({ bytes }: WrappedEffects): void {
    this.#push({ bytes, kind: FRAME_RECORDS, groups: 1, cursor: null });
  }

  /** Takes as many records as fit a batch, from the ring up to `end`. Null if there are none. */
  next(end: number): PendingBatch | null {
    const queue = this.#queue;
    if (queue.length === 0 && this.#hasRecordBefore(end)) this.#takeFromRing(end);
    if (queue.length === 0) return null;
    let count = 0, bytes = 0;
    while (count < queue.length && bytes + payloadBytes(queue[count]!) <= this.#payloadBytesMax) {
      bytes += payloadBytes(queue[count++]!);
    }
    const batch = count === 0 ? this.#nextPart() : merge(queue.splice(0, count), bytes);
    this.takenTotal += payloadBytes(batch);
    return batch;
  }

  /** Drops everything unsent, before the store is reloaded. */
  discard(): void {
    while (!this.drain());
    this.#queue.length = this.#partOffset = 0;
    this.takenTotal = this.queuedTotal;
    this.#ring.setSynced(this.#ring.head);
  }

  #push(item: PendingBatch): void {
    this.#queue.push(item);
    this.queuedTotal += payloadBytes(item);
  }

  #hasRecordBefore(end: number): boolean {
    const ring = this.#ring;
    return ((end - ring.head) | 0) > 0 && ring.recordAt(ring.head) >= 0;
  }

  #takeFromRing(end: number): void {
    this.#taking ??= this.#queueItem(end);
    if (runSlice(this.#taking, SLICE_MS).done) this.#taking = null;
  }

  *#queueItem(end: number): Work {
    const ring = this.#ring, { head } = ring;
    let cursor = head, groups = 0, length = 0, hasParts = false;
    while (((end - cursor) | 0) > 0 && !hasParts) {
      const lengthBytes = ring.recordAt(cursor);
      if (lengthBytes < 0) break;
      const units = unitsOf(lengthBytes), isAlone = ring.hasParts(cursor);
      if (groups > 0 && (isAlone || length + units * 8 > this.#payloadBytesMax)) break;
      hasParts = isAlone;
      cursor = (cursor + units) | 0;
      length += units * 8;
      groups++;
    }
    const referenceBytes = ring.recordAt(head);
    let bytes = new Uint8Array(BATCH_HEADER_BYTES + length);
    ring.copy(head, cursor, bytes, BATCH_HEADER_BYTES);
    if (hasParts) {
      const start = BATCH_HEADER_BYTES + RECORD_HEADER_BYTES;
      bytes = yield* this.#inlineBlocks(bytes.subarray(start, start + referenceBytes));
    }
    for (const watcher of this.watchers) {
      yield* watcher.watch(bytes, BATCH_HEADER_BYTES, bytes.byteLength);
    }
    ring.consume(cursor);
    this.#push({ bytes, kind: FRAME_RECORDS, groups, cursor });
  }

  *#inlineBlocks(references: Uint8Array): Work<Uint8Array<ArrayBuffer>> {
    const pieces = this.#parts.pieces(references);
    const { bytes, effects } = yield* wrapEffects(pieces);
    this.#ring.addReferred(-effects.byteLength);
    this.#parts.release(references);
    return bytes;
  }

  #nextPart(): PendingBatch {
    const item = this.#queue[0]!, start = BATCH_HEADER_BYTES + this.#partOffset;
    const part = item.bytes.subarray(start, start + this.#payloadBytesMax);
    this.#partBuffer ??= new Uint8Array(BATCH_HEADER_BYTES + this.#payloadBytesMax);
    const bytes = this.#partBuffer.subarray(0, BATCH_HEADER_BYTES + part.length);
    bytes.set(part, BATCH_HEADER_BYTES);
    this.#partOffset += part.length;
    if (this.#partOffset < payloadBytes(item)) {
      return { bytes, kind: BATCH_PART, groups: 0, cursor: null };
    }
    this.#queue.shift();
    freeRecord(item.bytes);
    this.#partOffset = 0;
    return { bytes, kind: BATCH_PART, groups: 1, cursor: item.cursor };
  }
}

function payloadBytes({ bytes }: PendingBatch): number {
  return bytes.byteLength - BATCH_HEADER_BYTES;
}

/** Joins the pieces of whole effects into one WAL record. */
export function* wrapEffects(pieces: readonly Uint8Array[]): Work<WrappedEffects> {
  const length = totalBytes(pieces);
  const end = BATCH_HEADER_BYTES + unitsOf(length) * 8;
  const bytes = allocateRecord(end + WORD_PADDING_BYTES).subarray(0, end);
  const view = new DataView(bytes.buffer, BATCH_HEADER_BYTES);
  view.setInt32(0, recordFirstWord(length, false), true);
  view.setInt32(4, recordSecondWord(length), true);
  const start = BATCH_HEADER_BYTES + RECORD_HEADER_BYTES;
  yield* copyPieces(pieces, bytes, start);
  bytes.fill(NIL, start + length);
  return { bytes, effects: bytes.subarray(start, start + length) };
}

function merge(items: readonly PendingBatch[], length: number): PendingBatch {
  if (items.length === 1) return items[0]!;
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + length);
  let at = BATCH_HEADER_BYTES, groups = 0, cursor: number | null = null;
  for (const item of items) {
    bytes.set(item.bytes.subarray(BATCH_HEADER_BYTES), at);
    at += payloadBytes(item);
    groups += item.groups;
    cursor = item.cursor ?? cursor;
  }
  return { bytes, kind: FRAME_RECORDS, groups, cursor };
}
