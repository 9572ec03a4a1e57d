// Large temporary buffers whose memory returns to the operating system when they are freed.
//
// Where possible, freeing releases a buffer's pages instead of detaching it. Once a thread has
// detached a buffer with several views, V8 checks every access to any buffer, and all commands take
// a tenth more CPU until the server is restarted.
import { releasedBuffers } from "../runtime/heap_release.ts";
import { boundLibc } from "../runtime/libc.ts";
import { MemoryAdvice } from "../runtime/memory_advice.ts";

/**
 * The size from which malloc always uses mmap, and unmaps a buffer when it is freed. That also
 * holds without `configureAllocator()`, when freeing a smaller buffer above 128 KiB makes malloc
 * retain twice that size in each thread.
 */
export const MAPPED_BYTES_MIN = 33 * 2 ** 20;
const SYSTEM_PAGE_BYTES_MAX = 65_536;

/**
 * Freed buffers of MAPPED_BYTES_MIN. They take only address space, but V8 counts their full size,
 * and would collect garbage after every second one.
 */
const reusable: ArrayBuffer[] = releasedBuffers;
/** A table's load uses two. New ones for each load would cause a collection after every third. */
const REUSABLE_COUNT_KEPT = 2;

/** Allocates zeroed bytes, whose pages use memory only once written. */
export function mappedBytes(length: number): Uint8Array<ArrayBuffer> {
  if (length > MAPPED_BYTES_MIN) return new Uint8Array(length);
  return new Uint8Array(reusable.pop() ?? new ArrayBuffer(MAPPED_BYTES_MIN), 0, length);
}

/** Frees the buffer of `mappedBytes()`. Call it once, because the next allocation may reuse it. */
export function freeMapped(buffer: ArrayBuffer): void {
  // Releasing zeroes only whole pages.
  new Uint8Array(buffer).fill(0, 0, SYSTEM_PAGE_BYTES_MAX).fill(0, -SYSTEM_PAGE_BYTES_MAX);
  freeBuffer(buffer);
  if (buffer.byteLength === MAPPED_BYTES_MIN) reusable.push(buffer);
}

/** Leaves half of the surplus reusable buffers to the garbage collector. Called periodically. */
export function trimMapped(): void {
  reusable.splice(Math.max(REUSABLE_COUNT_KEPT, reusable.length >> 1));
}

/** Frees a buffer's memory without waiting for the garbage collector. It must not be used again. */
export function freeBuffer(buffer: ArrayBuffer): void {
  if (boundLibc() === null) buffer.transfer(0);
  else releasePages(new Uint8Array(buffer));
}

/** Shorter buffers are left to the garbage collector. */
const FREED_BYTES_MIN = 4 * 2 ** 20;
const FREED_MESSAGE_BYTES_MIN = 4096;

/**
 * Frees the whole buffer of `bytes` if it is large. The garbage collector cannot be relied on for a
 * command's arguments, because reused objects refer to them until a similar command runs.
 */
export function freeIfLarge(bytes: Uint8Array): void {
  if (bytes.length >= FREED_BYTES_MIN) freeBuffer(bytes.buffer as ArrayBuffer);
}

/**
 * Frees the whole buffer of a long message between nodes, which must not be used again. Under load,
 * messages live long enough to reach the old generation, where they would pile up. Detaching lets the
 * next message reuse the memory without page faults.
 */
export function freeMessage({ buffer }: Uint8Array): void {
  if (buffer.byteLength >= FREED_MESSAGE_BYTES_MIN) (buffer as ArrayBuffer).transfer(0);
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
  for (let offset = 0; offset < bytes.byteLength; offset += DRAIN_STEP_BYTES) {
    const piece = bytes.subarray(offset, offset + DRAIN_STEP_BYTES);
    take(piece, offset);
    if (bytes.byteLength > DRAIN_STEP_BYTES) releasePages(piece);
  }
}
