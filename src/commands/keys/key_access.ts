// A key's idle time and access frequency, decoded from its access clock: the 16 bits of access data
// that the index keeps for each key.
import { BY_RECENCY, clockKindOf } from "../../config/eviction_policies.ts";
import { accessStamp, countAt, stampWithCount } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";

/** Returns the seconds since the current key was last accessed. Not valid under an LFU policy. */
export function idleS(c: CommandContext): number {
  const accessBits = c.store.accessClockOf(c.shard);
  // Except under BY_RECENCY, the lowest bit is a flag and not part of the time, so clear it.
  const tick = clockKind(c) === BY_RECENCY ? accessBits : accessBits & ~1;
  return c.store.accessClock.idleS(tick, c.nowMs);
}

/** Returns the current key's logarithmic access counter, 0 to 255. Valid under an LFU policy. */
export function useCount(c: CommandContext): number {
  return countAt(c.store.accessClockOf(c.shard), c.accessClock);
}

/** Returns what each key's access bits record under the current policy, such as BY_RECENCY. */
export function clockKind({ services: { settings } }: CommandContext): number {
  return clockKindOf(settings.evictionPolicy, settings.isAdmitting);
}

/**
 * Encodes an idle time and an LFU counter as an access stamp, for RESTORE. `useCount` is 0 to 255,
 * or −1 for the initial counter of a new key.
 */
export function accessStampFor(c: CommandContext, idleS: number, useCount: number): number {
  const tick = c.store.accessClock.tickBefore(idleS, c.nowMs);
  const stamp = accessStamp(clockKind(c), tick, false);
  return useCount < 0 ? stamp : stampWithCount(stamp, useCount);
}
