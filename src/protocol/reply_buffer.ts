// The buffer that collects replies until they are sent. It is a chain of pooled chunks and of large
// values that are sent in place, without copying.
import { copyPiece, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { createFastCopyBytes } from "../bytes/shared_copy.ts";
import {
  LARGE_CHUNK_BYTES,
  REPLY_CHUNK_BYTES,
  SENT_VALUE_BYTES,
  UNREAD_VALUES_BYTES_MAX,
  WORD_PADDING_BYTES,
} from "../limits.ts";

/**
 * A value that is sent in place ends the current chunk. If the chunk holds at most this many bytes,
 * they are copied out, so that the chunk can be reused.
 */
const COPIED_PREFIX_BYTES_MAX = 1024;

/** A reusable buffer with its view. */
export interface Chunk {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly view: DataView<ArrayBuffer>;
  /** The view that `prefixOf()` returned last. */
  prefix: Uint8Array<ArrayBuffer>;
}

/**
 * Allocates a chunk of `sizeBytes`, plus padding for word stores. With `isInWasmMemory` it is
 * allocated in the thread's WebAssembly memory, because copies from the store to there are fastest.
 */
export function createChunk(sizeBytes: number, isInWasmMemory = false): Chunk {
  const count = sizeBytes + WORD_PADDING_BYTES;
  const bytes = isInWasmMemory ? createFastCopyBytes(count) : new Uint8Array(count);
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, count), prefix: bytes };
}

/**
 * Returns a view of the first `count` bytes. The view is cached, because replies often have the
 * same length, and a new view costs 0.1 µs and garbage.
 */
export function prefixOf(chunk: Chunk, count: number): Uint8Array<ArrayBuffer> {
  if (chunk.prefix.length !== count) chunk.prefix = chunk.bytes.subarray(0, count);
  return chunk.prefix;
}

/** A pool of chunks of a standard size, which also provides larger ones on demand. */
export interface ChunkPool {
  take(sizeBytesMin: number): Chunk;
  release(chunk: Chunk): void;
}

/** A value that is sent in place, piece by piece, and then released. */
export interface ValueSource extends PiecewiseBytes {
  /** A source of length 0 adds nothing to the reply. It only reports that the reply has been sent. */
  readonly lengthBytes: number;
  /** Set if only this reply holds the value's memory, which then counts like a buffer's. */
  readonly isOwned?: true;
  /** Set for an owned value in one piece that is no text. Frees its bytes ahead of `release()`. */
  readonly freeBinary?: () => void;
  /** Called exactly once, when the last byte has been sent or the reply is dropped. */
  release(): void;
}

/** Returns the memory that a reply takes for a value that is sent in place. */
export function memoryBytesOf(source: ValueSource): number {
  return SENT_VALUE_BYTES + (source.isOwned === true ? source.lengthBytes : 0);
}

/** Returns the length of such a value if the store or other replies hold it, and otherwise 0. */
export function borrowedBytesOf(source: ValueSource | null): number {
  return source === null || source.isOwned === true ? 0 : source.lengthBytes;
}

/** One link in the chain: a filled chunk, or a value to send in place. */
export type Segment =
  | { readonly chunk: Chunk; readonly endBytes: number; readonly source: null }
  | { readonly chunk: null; readonly endBytes: 0; readonly source: ValueSource };

/** The texts of error replies, each with the command that caused it. */
class ErrorTexts {
  readonly texts: string[] = [];
  /**
   * For each text, the index of its command's first argument in the batch, or −1 for no command.
   */
  readonly firsts: number[] = [];
  /** The running command, set by the engine. Null between batches. */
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
 * The replies that a worker has written but not sent. The connection takes them after each batch.
 * The output is the `segments` in order, followed by the first `position` bytes of `chunk`. After
 * `ensure(n)`, `position + n <= capacity`.
 */
export class ReplyBuffer {
  bytes: Uint8Array<ArrayBuffer>;
  view: DataView<ArrayBuffer>;
  position = 0;
  capacity: number;
  chunk: Chunk;
  /** The completed segments, in order. Almost always empty. */
  segments: Segment[] = [];
  /** The error replies that the engine has not counted yet. */
  readonly errors = new ErrorTexts();
  /** The bytes of memory that the segments use. See `memoryBytesOf()`. */
  segmentBytes = 0;
  /** The total length of the other values to be sent in place. */
  valueBytes = 0;
  /**
   * The memory use above which `isFull` is true. Infinite if the client's commands cannot pause.
   */
  fullBytes = Infinity;
  /** Large values are copied while `segmentBytes` is below this, and otherwise sent in place. */
  copiedBytesMax = 0;
  /** The smallest chunk that follows a full one. */
  #grownBytesMin = 0;
  #markSegments = 0;
  #markPosition = 0;
  #markErrors = 0;

