// Memory for a WAL record that exceeds one batch. Its owner frees it, because a garbage collection
// may come only after several such records.
import { mappedBytes } from "../../bytes/mapped_bytes.ts";

/** The C library would keep the memory of a longer record after it is freed. */
const HEAP_BYTES_MAX = 8 * 2 ** 20;

export function allocateRecord(length: number): Uint8Array<ArrayBuffer> {
  return length > HEAP_BYTES_MAX ? mappedBytes(length) : new Uint8Array(length);
}

/** All views on the record become empty. */
export function freeRecord(bytes: Uint8Array<ArrayBuffer>): void {
  bytes.buffer.transfer(0);
}
