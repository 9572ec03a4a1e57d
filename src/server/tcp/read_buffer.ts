// A client's input buffer, which starts small and grows with its requests.
import { freeMapped, MAPPED_BYTES_MIN, mappedBytes } from "../../bytes/mapped_bytes.ts";
import { createFastCopyBytes, isFastCopy } from "../../bytes/shared_copy.ts";
import {
  READ_BUFFER_BYTES_LARGE_MAX,
  READ_BUFFERS_FAST_COPY,
  READ_BUFFERS_LARGE_BYTES,
  WORD_PADDING_BYTES,
} from "../../limits.ts";

/** A connection's first read buffer. It is small, so that 10,000 idle connections are cheap. */
export const READ_BUFFER_BYTES_START = 1016;
/**
 * A read buffer grows to this size while reads keep filling it. Only a long request grows it
 * further.
 */
export const READ_BUFFER_BYTES_FULL_MAX = 65_528;
/**
 * The size to which a read buffer grows for long requests, so that one read holds several: 16
 * embeddings of 16 KB, or five tensors of 64 KB.
 */
export const READ_BUFFER_BYTES_LONG_MAX = 327_672;
const LONG_REQUEST_BYTES_MIN = 8_192;
/** An empty read buffer up to this size is kept until reads have become small. */
export const READ_BUFFER_BYTES_KEPT_MAX = 16_376;
/**
 * A worker keeps longer read buffers as spares for a second or two. They may total this much, or
 * what the buffers in use leave of READ_BUFFERS_LARGE_BYTES.
 */
const READ_BUFFERS_SPARE_BYTES = 4_194_304;
/** A read buffer shrinks after this many consecutive reads that use less than a quarter of it. */
export const READ_BUFFER_SMALL_READS = 64;

/** The most free initial buffers: enough for the connections that close in one event loop round. */
const INITIAL_BUFFERS_KEPT_MAX = 128;
/** The space beyond the needed bytes that an extended buffer has for the next reads. */
const EXTENSION_BYTES = 2 ** 20;
const NO_BYTES = new Uint8Array(WORD_PADDING_BYTES);

/** A worker's spare read buffers, and the total size of the large ones in use. */
export class ReadBufferPool {
  largeBytes = 0;
  /** The total above which large buffers are freed as soon as they are empty. */
  readonly largeBytesMax: number;
  /** Free buffers of the initial size. Allocating them is a tenth of a short connection's cost. */
  readonly #initial: Uint8Array<ArrayBuffer>[] = [];
  /**
   * Free mapped buffers, newest last. They are kept because page faults are most of the cost of a
   * request of several MB. Each view covers all pages of its buffer that may be resident.
   */
  readonly #spares: Uint8Array<ArrayBuffer>[] = [];
  /** The number of spares that have not been taken since the last `trim()`. */
  #idleSpares = 0;
  /** Free buffers of READ_BUFFER_BYTES_LONG_MAX that allow fast copies into the store. */
  readonly #fastCopy: Uint8Array<ArrayBuffer>[] = [];
  #fastCopyCount = 0;

  constructor(bufferBytes = Infinity) {
    this.largeBytesMax = Math.min(READ_BUFFERS_LARGE_BYTES, bufferBytes);
  }

  takeInitial(): Uint8Array<ArrayBuffer> {
    return this.#initial.pop() ?? new Uint8Array(READ_BUFFER_BYTES_START + WORD_PADDING_BYTES);
  }

