// The invariants of a large hash's expiry tree. It decodes the bounds itself.
import type { Shard } from "../../../src/store/store.ts";

/**
 * Throws if the tree of the directory at word `top` is corrupt. `rootMs` is the directory's bound,
 * and `timesMs` has the expiry times of each segment's fields.
 */
export function checkExpiryTree(
  { i32, unitMask }: Shard,
  top: number,
  rootMs: number,
  timesMs: readonly (readonly number[])[],
  where: string,
): void {
  const fail = (what: string): never => {
    throw new Error(`${where}: ${what}`);
  };
  const wordOf = (leaf: number, index: number): number => i32[i32[top + 11 + leaf] * 2 + 5 + index];
  const boundOf = (leaf: number, index: number): number => {
    let atMs = 0;
    for (let i = 0; i < 12; i++) atMs += (wordOf(leaf, index * 12 + i) >>> 28) * 16 ** i;
    return atMs || Infinity;
  };
  if (unitMask >>> 28 !== 0) fail("references overlap the bounds");
  const subtreesMs = new Array<number>(Math.ceil(timesMs.length / 64)).fill(Infinity);
  for (let number = timesMs.length; number % 64 !== 0; number++) {
    if (wordOf(number >>> 6, number % 64) << 4 !== 0) fail(`unused segment ${number} has a part`);
  }
  for (let leaf = subtreesMs.length - 1; leaf >= 0; leaf--) {
    for (let index = 0; index < 4; index++) {
      const first = leaf * 64 + index * 16;
      const boundMs = boundOf(leaf, index);
      const earlyMs = timesMs.slice(first, first + 16).flat().find((atMs) => atMs < boundMs);
      if (earlyMs !== undefined) fail(`a field expires at ${earlyMs}, its group says ${boundMs}`);
      if (first >= timesMs.length && boundMs !== Infinity) fail("an unused group has a bound");
      subtreesMs[leaf] = Math.min(subtreesMs[leaf], boundMs);
    }
    if (boundOf(leaf, 4) !== subtreesMs[leaf]) {
      fail(`subtree ${leaf} expires from ${subtreesMs[leaf]}, and says ${boundOf(leaf, 4)}`);
    }
    const parent = leaf & (leaf - 1);
    subtreesMs[parent] = Math.min(subtreesMs[parent], subtreesMs[leaf]);
  }
  if ((rootMs || Infinity) !== subtreesMs[0]) {
    fail(`a field expires at ${subtreesMs[0]}, the hash says ${rootMs}`);
  }
}
