// A client's queue of unsent replies, with at most one write in flight.
//
// A pending write owns its buffer, because the kernel reads it whenever the client makes progress.
// A chunk therefore returns to the pool only when its write completes. After a partial write, the
// rest is copied to a chunk of the right size.
import {
  LARGE_PIECE_BYTES,
  QUEUED_CHUNK_BYTES_MIN,
  REPLY_CHUNK_BYTES,
  VECTORED_IO_BUFFERS_MAX,
  VECTORED_IO_BYTES_MAX,
  WORD_PADDING_BYTES,
} from "../../limits.ts";
import { gatherPieces } from "../../bytes/piecewise_bytes.ts";
import type { Outgoing } from "../../pubsub/outgoing.ts";
import type { Socket } from "../../runtime/socket.ts";
import {
  borrowedBytesOf,
  type Chunk,
  type ChunkPool,
  createChunk,
  memoryBytesOf,
  prefixOf,
  type ReplyBuffer,
  type ValueSource,
} from "../../protocol/reply_buffer.ts";
import type { Turns } from "../loop_turns.ts";
import { isWriteTicket } from "../write_gate.ts";
import type { Sender, SendRound } from "./send_round.ts";

type ByteSink = Pick<Socket, "write" | "send">;

/** A pool that also has chunks of QUEUED_CHUNK_BYTES_MIN, for short queued replies. */
export interface QueuePool extends ChunkPool {
  readonly isExhausted: boolean;
  takeSmall(): Chunk;
  trim(): void;
}

/** Decides when replies that depend on the WAL may be sent. */
export interface ReplyHold {
  isReached(cursor: number): boolean;
  /**
   * Calls the queue's `resume()` whenever the WAL advances, until it returns false. Calls the
   * queue's `abandon()` if the WAL fails.
   */
  wait(queue: OutputQueue, cursor: number): void;
}

interface Queued {
  /** The position or ticket that the gate must reach before this is sent, or null. */
  heldTo: number | null;
  /** Either an owned chunk, or a value that is sent without a copy. */
  chunk: Chunk | null;
  source: ValueSource | null;
  endBytes: number;
}

/**
 * The number of sent items after which the array is compacted. Calling `shift()` for each item took
 * a minute for 200,000 items.
 */
const SENT_KEPT_MAX = 1024;

interface OutputShared {
  readonly pool: QueuePool;
  /** Holds replies back until the WAL is synced. Null if replies are never held back. */
  readonly gate: ReplyHold | null;
  /** Lets a long write yield to other clients. Null if the event loop does that by itself. */
  readonly turns: Turns | null;
  /** The send round that batches writes, or null to send immediately. */
  readonly round: SendRound | null;
  /** The messages that must be posted before a reply is sent. Null without other workers. */
  readonly outgoing: Outgoing | null;
}

export interface OutputListener {
  /** Everything was sent. */
  onDrained(): void;
  /** Called once when the queue has shrunk to `roomBytes`. */
  onRoom(): void;
  onWriteFailed(error: unknown): void;
}

export class OutputQueue implements Sender {
  /** The memory of the queued and in-flight buffers. */
  bytes = 0;
  /** The length of the queued values that are sent without a copy. */
  valueBytes = 0;
  /** The queue size in bytes at which `onRoom()` is called, or −1 for never. */
  roomBytes = -1;
  /** Bytes sent since the connection last reset this count. */
  sentBytes = 0;
  /** When a sweep first saw the current write pending, or null after any progress. */
  stalledSinceMs: number | null = null;
  /** A write is in flight, or about to be. */
  isWriting = false;

  readonly #sink: ByteSink;
  readonly #listener: OutputListener;
  readonly #shared: OutputShared;
  /** The item being sent. At most one of the three is set. */
  #chunk: Chunk | null = null;
  #source: ValueSource | null = null;
  #message: Uint8Array | null = null;
  #at = 0;
  #end = 0;
  /** The queued items. Those before the index `#queueHead` have been sent. */
  #queue: Queued[] | null = null;
  #queueHead = 0;
  /**
   * The last WAL position whose sync a reply waits for. It cannot be taken from the last queued
   * item, which may need no sync if the fsync policy has changed.
   */
  #heldTo: number | null = null;
  #isClosed = false;
  readonly #onWritten = (count: number): void => this.#written(count);
  readonly #onFailed = (error: unknown): void => this.#failed(error);
  readonly #onTurn = (): void => this.#continueWriting();

