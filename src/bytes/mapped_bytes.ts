// Large temporary buffers whose memory returns to the operating system when they are freed.

/**
 * malloc always uses mmap for this size, and unmaps it when it is freed. Freeing a smaller buffer
 * above 128 KiB makes malloc retain twice that size in each thread: receiving fields of 8 MB left
 * the process 25 MB larger.
 */
export const MAPPED_BYTES_MIN = 33 * 2 ** 20;

/**
 * Allocates zeroed bytes, whose pages use memory only once written. `bytes.buffer.transfer(0)`
 * frees them immediately.
 */
export function mappedBytes(length: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(new ArrayBuffer(Math.max(length, MAPPED_BYTES_MIN)), 0, length);
}