  releaseInitial(bytes: Uint8Array<ArrayBuffer>): void {
    if (this.#initial.length < INITIAL_BUFFERS_KEPT_MAX) this.#initial.push(bytes);
  }

  /** Returns a fast-copy buffer, or an ordinary one if all are in use. */
  takeFastCopy(): Uint8Array<ArrayBuffer> {
    const bytes = this.#fastCopy.pop(), length = READ_BUFFER_BYTES_LONG_MAX + WORD_PADDING_BYTES;
    if (bytes !== undefined) return bytes;
    return this.#fastCopyCount++ < READ_BUFFERS_FAST_COPY
      ? createFastCopyBytes(length)
      : new Uint8Array(length);
  }

  releaseFastCopy(bytes: Uint8Array<ArrayBuffer>): void {
    this.#fastCopy.push(bytes);
  }

  get hasSpare(): boolean {
    return this.#spares.length > 0;
  }

  /** Returns a mapped buffer of at least `length` bytes. */
  take(length: number): Uint8Array<ArrayBuffer> {
    if (!this.hasSpare || length > MAPPED_BYTES_MIN) return mappedBytes(length);
    const spare = this.#spares.pop()!;
    this.#idleSpares = Math.min(this.#idleSpares, this.#spares.length);
    return length <= spare.length ? spare : new Uint8Array(spare.buffer, 0, length);
  }

  /** Keeps a mapped buffer as a spare, or frees it. */
  give(bytes: Uint8Array<ArrayBuffer>): void {
    const spareBytes = this.#spares.reduce((sum, { length }) => sum + length, bytes.length);
    const roomBytes = this.largeBytesMax - this.largeBytes;
    if (spareBytes > Math.max(roomBytes, READ_BUFFERS_SPARE_BYTES)) freeMapped(bytes.buffer);
    else this.#spares.push(bytes);
  }

  /** Frees the spares that were not used since the last call. Called periodically. */
  trim(): void {
    for (const { buffer } of this.#spares.splice(0, this.#idleSpares)) freeMapped(buffer);
    this.#idleSpares = this.#spares.length;
  }
}

export class ReadBuffer {
  bytes!: Uint8Array<ArrayBuffer>;
  view!: DataView<ArrayBuffer>;
  /** The number of unconsumed bytes, which start at offset 0. */
  filled = 0;
  #capacity = 0;
  #whole!: Uint8Array<ArrayBuffer>;
  #smallReads = 0;
  readonly #pool: ReadBufferPool;

  constructor(pool: ReadBufferPool) {
    this.#pool = pool;
    this.#allocate(READ_BUFFER_BYTES_START);
  }

  get capacity(): number {
    return this.#capacity;
  }

  /** The free space for the next read. Never empty after `prepare()`. */
  get space(): Uint8Array<ArrayBuffer> {
    return this.filled === 0 ? this.#whole : this.bytes.subarray(this.filled, this.#capacity);
  }

  /** Notes that a read put `count` bytes into `space`. */
  add(count: number): void {
    this.filled += count;
    if (count * 4 > this.#capacity || count * 2 > READ_BUFFER_BYTES_FULL_MAX) this.#smallReads = 0;
    else this.#smallReads++;
  }

  /** Drops the first `count` bytes. */
  consume(count: number): void {
    if (count === this.filled) this.filled = 0;
    else if (count > 0) {
      this.bytes.copyWithin(0, count, this.filled);
      this.filled -= count;
    }
  }

  /**
   * Sizes the buffer for the next read. It fits a request of `neededBytes`, doubles if the last
   * read filled it, and shrinks if it has been too large for a while.
   */
  prepare(neededBytes: number, wasFull: boolean): void {
    const capacity = this.#capacity;
    const isShort = neededBytes < LONG_REQUEST_BYTES_MIN;
    // For long requests, the buffer may grow to a larger size, so that one read can hold several.
    const fullMax = isShort && capacity <= READ_BUFFER_BYTES_FULL_MAX
      ? READ_BUFFER_BYTES_FULL_MAX
      : READ_BUFFER_BYTES_LONG_MAX;
    if (neededBytes > capacity) {
      if (this.#extend(neededBytes)) return;
      // At least double the buffer, because the request's total length is unknown and each growth
      // copies everything. For a long request, leave space for a second one, or each read would
      // return only one. If two requests are large enough, use the size of the fast-copy buffers.
      const isLongest = neededBytes * 2 > READ_BUFFER_BYTES_FULL_MAX;
      const roomBytes = isShort ? neededBytes : isLongest ? fullMax : neededBytes * 2;
      this.#resize(Math.max(neededBytes, roomBytes, capacity * 2));
    } else if (wasFull && capacity < fullMax) {
      this.#resize(Math.min(capacity * 2 + WORD_PADDING_BYTES, fullMax));
    } else if (this.filled === 0 && (!wasFull || capacity > READ_BUFFER_BYTES_LARGE_MAX)) {
      // Keep a large buffer for a client that fills it regularly, because allocating one costs more
      // than running a pipeline. Such a client may go idle at any time, so the total size of these
      // buffers is limited.
      const isKept = capacity <= READ_BUFFER_BYTES_KEPT_MAX ||
        (capacity <= READ_BUFFER_BYTES_LARGE_MAX &&
          this.#pool.largeBytes <= this.#pool.largeBytesMax);
      if (!isKept) this.#allocate(READ_BUFFER_BYTES_KEPT_MAX);
      else if (this.#smallReads > READ_BUFFER_SMALL_READS && capacity > READ_BUFFER_BYTES_START) {
        this.#allocate(
          Math.max(READ_BUFFER_BYTES_START, (capacity >>> 1) - WORD_PADDING_BYTES / 2),
        );
      }
    }
  }

  /** Frees the buffer when the connection ends. */
  release(): void {
    this.#allocate(0);
  }

  /** Grows a mapped buffer without copying it. Returns false if that is not possible. */
  #extend(neededBytes: number): boolean {
    if (this.#capacity <= READ_BUFFER_BYTES_LARGE_MAX) return false;
    const { buffer } = this.bytes, length = neededBytes + EXTENSION_BYTES;
    if (length > buffer.byteLength) return false;
    this.#use(new Uint8Array(buffer, 0, length));
    return true;
  }

  #resize(capacity: number): void {
    this.#allocate(capacity, this.filled);
  }

  /** Replaces the buffer, keeping the first `keptBytes`. */
  #allocate(capacity: number, keptBytes = 0): void {
    const old = this.bytes, oldCapacity = this.#capacity;
    const bytes = capacity + WORD_PADDING_BYTES;
    // A spare shows that requests of several MB are arriving, so skip the sizes in between.
    const isMapped = capacity > READ_BUFFER_BYTES_LARGE_MAX ||
      capacity > READ_BUFFER_BYTES_LONG_MAX && keptBytes > 0 && this.#pool.hasSpare;
    const next = isMapped
      ? this.#pool.take(bytes)
      : capacity === READ_BUFFER_BYTES_LONG_MAX
      ? this.#pool.takeFastCopy()
      : capacity === READ_BUFFER_BYTES_START
      ? this.#pool.takeInitial()
      : capacity === 0
      ? NO_BYTES
      : new Uint8Array(bytes);
    if (keptBytes > 0) next.set(old.subarray(0, keptBytes));
    this.#use(next);
    this.filled = keptBytes;
    // Free large buffers now, or hundreds of MB would wait for the garbage collector.
    if (oldCapacity > READ_BUFFER_BYTES_LARGE_MAX) this.#pool.give(old);
    else if (oldCapacity === READ_BUFFER_BYTES_START) this.#pool.releaseInitial(old);
    else if (oldCapacity > 0 && isFastCopy(old)) this.#pool.releaseFastCopy(old);
  }

  #use(bytes: Uint8Array<ArrayBuffer>): void {
    const capacity = bytes.length - WORD_PADDING_BYTES;
    if (capacity > READ_BUFFER_BYTES_KEPT_MAX) this.#pool.largeBytes += capacity;
    if (this.#capacity > READ_BUFFER_BYTES_KEPT_MAX) this.#pool.largeBytes -= this.#capacity;
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#whole = bytes.subarray(0, capacity);
    this.#capacity = capacity;
    this.#smallReads = 0;
  }
}
