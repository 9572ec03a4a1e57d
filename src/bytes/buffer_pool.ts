// Free buffers that are kept for reuse. Allocating megabytes for each request would cost page
// faults, and make V8 run full collections.
import { freeBuffer } from "./mapped_bytes.ts";

const POOLED_BYTES_MAX = 16 * 2 ** 20;
const POOLED_COUNT_MAX = 256;
/** Shorter buffers are left to the garbage collector. */
const FREED_BYTES_MIN = 16_384;

type Bytes = Uint8Array<ArrayBuffer>;

/** Only buffers of equal length are reused, so callers should round their lengths. */
export class BufferPool {
  /** Lowers the limit on the free buffers' total size. */
  bytesMax = Infinity;
  readonly #buffers: Bytes[] = [];
  #bytes = 0;

  /** Returns a buffer with undefined contents. */
  take(lengthBytes: number): Bytes {
    const buffers = this.#buffers;
    let index = buffers.length - 1;
    while (index >= 0 && buffers[index].length !== lengthBytes) index--;
    if (index < 0) return new Uint8Array(lengthBytes);
    this.#bytes -= lengthBytes;
    return index === buffers.length - 1 ? buffers.pop()! : buffers.splice(index, 1)[0];
  }

  add(buffer: Bytes): void {
    if (buffer.length > POOLED_BYTES_MAX) return free(buffer);
    this.#buffers.push(buffer);
    this.#bytes += buffer.length;
    this.trim(Math.min(POOLED_BYTES_MAX, this.bytesMax));
  }

  /** Frees the buffers that have been unused the longest, until at most `bytesMax` remain. */
  trim(bytesMax: number = this.#bytes / 2): void {
    while (this.#bytes > bytesMax || this.#buffers.length > POOLED_COUNT_MAX) {
      this.#bytes -= this.#buffers[0].length;
      free(this.#buffers.shift()!);
    }
  }
}

/** Frees the whole buffer of `bytes`, unless it is short. */
export function free(bytes: Bytes): void {
  if (bytes.length >= FREED_BYTES_MIN) freeBuffer(bytes.buffer);
}
