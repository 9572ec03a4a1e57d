// Where replies are gathered until they are sent: a chain of pooled chunks and of values sent from where they lie.
import { copyPiece, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { createNearBytes } from "../bytes/shared_copy.ts";
import {
  LARGE_CHUNK_BYTES,
  REPLY_CHUNK_BYTES,
  SENT_VALUE_BYTES,
  UNREAD_VALUES_BYTES_MAX,
} from "../limits.ts";

/** Bytes that may be written past the position that was ensured, so that copies may move whole words. */
export const CHUNK_SLACK_BYTES = 8;

/** Replies up to here are copied out of a chunk rather than leave with it. */
const HEAD_BYTES_MAX = 1024;

/** A buffer with its view, made once and used many times. */
export interface Chunk {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly view: DataView<ArrayBuffer>;
  /** What `headOf()` gave last. */
  head: Uint8Array<ArrayBuffer>;
}

/** Makes a chunk that holds `sizeBytes`, and the slack beyond; `isNear`: of those that are near to shared memory. */
export function createChunk(sizeBytes: number, isNear = false): Chunk {
  const count = sizeBytes + CHUNK_SLACK_BYTES;
  const bytes = isNear ? createNearBytes(count) : new Uint8Array(count);
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, count), head: bytes };
}

/** The first `count` bytes of a chunk. Replies are often as long as those before, and a view costs 0.1 µs and garbage. */
export function headOf(chunk: Chunk, count: number): Uint8Array<ArrayBuffer> {
  if (chunk.head.length !== count) chunk.head = chunk.bytes.subarray(0, count);
  return chunk.head;
}

/** Gives chunks of one size, and of any larger size on demand. */
export interface ChunkPool {
  take(sizeBytesMin: number): Chunk;
  give(chunk: Chunk): void;
}

/** A value that is sent piece by piece from where it lies, and let go afterwards. */
export interface ValueSource extends PiecewiseBytes {
  readonly lengthBytes: number;
  /** Called exactly once, when the last byte was sent or will never be. */
  release(): void;
}

/** A part of the replies: a filled chunk, or a value to be sent from where it lies. */
export type Segment =
  | { readonly chunk: Chunk; readonly endBytes: number; readonly source: null }
  | { readonly chunk: null; readonly endBytes: 0; readonly source: ValueSource };

/** Texts of error replies, each with the command that was running. */
class ErrorTexts {
  readonly texts: string[] = [];
  /** By text: where its command begins among the arguments of its batch, −1 if none was running. */
  readonly firsts: number[] = [];
  /** What runs, as the engine keeps it; null between two batches. */
  running: { readonly first: number } | null = null;

  push(text: string): void {
    this.texts.push(text);
    this.firsts.push(this.running?.first ?? -1);
  }

  get length(): number {
    return this.texts.length;
  }
  set length(count: number) {
    this.texts.length = count;
    this.firsts.length = count;
  }
}

/**
 * One per worker; the connection takes what was gathered after each batch.
 * Invariant: `position + ensured bytes <= capacity`, segments are full and in order before the chunk.
 */
export class ReplyBuffer {
  bytes: Uint8Array<ArrayBuffer>;
  view: DataView<ArrayBuffer>;
  position = 0;
  capacity: number;
  chunk: Chunk;
  /** What is full already, in order; empty nearly always. */
  segments: Segment[] = [];
  /** The error replies written, until the engine counts them. */
  readonly errors = new ErrorTexts();
  /** Bytes of memory that the segments take; a value that is sent from where it lies takes SENT_VALUE_BYTES. */
  segmentBytes = 0;
  /** Bytes of the values that are sent from where they lie. */
  valueBytes = 0;
  /** Where replies have to wait for their client, the memory from which on they do. */
  fullBytes = Infinity;
  /** Large values are copied while the segments take less, and above sent from where they lie; 0: always the latter. */
  copiedBytesMax = 0;
  #markSegments = 0;
  #markPosition = 0;
  #markErrors = 0;