  constructor(sink: ByteSink, listener: OutputListener, shared: OutputShared) {
    this.#sink = sink;
    this.#listener = listener;
    this.#shared = shared;
  }

  get isIdle(): boolean {
    return !this.isWriting && this.#queue === null;
  }

  /** The memory of the queue, plus the unsent bytes of the values that it refers to. */
  get unsentBytes(): number {
    return this.bytes + this.valueBytes - (this.#source === null ? 0 : this.#at);
  }

  /** Sends held replies that have become durable. Returns whether any are still held. */
  resume(): boolean {
    // Compute the result before sending. Otherwise the WAL could reach the position in between, and
    // a reply that is still queued would be reported as sent.
    const waits = !this.#isClosed && this.#queue !== null && this.#heldTo !== null &&
      !this.#shared.gate!.isReached(this.#heldTo);
    if (!this.isWriting && !this.#isClosed && this.#queue !== null) this.#next();
    return waits;
  }

  /** Closes the connection, because its held replies must never be sent. */
  abandon(): void {
    if (!this.#isClosed) this.#listener.onWriteFailed(new Error("the WAL failed"));
  }

  /**
   * Takes all replies from `out`, and starts sending unless a write is in flight. If `heldTo` is
   * not null, they wait until the gate has reached it.
   */
  take(out: ReplyBuffer, heldTo: number | null = null): void {
    if (this.#isClosed) {
      out.discard();
      return;
    }
    if (!this.isWriting && heldTo === null && this.#queue === null && out.segments.length === 0) {
      this.#end = out.position;
      this.#chunk = this.#takeChunk(out);
      this.#at = 0;
      this.bytes = this.#chunk.bytes.length;
      const { round } = this.#shared;
      if (round === null) this.#write();
      else {
        // Counts as in flight, so that later replies queue up after it.
        this.isWriting = true;
        round.add(this, this.#end);
      }
      return;
    }
    if (out.segments.length === 0 && out.position * 2 > out.bytes.length) {
      // The chunk is over half full, so a copy would cost more than the memory that it saves.
      const endBytes = out.position, chunk = out.takeChunk();
      this.#push({ heldTo, chunk, source: null, endBytes });
    } else if (out.segments.length === 0) {
      // A new chunk is twice as large as the last queued one. The chunk that is being written is
      // ignored, because one large reply says nothing about the next.
      const waitingBytes = this.#queue?.at(-1)?.chunk?.bytes.length ?? 0;
      const sizeBytesMin = Math.min(REPLY_CHUNK_BYTES - 1, waitingBytes * 2);
      this.#enqueueCopy(out.bytes, out.position, Math.max(1, sizeBytesMin), heldTo);
    } else {
      for (const { chunk, source, endBytes } of out.takeSegments()) {
        if (chunk !== null && endBytes <= QUEUED_CHUNK_BYTES_MIN) {
          // Copy into a chunk of the exact size. This is the header before a large value, so
          // nothing will be appended, and it should not occupy a whole pooled chunk.
          if (endBytes > 0) this.#enqueueCopy(chunk.bytes, endBytes, 0, heldTo);
          this.#shared.pool.release(chunk);
        } else {
          this.#push({ heldTo, chunk, source, endBytes });
        }
      }
    }
    out.position = 0;
    this.#sendOrHold(heldTo);
  }

  /** Takes a long message, which is sent without a copy. */
  takeSource(source: ValueSource, heldTo: number | null): void {
    if (this.#isClosed) return source.release();
    this.#push({ heldTo, chunk: null, source, endBytes: 0 });
    const { round } = this.#shared;
    if (heldTo !== null || this.isWriting || round === null) return this.#sendOrHold(heldTo);
    if (this.#queue!.length - this.#queueHead > 1) return this.#sendOrHold(null);
    this.#takeFirst();
    this.isWriting = true;
    round.add(this, 0);
  }

  #sendOrHold(heldTo: number | null): void {
    if (heldTo !== null) {
      if (!isWriteTicket(heldTo)) this.#heldTo = heldTo;
      this.#shared.gate!.wait(this, heldTo);
    } else if (!this.isWriting) this.#next();
  }

  /**
   * Takes the only chunk of `out`. If the pool has run out of chunks, as with thousands of replies
   * in flight, returns a small copy of a short reply instead.
   */
  #takeChunk(out: ReplyBuffer): Chunk {
    const count = out.position;
    if (!this.#shared.pool.isExhausted || count * 2 > REPLY_CHUNK_BYTES) return out.takeChunk();
    out.position = 0;
    return this.#copy(out.bytes, count, 1);
  }

  /**
   * Takes an immutable message that many clients are sent. It is copied only if it must be queued.
   */
  takeShared(bytes: Uint8Array, heldTo: number | null): void {
    if (this.#isClosed) return;
    if (heldTo === null && this.isIdle) {
      this.#message = bytes;
      this.#at = 0;
      this.#end = bytes.length;
      this.bytes = bytes.length;
      const { round } = this.#shared;
      if (round === null) return this.#write();
      this.isWriting = true;
      // Report 0 bytes. A shared message takes no time to produce for each client, so it should not
      // end the round early.
      return round.add(this, 0);
    }
    this.#enqueueCopy(bytes, bytes.length, 1, heldTo);
    this.#sendOrHold(heldTo);
  }

  /** Called at the end of the send round, or when the worker's messages have been posted. */
  send(): void {
    if (this.#isClosed) this.#endWriting();
    else this.#write();
  }

  /** Frees unsent replies. Close the socket first, which ends any write in flight. */
  close(): void {
    this.#isClosed = true;
    if (!this.isWriting) this.#endWriting();
  }

  /**
   * Frees everything that is queued. Call it after the last write, because until then the kernel
   * may be reading queued values too.
   */
  #endWriting(): void {
    this.isWriting = false;
    this.#releaseCurrent();
    for (const { chunk, source } of this.#queue ?? []) {
      if (chunk !== null) this.#shared.pool.release(chunk);
      source?.release();
    }
    this.#queue = null;
  }

  /**
   * Appends a copy to the last queued chunk, or to a new one of at least `sizeBytesMin`. If that is
   * 0, the new chunk has the exact length.
   */
  #enqueueCopy(
    bytes: Uint8Array,
    count: number,
    sizeBytesMin: number,
    heldTo: number | null,
  ): void {
    const last = this.#queue?.at(-1);
    // Replies that wait for different WAL positions do not share a chunk.
    const room = last?.chunk && last.heldTo === heldTo
      ? last.chunk.bytes.length - WORD_PADDING_BYTES - last.endBytes
      : 0;
    if (last?.chunk && last.heldTo === heldTo && room >= count) {
      last.chunk.bytes.set(bytes.subarray(0, count), last.endBytes);
      last.endBytes += count;
      return;
    }
    const chunk = this.#copy(bytes, count, sizeBytesMin);
    this.#push({ heldTo, chunk, source: null, endBytes: count });
  }

  #copy(bytes: Uint8Array, count: number, sizeBytesMin: number): Chunk {
    const sizeBytes = Math.max(count, sizeBytesMin);
    const chunk = sizeBytesMin === 0 || sizeBytes > QUEUED_CHUNK_BYTES_MIN
      ? createChunk(sizeBytes)
      : this.#shared.pool.takeSmall();
    if (count < 32) { for (let i = 0; i < count; i++) chunk.bytes[i] = bytes[i]; }
    else chunk.bytes.set(bytes.subarray(0, count));
    return chunk;
  }

  #push(queued: Queued): void {
    (this.#queue ??= []).push(queued);
    this.bytes += queued.chunk?.bytes.length ?? memoryBytesOf(queued.source!);
    this.valueBytes += borrowedBytesOf(queued.source);
  }

  #write(): void {
    this.isWriting = true;
    const { outgoing } = this.#shared;
    if (outgoing !== null && outgoing.hasUnposted) return outgoing.hold(this);
    const sink = this.#sink, isSingle = this.#source === null && this.#queue === null;
    if (sink.send === undefined) sink.write(this.#piece()).then(this.#onWritten, this.#onFailed);
    else sink.send(isSingle ? this.#piece() : this.#vector(), this.#onWritten, this.#onFailed);
  }

  /**
   * Returns the buffers for one vectored write: the rest of the current item, and the sendable
   * items after it.
   */
  #vector(): Uint8Array[] {
    const vector: Uint8Array[] = [], queue = this.#queue ?? [];
    let bytes = this.#end - this.#at;
    if (this.#source === null) vector.push(this.#piece());
    else {
      const end = Math.min(this.#end, this.#at + VECTORED_IO_BYTES_MAX);
      if (gatherPieces(this.#source, this.#at, end, vector) < this.#end) return vector;
    }
    for (let i = this.#queueHead; i < queue.length; i++) {
      if (bytes >= VECTORED_IO_BYTES_MAX || vector.length === VECTORED_IO_BUFFERS_MAX) break;
      const { heldTo, chunk, source, endBytes } = queue[i];
      if (heldTo !== null && !this.#shared.gate!.isReached(heldTo)) break;
      if (source === null) vector.push(chunk!.bytes.subarray(0, endBytes));
      else {
        const end = Math.min(source.lengthBytes, VECTORED_IO_BYTES_MAX - bytes);
        if (gatherPieces(source, 0, end, vector) < source.lengthBytes) break;
      }
      bytes += source?.lengthBytes ?? endBytes;
    }
    return vector;
  }

  #piece(): Uint8Array {
    if (this.#chunk !== null) {
      return this.#at === 0
        ? prefixOf(this.#chunk, this.#end)
        : this.#chunk.bytes.subarray(this.#at, this.#end);
    }
    if (this.#source !== null) return this.#source.piece(this.#at, LARGE_PIECE_BYTES);
    return this.#at === 0 ? this.#message! : this.#message!.subarray(this.#at);
  }

  #written(count: number): void {
    this.#at += count;
    this.sentBytes += count;
    this.stalledSinceMs = null;
    while (this.#at > this.#end) {
      const beyond = this.#at - this.#end;
      this.#releaseCurrent();
      this.#takeFirst();
      this.#at = beyond;
    }
    // A fast reader accepts each piece immediately, so yield when the time slice is over.
    const isMore = this.#at < this.#end || this.#queue !== null;
    if (this.#at === this.#end) this.#releaseCurrent();
    const { turns } = this.#shared;
    if (isMore && !this.#isClosed && turns !== null && turns.isDue) {
      void turns.wait().then(this.#onTurn);
    } else this.#continueWriting();
  }

  #continueWriting(): void {
    if (this.#isClosed) this.#endWriting();
    else if (this.#at < this.#end) {
      if (this.#chunk !== null) this.#rightSize(this.#chunk);
      this.#write();
    } else this.#next();
  }

  #failed(error: unknown): void {
    this.#endWriting();
    if (!this.#isClosed) this.#listener.onWriteFailed(error);
  }

  /** Copies the rest of a partial write, so that a slow client does not hold a pooled chunk. */
  #rightSize(chunk: Chunk): void {
    const rest = this.#end - this.#at;
    if (chunk.bytes.length < rest * 2) return;
    const smaller = createChunk(rest);
    smaller.bytes.set(chunk.bytes.subarray(this.#at, this.#end));
    this.bytes += smaller.bytes.length - chunk.bytes.length;
    this.#shared.pool.release(chunk);
    this.#chunk = smaller;
    this.#at = 0;
    this.#end = rest;
  }

  #next(): void {
    this.#releaseCurrent();
    this.isWriting = false;
    if (this.bytes <= this.roomBytes) {
      this.roomBytes = -1;
      this.#listener.onRoom();
    }
    const queue = this.#queue;
    if (queue === null) {
      this.#listener.onDrained();
      return;
    }
    const first = queue[this.#queueHead];
    if (first.heldTo !== null && !this.#shared.gate!.isReached(first.heldTo)) return;
    this.#takeFirst();
    if (this.#end === 0) this.#next();
    else this.#write();
  }

  /** Makes the first queued entry the one that is being sent. */
  #takeFirst(): void {
    const queue = this.#queue!, first = queue[this.#queueHead++];
    this.#chunk = first.chunk;
    this.#source = first.source;
    first.chunk = null;
    first.source = null;
    if (this.#queueHead === queue.length) {
      this.#queue = null;
      this.#queueHead = 0;
    } else if (this.#queueHead >= SENT_KEPT_MAX && this.#queueHead * 2 >= queue.length) {
      queue.splice(0, this.#queueHead);
      this.#queueHead = 0;
    }
    this.#at = 0;
    this.#end = this.#source?.lengthBytes ?? first.endBytes;
  }

  #releaseCurrent(): void {
    if (this.#chunk !== null) {
      this.bytes -= this.#chunk.bytes.length;
      this.#shared.pool.release(this.#chunk);
      this.#chunk = null;
    } else if (this.#source !== null) {
      this.bytes -= memoryBytesOf(this.#source);
      this.valueBytes -= borrowedBytesOf(this.#source);
      this.#source.release();
      this.#source = null;
    } else if (this.#message !== null) {
      this.bytes -= this.#message.length;
      this.#message = null;
    }
  }
}