  constructor(readonly pool: ChunkPool) {
    this.chunk = pool.take(0);
    this.bytes = this.chunk.bytes;
    this.view = this.chunk.view;
    this.capacity = this.bytes.length - WORD_PADDING_BYTES;
  }

  /** Whether further commands must wait until these replies have been taken. */
  get isFull(): boolean {
    return this.position + this.segmentBytes > this.fullBytes ||
      (this.valueBytes > UNREAD_VALUES_BYTES_MAX && this.fullBytes !== Infinity);
  }

  get isEmpty(): boolean {
    return this.position === 0 && this.segments.length === 0;
  }

  /** Sets the point to which `rewind()` returns, replacing any earlier mark. */
  mark(): void {
    this.#markSegments = this.segments.length;
    this.#markPosition = this.position;
    this.#markErrors = this.errors.length;
  }

  /**
   * A number that identifies the mark's position. Callers compare two of them to see whether the
   * mark has moved.
   */
  get markedAt(): number {
    return this.#markSegments * 2 ** 32 + this.#markPosition;
  }

  /** Discards everything written since the mark. */
  rewind(): void {
    while (this.segments.length > this.#markSegments) {
      const segment = this.segments.pop()!;
      if (segment.source !== null) {
        this.segmentBytes -= memoryBytesOf(segment.source);
        this.valueBytes -= borrowedBytesOf(segment.source);
        segment.source.release();
      } else {
        this.segmentBytes -= segment.chunk.bytes.length;
        this.pool.release(this.chunk);
        this.#use(segment.chunk);
      }
    }
    this.position = this.#markPosition;
    if (this.errors.length > this.#markErrors) this.errors.length = this.#markErrors;
  }

  /** The bytes of memory that the segments added since the mark use. */
  get bytesSinceMark(): number {
    let bytes = 0;
    for (let i = this.#markSegments; i < this.segments.length; i++) {
      const { chunk, source } = this.segments[i];
      bytes += chunk === null ? memoryBytesOf(source) : chunk.bytes.length;
    }
    return bytes;
  }

  /** Discards everything, and releases the chunks and values. */
  discard(): void {
    this.errors.length = 0;
    if (this.segments.length > 0) {
      for (const { chunk, source } of this.takeSegments()) {
        if (chunk !== null) this.pool.release(chunk);
        else source.release();
      }
    }
    this.position = 0;
    if (this.capacity > REPLY_CHUNK_BYTES) {
      this.pool.release(this.chunk);
      this.#use(this.pool.take(0));
    }
  }

  /** Ensures `count` contiguous bytes of free space. */
  ensure(count: number): void {
    if (this.position + count > this.capacity) this.#grow(count);
  }

  /** Appends a value to be sent in place. */
  pushSource(source: ValueSource): void {
    if (this.position <= COPIED_PREFIX_BYTES_MAX) {
      // Copy the short header to a chunk of its own size. Keeping a pooled chunk for each large
      // value could add up to gigabytes.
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
    this.valueBytes += borrowedBytesOf(source);
    this.segmentBytes += memoryBytesOf(source);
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

  /** Appends the bytes `[start, end)` of a piecewise value, over as many chunks as they need. */
  writePieces(from: PiecewiseBytes, start: number, end: number): void {
    if (this.position + end - start > this.capacity && this.capacity <= REPLY_CHUNK_BYTES) {
      this.#grow(Math.min(end - start, LARGE_CHUNK_BYTES - this.position));
    }
    while (start < end) {
      if (this.position === this.capacity) this.#grow(Math.min(end - start, LARGE_CHUNK_BYTES));
      const free = Math.min(end - start, this.capacity - this.position);
      const count = copyPiece(from, start, free, this.bytes, this.position);
      this.position += count;
      start += count;
    }
  }

  /** Transfers the current chunk to the caller, and starts a new one. */
  takeChunk(): Chunk {
    let taken = this.chunk;
    if (this.position <= REPLY_CHUNK_BYTES && this.capacity > REPLY_CHUNK_BYTES) {
      // Copy short output to a small chunk, because a client that does not read holds on to its
      // chunk.
      taken = this.pool.take(0);
      taken.bytes.set(this.bytes.subarray(0, this.position));
      this.pool.release(this.chunk);
    }
    this.#begin();
    return taken;
  }

  /** Transfers all segments, including the current chunk, to the caller, and starts a new chunk. */
  takeSegments(): Segment[] {
    this.#close();
    const taken = this.segments;
    this.segments = [];
    this.segmentBytes = 0;
    this.valueBytes = 0;
    this.#begin();
    return taken;
  }

  /**
   * Starts a new chunk. It is large if the last output was long, because the next usually is too.
   */
  #begin(): void {
    this.#use(this.pool.take(this.position > REPLY_CHUNK_BYTES ? LARGE_CHUNK_BYTES : 0));
  }

  /** Appends segments taken from another buffer. */
  append(segments: readonly Segment[]): void {
    if (this.position > 0) {
      this.#close();
      this.#use(this.pool.take(0));
    }
    for (const segment of segments) {
      this.segments.push(segment);
      const { chunk, source } = segment;
      this.valueBytes += borrowedBytesOf(source);
      this.segmentBytes += chunk === null ? memoryBytesOf(source) : chunk.bytes.length;
    }
  }

  /**
   * Creates a buffer for one reply that may become long. After its first chunk it takes large ones,
   * whose memory the pool frees at once.
   */
  createDetached(): ReplyBuffer {
    const detached = new ReplyBuffer(this.pool);
    detached.#grownBytesMin = LARGE_CHUNK_BYTES;
    return detached;
  }

  /** Moves all output of another buffer to the end of this one. */
  takeOver(other: ReplyBuffer): void {
    if (other.segments.length > 0) return this.append(other.takeSegments());
    this.write(other.bytes, 0, other.position);
    other.position = 0;
  }

  /** Releases all memory. The buffer must not be used again. */
  close(): void {
    this.discard();
    this.pool.release(this.chunk);
  }

  /**
   * Returns all output as one array, and empties the buffer. Values in the store are copied, so the
   * caller must hold their shards' locks.
   */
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
        this.pool.release(chunk);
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
   * Provides `count` contiguous bytes. The contents of a small chunk move to a large one if both
   * fit, because each chunk needs its own write, which costs more than the copy.
   */
  #grow(count: number): void {
    const { bytes, chunk, position } = this, wanted = position + count;
    const isMoved = this.capacity <= REPLY_CHUNK_BYTES && wanted <= LARGE_CHUNK_BYTES;
    if (!isMoved && position > 0) this.#close();
    const bytesMin = isMoved ? Math.max(wanted, REPLY_CHUNK_BYTES + 1) : count;
    this.#use(this.pool.take(Math.max(bytesMin, this.#grownBytesMin)));
    if (isMoved) {
      this.bytes.set(bytes.subarray(0, position));
      this.position = position;
    }
    if (isMoved || position === 0) this.pool.release(chunk);
  }

  #close(): void {
    this.segments.push({ chunk: this.chunk, endBytes: this.position, source: null });
    this.segmentBytes += this.chunk.bytes.length;
  }

  #use(chunk: Chunk): void {
    this.chunk = chunk;
    this.bytes = chunk.bytes;
    this.view = chunk.view;
    this.capacity = chunk.bytes.length - WORD_PADDING_BYTES;
    this.position = 0;
  }
}
