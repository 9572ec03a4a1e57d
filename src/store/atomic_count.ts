// A 64-bit count in two words of a shard's header, for events that happen without its lock.

export function incrementCount(words: Int32Array, at: number): void {
  if (Atomics.add(words, at, 1) === -1) Atomics.add(words, at + 1, 1);
}

export function readCount(words: Int32Array, at: number): number {
  return Atomics.load(words, at + 1) * 2 ** 32 + (Atomics.load(words, at) >>> 0);
}
