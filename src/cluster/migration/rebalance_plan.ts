// Which slots have to move for the groups to have what the ring gives them; it moves none.
import { rangesOf, type SlotRange, SLOTS } from "../../bytes/slots.ts";
import { ringOwners } from "./hash_ring.ts";

export interface PlannedMove {
  readonly from: number;
  readonly to: number;
  readonly slots: readonly SlotRange[];
}

/** From the present owner of each slot (0: none) to what the ring gives these groups. */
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
