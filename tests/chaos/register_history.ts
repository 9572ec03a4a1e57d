// A linearizability check for a register's history: each operation must appear to take effect at
// one instant between its start and end. Every write has a unique value, which makes the check
// fast.
//
// The operations on a value (its write, and the reads that returned it) define a zone from their
// first end to their last start. In a forward zone the register must have held the value. If all
// the operations overlap, the zone is a backward one. A history is linearizable if no two forward
// zones overlap, no backward zone lies within a forward one, and no read ended before its write
// began (Gibbons and Korach, "Testing Shared Memories", 1997).

export interface Operation {
  readonly isWrite: boolean;
  readonly value: string;
  readonly beganMs: number;
  /** Infinity if the write's outcome is unknown. */
  readonly endedMs: number;
}

interface Zone {
  readonly value: string;
  readonly firstEndMs: number;
  readonly lastBeginMs: number;
}

/** Returns a violation, or null. `initial` is the value before the first write. */
export function findContradiction(
  operations: readonly Operation[],
  initial: string,
): string | null {
  const byValue = Map.groupBy(operations, ({ value }) => value), zones: Zone[] = [];
  for (const [value, all] of byValue) {
    const write = all.find(({ isWrite }) => isWrite), reads = all.filter(({ isWrite }) => !isWrite);
    if (write === undefined && value !== initial) return `${value} was read, and never written`;
    if (write?.endedMs === Infinity && reads.length === 0) continue;
    const begun = write ?? { beganMs: -1, endedMs: -1 };
    const early = reads.find(({ endedMs }) => endedMs < begun.beganMs);
    if (early !== undefined) return `${value} was read before it was written`;
    zones.push({
      value,
      firstEndMs: Math.min(begun.endedMs, ...reads.map(({ endedMs }) => endedMs)),
      lastBeginMs: Math.max(begun.beganMs, ...reads.map(({ beganMs }) => beganMs)),
    });
  }
  const held = zones.filter(({ firstEndMs, lastBeginMs }) => firstEndMs < lastBeginMs)
    .sort((a, b) => a.firstEndMs - b.firstEndMs);
  for (const [i, zone] of held.entries()) {
    const next = held[i + 1];
    if (next !== undefined && next.firstEndMs < zone.lastBeginMs) {
      return `${zone.value} was read after ${next.value} had been seen`;
    }
  }
  for (const zone of zones) {
    if (zone.firstEndMs < zone.lastBeginMs) continue;
    const around = held.findLast(({ firstEndMs }) => firstEndMs < zone.lastBeginMs);
    if (around !== undefined && zone.firstEndMs < around.lastBeginMs) {
      return `${around.value} was read after ${zone.value} had been written over it`;
    }
  }
  return null;
}
