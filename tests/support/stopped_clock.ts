// A clock that moves only when a test advances it, so that TTLs are exact on any machine.

/** The time at which every stopped clock starts. */
export const START_MS: number = Date.UTC(2026, 0);

export class StoppedClock {
  #nowMs = START_MS;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** A negative `ms` steps the clock back. */
  advance(ms: number): void {
    this.#nowMs += ms;
  }
}
