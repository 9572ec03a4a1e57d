// Word, byte and DataView views of the same memory, all starting at the same address.
import { dataViewOf, pooledWords } from "./pooled_arrays.ts";

export interface WordMemory {
  readonly i32: Int32Array;
  readonly u8: Uint8Array;
  readonly view: DataView;
}

/** Allocates a thread-local memory of `words` 32-bit words. */
export function createWordMemory(words: number): WordMemory {
  const i32 = new Int32Array(words), { buffer } = i32;
  return { i32, u8: new Uint8Array(buffer), view: new DataView(buffer) };
}

/** Like `createWordMemory()`, for an intermediate result. See `pooled_arrays.ts`. */
export function pooledWordMemory(words: number): WordMemory {
  const i32 = pooledWords(words);
  return { i32, u8: new Uint8Array(i32.buffer, i32.byteOffset, words * 4), view: dataViewOf(i32) };
}