  constructor(readonly pool: ChunkPool) {
    this.chunk = pool.take(0);
    this.bytes = this.chunk.bytes;
    this.view = this.chunk.view;
    this.capacity = this.bytes.length - CHUNK_SLACK_BYTES;
  }

  /** Whether what comes next is to wait until these replies were taken. */
  get isFull(): boolean {
    return this.position + this.segmentBytes > this.fullBytes ||
      (this.valueBytes > UNREAD_VALUES_BYTES_MAX && this.fullBytes !== Infinity);
  }

  get isEmpty(): boolean {
    return this.position === 0 && this.segments.length === 0;
  }

  /** Remembers this point for `rewind()`; a later mark replaces it. */
  mark(): void {
    this.#markSegments = this.segments.length;
    this.#markPosition = this.position;
    this.#markErrors = this.errors.length;
  }

  /** Identifies the position of the mark, to tell whether it has moved. */
  get markedAt(): number {
    return this.#markSegments * 2 ** 32 + this.#markPosition;
  }

  /** Takes back everything since the mark. */
  rewind(): void {
    while (this.segments.length > this.#markSegments) {
      const segment = this.segments.pop()!;
      if (segment.source !== null) {
        this.segmentBytes -= SENT_VALUE_BYTES;
        this.valueBytes -= segment.source.lengthBytes;
        segment.source.release();
      } else {
        this.segmentBytes -= segment.chunk.bytes.length;
        this.pool.give(this.chunk);
        this.#use(segment.chunk);
      }
    }
    this.position = this.#markPosition;
    if (this.errors.length > this.#markErrors) this.errors.length = this.#markErrors;
  }

  /** Memory that the segments since the mark take. */
  get bytesSinceMark(): number {
    let bytes = 0;
    for (let i = this.#markSegments; i < this.segments.length; i++) {
      bytes += this.segments[i].chunk?.bytes.length ?? SENT_VALUE_BYTES;
    }
    return bytes;
  }

  /** Lets go of everything. */
  discard(): void {
    this.errors.length = 0;
    if (this.segments.length > 0) {
      for (const { chunk, source } of this.takeSegments()) {
        if (chunk !== null) this.pool.give(chunk);
        else source.release();
      }
    }
    this.position = 0;
    if (this.capacity > REPLY_CHUNK_BYTES) {
      this.pool.give(this.chunk);
      this.#use(this.pool.take(0));
    }
  }

  /** Makes room for `count` more bytes in one piece. */
  ensure(count: number): void {
    if (this.position + count > this.capacity) this.#grow(count);
  }

  /** Appends a value that is sent from where it lies. */
  pushSource(source: ValueSource): void {
    if (this.position <= HEAD_BYTES_MAX) {
      // A header between two large values is copied: a chunk of the pool for each would take gigabytes.
      if (this.position > 0) {
        const chunk = createChunk(this.position);
        chunk.bytes.set(this.bytes.subarray(0, this.position));
        this.segments.push({ chunk, endBytes: this.position, source: null });
        this.segmentBytes += chunk.bytes.length;
        this.position = 0;
      }
    } else {
      this.#close();
      this.#use(this.pool.take(0));
    }
    this.segments.push({ chunk: null, endBytes: 0, source });
    this.valueBytes += source.lengthBytes;
    this.segmentBytes += SENT_VALUE_BYTES;
  }

  /** Appends bytes, over as many chunks as they need. */
  write(bytes: Uint8Array, start: number, end: number): void {
    while (start < end) {
      if (this.position === this.capacity) this.#grow(1);
      const count = Math.min(end - start, this.capacity - this.position);
      this.bytes.set(bytes.subarray(start, start + count), this.position);
      this.position += count;
      start += count;
    }
  }

  /** Appends the bytes `[start, end)` of what lies in pieces, over as many chunks as they need. */
  writePieces(from: PiecewiseBytes, start: number, end: number): void {
    if (this.position + end - start > this.capacity && this.capacity <= REPLY_CHUNK_BYTES) {
      this.#grow(Math.min(end - start, LARGE_CHUNK_BYTES - this.position));
    }
    while (start < end) {
      if (this.position === this.capacity) this.#grow(Math.min(end - start, LARGE_CHUNK_BYTES));
      const room = Math.min(end - start, this.capacity - this.position);
      const count = copyPiece(from, start, room, this.bytes, this.position);
      this.position += count;
      start += count;
    }
  }

  /** Hands over what was written as one chunk, which the caller then owns, and starts anew. */
  takeChunk(): Chunk {
    let taken = this.chunk;
    if (this.position <= REPLY_CHUNK_BYTES && this.capacity > REPLY_CHUNK_BYTES) {
      // A client that reads nothing keeps the chunk: a long one is not for short replies.
      taken = this.pool.take(0);
      taken.bytes.set(this.bytes.subarray(0, this.position));
      this.pool.give(this.chunk);
    }
    this.#begin();
    return taken;
  }

  /** Hands over all segments, the current chunk included, and starts anew. */
  takeSegments(): Segment[] {
    this.#close();
    const taken = this.segments;
    this.segments = [];
    this.segmentBytes = 0;
    this.valueBytes = 0;
    this.#begin();
    return taken;
  }

  /** Where the last replies were long, the next ones are as a rule. */
  #begin(): void {
    this.#use(this.pool.take(this.position > REPLY_CHUNK_BYTES ? LARGE_CHUNK_BYTES : 0));
  }

