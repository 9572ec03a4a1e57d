// Memory for a WAL record that exceeds one batch. Its owner frees it, because a garbage collection
// may come only after several such records.
//
// Such a record is copied once on the primary and once on each replica, and is freed as soon as it
// is sent or applied. This bounds a node's peak memory.
import { mappedBytes } from "../../bytes/mapped_bytes.ts";
import { copyFromShared } from "../../bytes/shared_copy.ts";
import type { Work } from "../../runtime/pacing.ts";

/**
 * Longer records get their own mapping, because the C library would keep their memory after they
 * are freed.
 */
const HEAP_BYTES_MAX = 8 * 2 ** 20;
const STEP_BYTES = 2 ** 20;

export function allocateRecord(length: number): Uint8Array<ArrayBuffer> {
  return length > HEAP_BYTES_MAX ? mappedBytes(length) : new Uint8Array(length);
}

/** Copies the pieces to `target[at..]`, in steps. */
export function* copyPieces(pieces: readonly Uint8Array[], target: Uint8Array, at: number): Work {
  let stepEnd = at + STEP_BYTES;
  for (const piece of pieces) {
    for (let from = 0; from < piece.byteLength; from += STEP_BYTES) {
      const part = piece.byteLength > STEP_BYTES ? piece.subarray(from, from + STEP_BYTES) : piece;
      copyFromShared(part, target, at);
      at += part.length;
      if (at < stepEnd) continue;
      stepEnd = at + STEP_BYTES;
      yield null;
    }
  }
}

/** Frees a record's memory. All views on it become empty. */
export function freeRecord(bytes: Uint8Array<ArrayBuffer>): void {
  bytes.buffer.transfer(0);
}
