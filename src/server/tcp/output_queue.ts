// What one client has yet to be sent, in order, one write in flight; knows no command and no protocol.
//
// A pending write owns its buffer: the kernel takes bytes from it whenever the client reads. So a chunk goes
// back to the pool only when its write is done; after a partial write the rest moves to a right-sized one.
import {
  LARGE_PIECE_BYTES,
  QUEUED_CHUNK_BYTES_MIN,
  REPLY_CHUNK_BYTES,
  SENT_VALUE_BYTES,
  VECTOR_BUFFERS_MAX,
  VECTOR_BYTES_MAX,
} from "../../limits.ts";
import { gatherPieces } from "../../bytes/piecewise_bytes.ts";
import type { Socket } from "../../runtime/socket.ts";
import {
  type Chunk,
  CHUNK_SLACK_BYTES,
  type ChunkPool,
  createChunk,
  prefixOf,
  type ReplyBuffer,
  type ValueSource,
} from "../../protocol/reply_buffer.ts";
import type { Turns } from "../loop_turns.ts";
import type { Sender, SendRound } from "./send_round.ts";

/** The socket, as far as this file needs it. */
type ByteSink = Pick<Socket, "write" | "send">;

/** Gives chunks for short replies that wait too: QUEUED_CHUNK_BYTES_MIN long. */
export interface QueuePool extends ChunkPool {
  readonly isExhausted: boolean;
  takeSmall(): Chunk;
  trim(): void;
}

/** Tells when replies may go out that the log must have first. */
export interface ReplyHold {
  isReached(cursor: number): boolean;
  /** Has the queue `resume()` whenever that may have changed, as long as it says so, or `abandon()`. */
  wait(queue: OutputQueue): void;
}

interface Queued {
  /** Place in the log that must be on disk before this goes out; null: none. */
  heldTo: number | null;
  /** A chunk that is owned, or a value that is sent from where it lies. */
  chunk: Chunk | null;
  source: ValueSource | null;
  endBytes: number;
}

/** Sent ones at the queue's front before it is moved up: shift() alone took a minute for 200,000. */
const SENT_KEPT_MAX = 1024;

/** What the queues of all connections of a worker share. */
interface OutputShared {
  readonly pool: QueuePool;
  /** Null: nothing is held back. */
  readonly gate: ReplyHold | null;
  /** Null: the others need no turn. */
  readonly turns: Turns | null;
  /** Null: what can be sent is sent at once. */
  readonly round: SendRound | null;
}

/** What the connection is told. */
export interface OutputListener {
  /** Everything was sent. */
  onDrained(): void;
  /** What waits has become as little as `roomBytes` says; told once. */
  onRoom(): void;
  onWriteFailed(error: unknown): void;
}

export class OutputQueue implements Sender {
  /** Bytes of memory that wait here, or are being written. */
  bytes = 0;
  /** Bytes of the values among it that are sent from where they lie. */
  valueBytes = 0;
  /** From how few bytes on `onRoom()` is to be told; −1: it is not. */
  roomBytes = -1;
  /** Bytes that were sent, since the connection's owner took the number. */
  sentBytes = 0;
  /** When a write last got anywhere, as the sweep stamps it; 0 while nothing is in flight. */
  stalledSinceMs = 0;
  /** A write is in flight, or about to be. */
  isWriting = false;

  readonly #sink: ByteSink;
  readonly #listener: OutputListener;
  readonly #shared: OutputShared;
  /** What is being sent: one of the three. */
  #chunk: Chunk | null = null;
  #source: ValueSource | null = null;
  #message: Uint8Array | null = null;
  #at = 0;
  #end = 0;
  /** Those before `#queueHead` were sent. */
  #queue: Queued[] | null = null;
  #queueHead = 0;
  /** What the last of all held replies waits for; those behind it may wait for nothing, once the policy is another. */
  #heldTo: number | null = null;
  #isClosed = false;
  readonly #onWritten: (count: number) => void;
  readonly #onFailed: (error: unknown) => void;
  readonly #onTurn: () => void;

