// Large temporary buffers whose memory returns to the operating system when they are freed.
import { boundLibc } from "../runtime/libc.ts";
import { MemoryAdvice } from "../runtime/memory_advice.ts";

/**
 * The size from which malloc always uses mmap, and unmaps a buffer when it is freed. That also
 * holds without `configureAllocator()`, when freeing a smaller buffer above 128 KiB makes malloc
 * retain twice that size in each thread.
 */
export const MAPPED_BYTES_MIN = 33 * 2 ** 20;

/**
 * Allocates zeroed bytes, whose pages use memory only once written. `bytes.buffer.transfer(0)`
 * frees them immediately.
 */
export function mappedBytes(length: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(new ArrayBuffer(Math.max(length, MAPPED_BYTES_MIN)), 0, length);
}

/** Shorter buffers are left to V8, which checks every buffer access once any has been detached. */
const FREED_BYTES_MIN = 4 * 2 ** 20;

/**
 * Frees the whole buffer of `bytes` if it is large. The garbage collector cannot be relied on for a
 * command's arguments, because reused objects refer to them until a similar command runs.
 */
export function freeIfLarge(bytes: Uint8Array): void {
  if (bytes.length >= FREED_BYTES_MIN) (bytes.buffer as ArrayBuffer).transfer(0);
}

/** On Linux, returns the pages of `bytes` to the system. Their contents are then undefined. */
export function releasePages(bytes: Uint8Array): void {
  const libc = boundLibc();
  if (libc !== null) new MemoryAdvice(libc).release(bytes);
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
  for (let offset = 0; offset < bytes.length; offset += DRAIN_STEP_BYTES) {
    const piece = bytes.subarray(offset, offset + DRAIN_STEP_BYTES);
    take(piece, offset);
    if (bytes.length > DRAIN_STEP_BYTES) releasePages(piece);
  }
}
