// Buffers of up to a few megabytes, which a thread reuses for one long reply after another.
//
// Left to the garbage collector, a hundred megabytes of them pile up. Releasing each at once makes the
// next one fault its pages in, which nearly doubles the CPU time of VECGET.
import { freeBuffer } from "./mapped_bytes.ts";

const KEPT_BYTES_MAX = 8 * 2 ** 20;
/** A kept buffer serves lengths from this fraction of its size. */
const USED_FRACTION_MIN = 3 / 4;

/** The free buffers, oldest first. */
const kept: ArrayBuffer[] = [];
let keptBytes = 0;

/** Returns zeroed bytes, which the caller passes to `recycle()` after their use. */
export function recycledBytes(length: number): Uint8Array<ArrayBuffer> {
  return takeFitting(length)?.fill(0) ?? new Uint8Array(length);
}

/** Like `recycledBytes()`, but they are not zeroed. */
export function reusedBytes(length: number): Uint8Array<ArrayBuffer> {
  return takeFitting(length) ?? new Uint8Array(length);
}

function takeFitting(length: number): Uint8Array<ArrayBuffer> | null {
  const index = kept.findLastIndex(({ byteLength }) =>
    length <= byteLength && length >= byteLength * USED_FRACTION_MIN
  );
  return index < 0 ? null : new Uint8Array(take(index), 0, length);
}

/** Keeps or frees a whole buffer. Call it once, when nothing can read or write the buffer any more. */
export function recycle(buffer: ArrayBuffer): void {
  if (buffer.byteLength > KEPT_BYTES_MAX) return freeBuffer(buffer);
  kept.push(buffer);
  keptBytes += buffer.byteLength;
  while (keptBytes > KEPT_BYTES_MAX) freeBuffer(take(0));
}

/** Frees the older half of the kept buffers. Called periodically. */
export function trimRecycled(): void {
  for (let count = Math.ceil(kept.length / 2); count > 0; count--) freeBuffer(take(0));
}

function take(index: number): ArrayBuffer {
  const [buffer] = kept.splice(index, 1);
  keptBytes -= buffer.byteLength;
  return buffer;
}
