// Limits the connections that a worker closes by choice, where each keeps a local port in TIME_WAIT.
import type { SweepClock } from "../resources/sweep.ts";

/** Windows has the fewest ports: 16,384 in 120 s, or 136 a second for all workers. */
const PORTS_PER_SECOND = 16;
export const PORTS_BURST_MAX = 128;

export class PortAllowance {
  /** The time at which all ports that have been taken are earned again. */
  #repaidAtMs = -Infinity;

  constructor(readonly clock: Pick<SweepClock, "nowMs">) {}

  /** Takes `count` ports. Returns false if the allowance was already used up. */
  take(count: number): boolean {
    const nowMs = this.clock.nowMs();
    const owedMs = Math.max(0, this.#repaidAtMs - nowMs);
    if (owedMs >= 1000 * PORTS_BURST_MAX / PORTS_PER_SECOND) return false;
    this.#repaidAtMs = nowMs + owedMs + 1000 * count / PORTS_PER_SECOND;
    return true;
  }
}