  constructor(sink: ByteSink, listener: OutputListener, shared: OutputShared) {
    this.#sink = sink;
    this.#listener = listener;
    this.#shared = shared;
    this.#onWritten = (count) => this.#written(count);
    this.#onFailed = (error) => this.#failed(error);
    this.#onTurn = () => this.#goOn();
  }

  /** Nothing waits here and nothing is being written. */
  get isIdle(): boolean {
    return !this.isWriting && this.#queue === null;
  }

  /** The memory of the queue, and the rest of the values that it refers to. */
  get unsentBytes(): number {
    return this.bytes + this.valueBytes - (this.#source === null ? 0 : this.#at);
  }

  /** What is held may go out by now; gives whether some of it still waits. */
  resume(): boolean {
    // Looked at first: what is reached between the two looks would be waited for by nobody.
    const waits = !this.#isClosed && this.#queue !== null && this.#heldTo !== null &&
      !this.#shared.gate!.isReached(this.#heldTo);
    if (!this.isWriting && !this.#isClosed && this.#queue !== null) this.#next();
    return waits;
  }

  /** The replies that are held must never be sent: ends the connection. */
  abandon(): void {
    if (!this.#isClosed) this.#listener.onWriteFailed(new Error("the WAL failed"));
  }

  /**
   * Takes all that was gathered, and starts to send it unless a write is in flight; held until the log is on disk
   * up to `heldTo`, unless that is null.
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
        // As good as under way: what comes meanwhile waits behind it.
        this.isWriting = true;
        round.add(this, this.#end);
      }
      return;
    }
    if (out.segments.length === 0 && out.position * 2 > out.bytes.length) {
      // Copying it would cost more than the memory behind it is worth.
      const endBytes = out.position, chunk = out.takeChunk();
      this.#push({ heldTo, chunk, source: null, endBytes });
    } else if (out.segments.length === 0) {
      // Twice the size of the last one that waits. The write in flight does not count: behind a large reply may be a short one.
      const waitingBytes = this.#queue?.at(-1)?.chunk?.bytes.length ?? 0;
      const sizeBytesMin = Math.min(REPLY_CHUNK_BYTES - 1, waitingBytes * 2);
      this.#enqueueCopy(out.bytes, out.position, Math.max(1, sizeBytesMin), heldTo);
    } else {
      for (const { chunk, source, endBytes } of out.takeSegments()) {
        if (chunk !== null && endBytes <= QUEUED_CHUNK_BYTES_MIN) {
          // Nothing joins what stands before a value: no room to grow, or each header would take a whole chunk.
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
      this.#heldTo = heldTo;
      this.#shared.gate!.wait(this);
    } else if (!this.isWriting) this.#next();
  }

  /** Takes the only chunk of `out`. With thousands of replies in flight, short ones are copied instead. */
  #takeChunk(out: ReplyBuffer): Chunk {
    const count = out.position;
    if (!this.#shared.pool.isExhausted || count * 2 > REPLY_CHUNK_BYTES) return out.takeChunk();
    out.position = 0;
    return this.#copy(out.bytes, count, 1);
  }

  /**
   * Takes bytes that no reply goes with, and that never change. Many clients are sent the same at once: where nothing waits
   * they are sent from where they are, and else copied behind what does.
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
      // It took no time of its own, so it ends no round early.
      return round.add(this, 0);
    }
    this.#enqueueCopy(bytes, bytes.length, 1, heldTo);
    this.#sendOrHold(heldTo);
  }

  /** The round of what `take()` was given last has ended. */
  send(): void {
    if (this.#isClosed) this.#endWriting();
    else this.#write();
  }

  /** Lets go of what was not sent. A write in flight must have been ended by closing the socket. */
  close(): void {
    this.#isClosed = true;
    if (!this.isWriting) this.#endWriting();
  }

  /** No write is in flight any more, and none will follow. Until now the kernel may have read queued values too. */
  #endWriting(): void {
    this.isWriting = false;
    this.#letGo();
    for (const { chunk, source } of this.#queue ?? []) {
      if (chunk !== null) this.#shared.pool.release(chunk);
      source?.release();
    }
    this.#queue = null;
  }

  /**
   * Copies replies behind those that wait, into the last one's room or a new chunk of at least `sizeBytesMin`; 0: of
   * just their length.
   */
  #enqueueCopy(
    bytes: Uint8Array,
    count: number,
    sizeBytesMin: number,
    heldTo: number | null,
  ): void {
    const last = this.#queue?.at(-1);
    // What waits for more of the log does not hold back what waits for less.
    const room = last?.chunk && last.heldTo === heldTo
      ? last.chunk.bytes.length - CHUNK_SLACK_BYTES - last.endBytes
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
    this.bytes += queued.chunk?.bytes.length ?? SENT_VALUE_BYTES;
    this.valueBytes += queued.source?.lengthBytes ?? 0;
  }

  #write(): void {
    this.isWriting = true;
    const sink = this.#sink, isSingle = this.#source === null && this.#queue === null;
    if (sink.send === undefined) sink.write(this.#piece()).then(this.#onWritten, this.#onFailed);
    else sink.send(isSingle ? this.#piece() : this.#vector(), this.#onWritten, this.#onFailed);
  }

  /** The rest of what is being sent, and what follows it and may go out. */
  #vector(): Uint8Array[] {
    const vector: Uint8Array[] = [], queue = this.#queue ?? [];
    let bytes = this.#end - this.#at;
    if (this.#source === null) vector.push(this.#piece());
    else {
      const end = Math.min(this.#end, this.#at + VECTOR_BYTES_MAX);
      if (gatherPieces(this.#source, this.#at, end, vector) < this.#end) return vector;
    }
    for (let i = this.#queueHead; i < queue.length; i++) {
      if (bytes >= VECTOR_BYTES_MAX || vector.length === VECTOR_BUFFERS_MAX) break;
      const { heldTo, chunk, source, endBytes } = queue[i];
      if (heldTo !== null && !this.#shared.gate!.isReached(heldTo)) break;
      if (source === null) vector.push(chunk!.bytes.subarray(0, endBytes));
      else {
        const end = Math.min(source.lengthBytes, VECTOR_BYTES_MAX - bytes);
        if (gatherPieces(source, 0, end, vector) < source.lengthBytes) break;
      }
      bytes += source?.lengthBytes ?? endBytes;
    }
    return vector;
  }

  /** What is sent next. */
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
    this.stalledSinceMs = 0;
    while (this.#at > this.#end) {
      const beyond = this.#at - this.#end;
      this.#letGo();
      this.#takeFirst();
      this.#at = beyond;
    }
    // A client that reads fast takes each piece at once.
    const isMore = this.#at < this.#end || this.#queue !== null;
    if (this.#at === this.#end) this.#letGo();
    const { turns } = this.#shared;
    if (isMore && !this.#isClosed && turns !== null && turns.isDue) {
      void turns.wait().then(this.#onTurn);
    } else this.#goOn();
  }

  #goOn(): void {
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

  /** The rest of a partial write does not keep a pooled chunk for as long as the client takes. */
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
    this.#letGo();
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
    this.#write();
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

  #letGo(): void {
    if (this.#chunk !== null) {
      this.bytes -= this.#chunk.bytes.length;
      this.#shared.pool.release(this.#chunk);
      this.#chunk = null;
    } else if (this.#source !== null) {
      this.bytes -= SENT_VALUE_BYTES;
      this.valueBytes -= this.#source.lengthBytes;
      this.#source.release();
      this.#source = null;
    } else if (this.#message !== null) {
      this.bytes -= this.#message.length;
      this.#message = null;
    }
  }
}
