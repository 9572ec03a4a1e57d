// The time budget of `--seconds`, which decides what runs after the required tests of the long suite.
import type { Step } from "./gate_steps.ts";

export class TimeBudget {
  readonly #clock: () => number;
  readonly #endsAtMs: number;
  #partEndsAtMs = Infinity;
  #recordedSeconds = 0;
  #actualSeconds = 0;

  /** `clock` returns milliseconds. */
  constructor(seconds: number, clock: () => number) {
    this.#clock = clock;
    this.#endsAtMs = clock() + seconds * 1000;
  }

  /** Gives the next steps this fraction of the remaining time. With null, they have no limit. */
  beginPart(fraction: number | null): void {
    const nowMs = this.#clock();
    this.#partEndsAtMs = fraction === null ? Infinity : nowMs + (this.#endsAtMs - nowMs) * fraction;
  }

  /** Learns from a step that has passed how slow this machine is. */
  noteTime({ time }: Step, seconds: number): void {
    this.#recordedSeconds += time.seconds;
    this.#actualSeconds += seconds;
  }

  /** Returns how long a step may run from now, or 0 if it would probably not end within its part. */
  allowedMs({ time, timeoutMs }: Step): number {
    if (this.#partEndsAtMs === Infinity) return timeoutMs;
    const nowMs = this.#clock();
    const slowness = this.#recordedSeconds === 0 ? 1 : this.#actualSeconds / this.#recordedSeconds;
    if (nowMs + time.seconds * 1000 * slowness > this.#partEndsAtMs) return 0;
    return Math.min(timeoutMs, this.#endsAtMs - nowMs);
  }
}
