// A clock for the proxy that moves only when a test advances it.
import { setImmediate } from "node:timers/promises";
import { SWEEP_MS, type SweepClock } from "../../../../src/proxy/resources/sweep.ts";

export class SimulatedClock implements SweepClock {
  #nowMs = 0;
  #timers: { atMs: number; run(): void }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  schedule(run: () => void, delayMs = SWEEP_MS): void {
    this.#timers.push({ atMs: this.#nowMs + delayMs, run });
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => ms === 0 ? resolve() : this.schedule(resolve, ms));
  }

  /** Runs the timers of this period in order, each with the promises that it settles. */
  async advance(ms = 0): Promise<void> {
    const endMs = this.#nowMs + ms;
    for (await setImmediate(); this.#nowMs < endMs; await setImmediate()) {
      this.#nowMs = Math.min(endMs, ...this.#timers.map(({ atMs }) => atMs));
      const due = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs);
      this.#timers = this.#timers.filter(({ atMs }) => atMs > this.#nowMs);
      for (const { run } of due) run();
    }
  }
}