  /** Appends what another buffer has handed over. */
  append(segments: readonly Segment[]): void {
    if (this.position > 0) {
      this.#close();
      this.#use(this.pool.take(0));
    }
    for (const segment of segments) {
      this.segments.push(segment);
      this.valueBytes += segment.source?.lengthBytes ?? 0;
      this.segmentBytes += segment.chunk?.bytes.length ?? SENT_VALUE_BYTES;
    }
  }

  /** Everything in one piece, to start anew. What is in the store is copied, so this is for who holds its shard. */
  takeBytes(): Uint8Array<ArrayBuffer> {
    if (this.segments.length === 0) {
      const bytes = this.bytes.slice(0, this.position);
      this.position = 0;
      return bytes;
    }
    const segments = this.takeSegments();
    const joined = new Uint8Array(
      segments.reduce((sum, { endBytes, source }) => sum + (source?.lengthBytes ?? endBytes), 0),
    );
    let at = 0;
    for (const { chunk, endBytes, source } of segments) {
      if (chunk !== null) {
        joined.set(chunk.bytes.subarray(0, endBytes), at);
        at += endBytes;
        this.pool.give(chunk);
        continue;
      }
      for (let offset = 0; offset < source.lengthBytes;) {
        const piece = source.piece(offset, source.lengthBytes - offset);
        joined.set(piece, at);
        at += piece.length;
        offset += piece.length;
      }
      source.release();
    }
    return joined;
  }

  /**
   * Makes room for `count` more bytes in one piece. What stands in a short chunk moves into a long one, if that holds both:
   * each chunk is a write of its own, which costs more than the copy.
   */
  #grow(count: number): void {
    const { bytes, chunk, position } = this, wanted = position + count;
    const isMoved = this.capacity <= REPLY_CHUNK_BYTES && wanted <= LARGE_CHUNK_BYTES;
    if (!isMoved && position > 0) this.#close();
    this.#use(this.pool.take(isMoved ? Math.max(wanted, REPLY_CHUNK_BYTES + 1) : count));
    if (isMoved) {
      this.bytes.set(bytes.subarray(0, position));
      this.position = position;
    }
    if (isMoved || position === 0) this.pool.give(chunk);
  }

  #close(): void {
    this.segments.push({ chunk: this.chunk, endBytes: this.position, source: null });
    this.segmentBytes += this.chunk.bytes.length;
  }

  #use(chunk: Chunk): void {
    this.chunk = chunk;
    this.bytes = chunk.bytes;
    this.view = chunk.view;
    this.capacity = chunk.bytes.length - CHUNK_SLACK_BYTES;
    this.position = 0;
  }
}
