// Repeats a read, and does so the less often, the longer it takes.

/** A pause lasts this many times as long as the read. */
const PAUSE_FACTOR = 20;
const PAUSE_MS_MAX = 30_000;

export class ReadSchedule {
  #pauseMsMin;
  #dueAtMs = 0;
  #lastMs = 0;
  #isReading = false;

  constructor(pauseMsMin) {
    this.#pauseMsMin = pauseMsMin;
  }

  hurry() {
    this.#dueAtMs = 0;
  }

  /** Awaits `read()` if it is due and the last one has ended. It must not throw. */
  async run(read) {
    const startedAtMs = performance.now();
    if (this.#isReading || startedAtMs < this.#dueAtMs) return;
    this.#dueAtMs = Infinity;
    this.#isReading = true;
    await read();
    this.#isReading = false;
    const tookMs = performance.now() - startedAtMs;
    // One slow reply may be the network's fault.
    const scaledMs = Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * Math.min(tookMs, this.#lastMs));
    const pauseMs = Math.max(this.#pauseMsMin, scaledMs);
    this.#dueAtMs = Math.min(this.#dueAtMs, performance.now() + pauseMs);
    this.#lastMs = tookMs;
  }
}
