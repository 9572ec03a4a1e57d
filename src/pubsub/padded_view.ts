// Copies of names and keys with the padding that a store needs to hash and compare them.
import { dataViewOf, pooledBytes } from "../bytes/pooled_arrays.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";

const REUSED_BYTES_MAX = 128;
const reused = new DataView(new ArrayBuffer(REUSED_BYTES_MAX + WORD_PADDING_BYTES));

/** Returns a view that starts with a copy of `name`. It is valid until the next call. */
export function paddedView(name: Uint8Array): DataView {
  if (name.length <= REUSED_BYTES_MAX) {
    for (let i = 0; i < name.length; i++) reused.setUint8(i, name[i]);
    return reused;
  }
  const padded = pooledBytes(name.length + WORD_PADDING_BYTES);
  padded.set(name);
  return dataViewOf(padded);
}
