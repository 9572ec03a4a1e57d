// Zeroed arrays for the intermediate results of one command, cut from a common buffer.
//
// An array with a buffer of its own costs about 1 µs to allocate and collect, which is more than
// most commands take. A view costs a twentieth of that. Nothing is reused, so an array stays valid
// for as long as it is referenced, but it then keeps the whole buffer alive. Its `buffer` must only
// be used together with its `byteOffset`.

const POOL_BYTES = 65_536;
/** Longer arrays get their own buffer. */
export const POOLED_BYTES_MAX = 8192;
/** Up to this length a byte loop is faster than a native copy. */
const LOOP_BYTES_MAX = 48;

let pool = new ArrayBuffer(0), usedBytes = POOL_BYTES;

/** Reserves `bytes` in `pool`, and returns their offset, which is a multiple of 8. */
function take(bytes: number): number {
  if (usedBytes + bytes >= POOL_BYTES) {
    pool = new ArrayBuffer(POOL_BYTES);
    usedBytes = 0;
  }
  const start = usedBytes;
  usedBytes += (bytes + 7) & ~7;
  return start;
}

export function pooledBytes(count: number): Uint8Array<ArrayBuffer> {
  if (count > POOLED_BYTES_MAX) return new Uint8Array(count);
  const start = take(count);
  return new Uint8Array(pool, start, count);
}

/** Like `bytes.slice()`, in a tenth of its time for a short range. */
export function pooledCopy(bytes: Uint8Array, start: number, end: number): Uint8Array<ArrayBuffer> {
  const count = Math.max(0, end - start), copy = pooledBytes(count);
  if (count > LOOP_BYTES_MAX) copy.set(bytes.subarray(start, end));
  else for (let i = 0; i < count; i++) copy[i] = bytes[start + i];
  return copy;
}

export function pooledWords(count: number): Int32Array<ArrayBuffer> {
  if (count * 4 > POOLED_BYTES_MAX) return new Int32Array(count);
  const start = take(count * 4);
  return new Int32Array(pool, start, count);
}

export function pooledFloats(count: number): Float64Array<ArrayBuffer> {
  if (count * 8 > POOLED_BYTES_MAX) return new Float64Array(count);
  const start = take(count * 8);
  return new Float64Array(pool, start, count);
}

/** Returns a DataView of the same bytes. */
export function dataViewOf<T extends ArrayBufferLike>(array: ArrayBufferView<T>): DataView<T> {
  return new DataView(array.buffer, array.byteOffset, array.byteLength);
}
