// The bytes of one client that were read and not yet used up: small at first, as large as its requests need.
import { mappedBytes } from "../../bytes/mapped_bytes.ts";
import { createFastCopyBytes, isFastCopy } from "../../bytes/shared_copy.ts";
import {
  LONG_REQUEST_BYTES_MIN,
  READ_BUFFER_BYTES_FULL_MAX,
  READ_BUFFER_BYTES_KEPT_MAX,
  READ_BUFFER_BYTES_LARGE_MAX,
  READ_BUFFER_BYTES_LONG_MAX,
  READ_BUFFER_BYTES_SPARE_MAX,
  READ_BUFFER_BYTES_START,
  READ_BUFFER_SMALL_READS,
  READ_BUFFERS_LARGE_BYTES,
  READ_BUFFERS_NEAR,
} from "../../limits.ts";

/** The parsers load whole words, so there are always this many bytes more. */
const SLACK_BYTES = 8;

/** The large buffers of a worker's connections: what they take together, and one that the next long request can have. */
export class LargeBuffers {
  bytes = 0;
  /** To make its pages anew is half of what a request of a megabyte costs. */
  #spare: ArrayBuffer | null = null;
  #isSpareNew = false;
  /** Buffers of READ_BUFFER_BYTES_LONG_MAX from which values are copied into the store the quickest way. */
  readonly #near: Uint8Array<ArrayBuffer>[] = [];
  #nearMade = 0;

  /** One of these; like others if they are all in use. */
  takeNear(): Uint8Array<ArrayBuffer> {
    const bytes = this.#near.pop(), length = READ_BUFFER_BYTES_LONG_MAX + SLACK_BYTES;
    if (bytes !== undefined) return bytes;
    return this.#nearMade++ < READ_BUFFERS_NEAR
      ? createFastCopyBytes(length)
      : new Uint8Array(length);
  }

  giveNear(bytes: Uint8Array<ArrayBuffer>): void {
    this.#near.push(bytes);
  }

  take(length: number): Uint8Array<ArrayBuffer> {
    const spare = this.#spare;
    if (spare === null || length > spare.byteLength) return mappedBytes(length);
    this.#spare = null;
    return new Uint8Array(spare, 0, length);
  }

  /** `usedBytes`: how much of it may have been written to. */
  give(buffer: ArrayBuffer, usedBytes: number): void {
    if (this.#spare !== null || usedBytes > READ_BUFFER_BYTES_SPARE_MAX) {
      return void buffer.transfer(0);
    }
    this.#spare = buffer;
    this.#isSpareNew = true;
  }

  /** Called now and then: frees the spare one unless it has come since the last time. */
  trim(): void {
    if (!this.#isSpareNew) {
      this.#spare?.transfer(0);
      this.#spare = null;
    }
    this.#isSpareNew = false;
  }
}

export class ReadBuffer {
  bytes!: Uint8Array<ArrayBuffer>;
  view!: DataView<ArrayBuffer>;
  /** Bytes there are; those to be used start at 0. */
  filled = 0;
  #capacity = 0;
  #whole!: Uint8Array<ArrayBuffer>;
  #smallReads = 0;
  readonly #large: LargeBuffers;

  constructor(large: LargeBuffers) {
    this.#large = large;
    this.#allocate(READ_BUFFER_BYTES_START);
  }

  get capacity(): number {
    return this.#capacity;
  }

  /** Where the next read may put its bytes; never empty after `prepare()`. */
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
   * Chooses the size for the next read: room for a request of `neededBytes`, twice as much if the last read
   * filled it, less if it has been too large for a while.
   */
  prepare(neededBytes: number, wasFull: boolean): void {
    const capacity = this.#capacity;
    const isShort = neededBytes < LONG_REQUEST_BYTES_MIN;
    // One that long requests have filled is not long enough either if each read brings them whole.
    const fullMax = isShort && capacity <= READ_BUFFER_BYTES_FULL_MAX
      ? READ_BUFFER_BYTES_FULL_MAX
      : READ_BUFFER_BYTES_LONG_MAX;
    if (neededBytes > capacity) {
      // Twice as large at least: of many arguments only the next one's end is known, and each growth copies all. A long
      // request gets room for the next one too: a buffer that it fills exactly would never grow.
      // The longest size is that of the buffers from which values are copied in one step.
      const isLongest = neededBytes * 2 > READ_BUFFER_BYTES_FULL_MAX;
      const roomBytes = isShort ? neededBytes : isLongest ? fullMax : neededBytes * 2;
      this.#resize(Math.max(neededBytes, roomBytes, capacity * 2));
    } else if (wasFull && capacity < fullMax) {
      this.#resize(Math.min(capacity * 2 + SLACK_BYTES, fullMax));
    } else if (this.filled === 0 && (!wasFull || capacity > READ_BUFFER_BYTES_LARGE_MAX)) {
      // A client that fills one buffer after the other keeps it: made anew for each of its pipelines, it costs
      // more than they do. But nobody sees whether it will go idle, so all of them together have a bound.
      const isKept = capacity <= READ_BUFFER_BYTES_KEPT_MAX ||
        (capacity <= READ_BUFFER_BYTES_LARGE_MAX && this.#large.bytes <= READ_BUFFERS_LARGE_BYTES);
      if (!isKept) this.#allocate(READ_BUFFER_BYTES_KEPT_MAX);
      else if (this.#smallReads > READ_BUFFER_SMALL_READS && capacity > READ_BUFFER_BYTES_START) {
        this.#allocate(Math.max(READ_BUFFER_BYTES_START, (capacity >>> 1) - SLACK_BYTES / 2));
      }
    }
  }

  /** The connection has ended. */
  release(): void {
    this.#allocate(0);
  }

  #resize(capacity: number): void {
    this.#allocate(capacity, this.filled);
  }

  /** Takes a new buffer, with the first `keptBytes` of the old one. */
  #allocate(capacity: number, keptBytes = 0): void {
    const old = this.bytes, oldCapacity = this.#capacity;
    const bytes = capacity + SLACK_BYTES;
    this.bytes = capacity > READ_BUFFER_BYTES_LARGE_MAX
      ? this.#large.take(bytes)
      : capacity === READ_BUFFER_BYTES_LONG_MAX
      ? this.#large.takeNear()
      : new Uint8Array(bytes);
    if (keptBytes > 0) this.bytes.set(old.subarray(0, keptBytes));
    this.view = new DataView(this.bytes.buffer, this.bytes.byteOffset, this.bytes.length);
    this.#whole = this.bytes.subarray(0, capacity);
    this.#capacity = capacity;
    this.filled = keptBytes;
    this.#smallReads = 0;
    if (capacity > READ_BUFFER_BYTES_KEPT_MAX) this.#large.bytes += capacity;
    if (oldCapacity > READ_BUFFER_BYTES_KEPT_MAX) this.#large.bytes -= oldCapacity;
    // The collector would let hundreds of MB wait. Shorter ones are left to it: V8 checks each access to a buffer from the
    // moment on when the first one is detached.
    if (oldCapacity > READ_BUFFER_BYTES_LARGE_MAX) this.#large.give(old.buffer, oldCapacity);
    else if (oldCapacity > 0 && isFastCopy(old)) this.#large.giveNear(old);
  }
}
