// Copies of keys, which stay valid after their shard is unlocked.
import { WORD_PADDING_BYTES } from "../limits.ts";
import { keyBytesOf, keyStartOf } from "./record.ts";
import type { Shard } from "./shard.ts";

/**
 * The size of the buffer that short keys share. Allocating a buffer for each key took a tenth of a
 * disk read's CPU time.
 */
const BUFFER_BYTES = 4096;
let view = new DataView(new ArrayBuffer(0)), usedBytes = 0;

export interface KeyBytes {
  readonly view: DataView;
  readonly start: number;
  readonly end: number;
}

/** Returns a copy of a record's key. Without the lock it may be torn. */
export function copyKeyBytes(shard: Shard, ref: number): KeyBytes {
  const from = keyStartOf(shard, ref), keyBytes = keyBytesOf(shard, ref);
  if (usedBytes + keyBytes + WORD_PADDING_BYTES > view.byteLength) {
    view = new DataView(new ArrayBuffer(Math.max(BUFFER_BYTES, keyBytes + WORD_PADDING_BYTES)));
    usedBytes = 0;
  }
  const start = usedBytes, { u8 } = shard;
  for (let i = 0; i < keyBytes; i++) view.setUint8(start + i, u8[from + i]);
  return { view, start, end: usedBytes += keyBytes };
}
