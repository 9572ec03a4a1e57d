// Plans the slot moves that give each shard group its share of the hash ring.
import { rangesOf, type SlotRange, SLOTS } from "../../bytes/slots.ts";
import { ringOwners } from "./hash_ring.ts";

export interface PlannedMove {
  readonly from: number;
  readonly to: number;
  readonly slots: readonly SlotRange[];
}

/** Plans the moves from the current `owners` (0 for none) to a ring of `groups`. */
export function planMoves(owners: ArrayLike<number>, groups: readonly number[]): PlannedMove[] {
  const wanted = ringOwners(groups), pairs = new Map<string, readonly [number, number]>();
  for (let slot = 0; slot < SLOTS; slot++) {
    const from = owners[slot]!, to = wanted[slot]!;
    if (from !== 0 && from !== to) pairs.set(`${from} ${to}`, [from, to]);
  }
  return [...pairs.values()].sort(([a, b], [c, d]) => a - c || b - d).map(([from, to]) => ({
    from,
    to,
    slots: rangesOf((slot) => owners[slot] === from && wanted[slot] === to),
  }));
}
