// Memory for a WAL record that exceeds one batch. Its owner frees it, because a garbage collection
// may come only after several such records.
import { mappedBytes } from "../../bytes/mapped_bytes.ts";

/**
 * Longer records get their own mapping, because the C library would keep their memory after they
 * are freed.
 */
const HEAP_BYTES_MAX = 8 * 2 ** 20;

export function allocateRecord(length: number): Uint8Array<ArrayBuffer> {
  return length > HEAP_BYTES_MAX ? mappedBytes(length) : new Uint8Array(length);
}

/** Frees a record's memory. All views on it become empty. */
export function freeRecord(bytes: Uint8Array<ArrayBuffer>): void {
  bytes.buffer.transfer(0);
}
