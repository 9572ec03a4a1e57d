// The clock that dates leases. It is the system's, because a lease is stored and shared by nodes.

export interface LeaseClock {
  /** Returns the Unix time. */
  nowMs(): number;
}

export const SYSTEM_LEASE_CLOCK: LeaseClock = { nowMs: () => Date.now() };

/** How far another node's clock may be ahead. A later date shows that a clock has been set back. */
export const SKEW_MS_MAX = 5000;
