// The invariants of a set in shared memory: sorted integers, or a hash without values.
import * as L from "../../../src/store/layout.ts";
import { checkHash } from "./hash_invariants.ts";

/** As `checkHash()` for hashes. */
export const checkSet: typeof checkHash = (
  store,
  shard,
  ref,
  keyHash,
  valueStart,
  claim,
  claimBlock,
) => {
  const { i32 } = shard, base = valueStart / 4, where = `shard ${shard.number}: set ${ref}`;
  const hasParts = (i32[ref * 2] & L.FLAG_PARTS) !== 0;
  if (hasParts || (i32[base + 1] & 0x40000) === 0) {
    return checkHash(store, shard, ref, keyHash, valueStart, claim, claimBlock);
  }
  const fail = (what: string): never => {
    throw new Error(`${where}: ${what}`);
  };
  const count = i32[base] & 0xffff, high = i32[base] >>> 16, capacity = i32[ref * 2 + 1] >>> 2;
  if (i32[base + 1] !== 0x40000) fail(`flags ${i32[base + 1]}`);
  if (count > 512) fail(`${count} numbers`);
  if (high !== 0 && high !== count) fail(`${high} high words of ${count} numbers`);
  if (2 + count + high > capacity) fail(`${count + high} words in ${capacity}`);
  let before: bigint | null = null;
  for (let i = 0; i < count; i++) {
    const low = i32[base + 2 + i], top = high === 0 ? low >> 31 : i32[base + capacity - count + i];
    const number = (BigInt(top) << 32n) | BigInt(low >>> 0);
    if (before !== null && number <= before) fail(`${number} behind ${before}`);
    before = number;
  }
  return { fields: count, words: count + high, earliestMs: 0 };
};
