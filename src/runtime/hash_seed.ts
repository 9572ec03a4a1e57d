// The keys of hash functions. They are random, so that no client can choose colliding names.
import { readVariable } from "./environment.ts";

/** Tests set this variable to an integer, so that a failure replays with the same key order. */
export const HASH_SEED_VARIABLE = "MAYFLY_TEST_HASH_SEED";

let seededCount = 0;

/** Returns a new 64-bit key as two int32. */
export function createHashKey(): [number, number] {
  const seed = readVariable(HASH_SEED_VARIABLE);
  if (/^\d+$/.test(seed)) return [Number(seed) | 0, seededCount++];
  const [low, high] = crypto.getRandomValues(new Int32Array(2));
  return [low, high];
}
