// A simulated model that counts its calls, and how many of them were redundant.

export class ModelLedger {
  calls = 0;
  /** Calls that started while another for the key was running, or while its value was fresh. */
  wasted = 0;
  readonly #modelMs: number;
  readonly #running = new Map<string, number>();
  readonly #freshUntilMs = new Map<string, number>();

  constructor(modelMs: number) {
    this.#modelMs = modelMs;
  }

  /** Simulates one call. `store` caches the value, which then stays fresh for `freshMs`. */
  async compute(
    key: string,
    freshMs: number,
    store: (value: string) => Promise<void>,
  ): Promise<void> {
    const others = this.#running.get(key) ?? 0;
    this.calls++;
    if (others > 0 || performance.now() < (this.#freshUntilMs.get(key) ?? 0)) this.wasted++;
    this.#running.set(key, others + 1);
    await new Promise((resolve) => setTimeout(resolve, this.#modelMs));
    // Measured from before the write, so the server cannot expire the key any earlier.
    this.#freshUntilMs.set(key, performance.now() + freshMs);
    await store("v".repeat(200));
    this.#running.set(key, this.#running.get(key)! - 1);
  }
}
