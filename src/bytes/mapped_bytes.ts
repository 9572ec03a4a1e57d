// Large temporary buffers whose memory returns to the operating system when they are freed.
import { libc } from "../runtime/libc.ts";
import { MemoryAdvice } from "../runtime/memory_advice.ts";

/**
 * The size from which malloc always uses mmap, and unmaps a buffer when it is freed. Freeing a
 * smaller buffer above 128 KiB makes malloc retain twice that size in each thread. For example,
 * receiving fields of 8 MB left the process 25 MB larger.
 */
export const MAPPED_BYTES_MIN = 33 * 2 ** 20;

/**
 * Allocates zeroed bytes, whose pages use memory only once written. `bytes.buffer.transfer(0)`
 * frees them immediately.
 */
export function mappedBytes(length: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(new ArrayBuffer(Math.max(length, MAPPED_BYTES_MIN)), 0, length);
}

const DRAIN_STEP_BYTES = 4 * 2 ** 20;

/**
 * Passes `bytes` to `take` in pieces, after which their contents are undefined. On Linux the memory
 * of each piece is released at once, so that copying a long buffer does not double its size.
 */
export function drainBuffer(
  bytes: Uint8Array,
  take: (piece: Uint8Array, offset: number) => void,
): void {
  const advice = libc === null || bytes.length <= DRAIN_STEP_BYTES ? null : new MemoryAdvice(libc);
  for (let offset = 0; offset < bytes.length; offset += DRAIN_STEP_BYTES) {
    const piece = bytes.subarray(offset, offset + DRAIN_STEP_BYTES);
    take(piece, offset);
    advice?.release(piece);
  }
}
