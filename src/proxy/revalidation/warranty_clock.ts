// The clock that dates warranties. It is the system's, because a warranty is stored and shared by
// nodes.

export interface WarrantyClock {
  /** Returns the Unix time. */
  nowMs(): number;
}

export const SYSTEM_WARRANTY_CLOCK: WarrantyClock = { nowMs: () => Date.now() };

/** How far another node's clock may be ahead. A later date shows that a clock has been set back. */
export const SKEW_MS_MAX = 5000;

/** The longest time that a warranty outlasts its period while it is being renewed. */
const GRACE_MS_MAX: number = 20_000;

/** Returns how long a warranty outlasts its period under steady traffic. */
export function graceMsOf(periodMs: number): number {
  return Math.min(GRACE_MS_MAX, periodMs / 3);
}
