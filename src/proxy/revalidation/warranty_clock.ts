// The clock that dates warranties. It is the system's, because a warranty is stored and shared by
// nodes.

export interface WarrantyClock {
  /** Returns the Unix time. */
  nowMs(): number;
}

export const SYSTEM_WARRANTY_CLOCK: WarrantyClock = { nowMs: () => Date.now() };

/** How far another node's clock may be ahead. A later date shows that a clock has been set back. */
export const SKEW_MS_MAX = 5000;
