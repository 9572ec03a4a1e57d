// A replacement for `performance.now()` that lets a test skip a wait. Timers are not affected.

export class SkippingClock implements Disposable {
  readonly #original = performance.now;
  #nowMs = Math.ceil(performance.now());

  /** Stops the time until disposal. */
  constructor() {
    performance.now = () => this.#nowMs;
  }

  skip(ms: number): void {
    this.#nowMs += ms;
  }

  [Symbol.dispose](): void {
    performance.now = this.#original;
  }
}
