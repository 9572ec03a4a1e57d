// The CPU time of a command, in total and between two turns of the event loop. Another client of
// the worker is served only at such a turn.
import { cpuMs } from "../measurement.ts";

export class TurnTimer {
  totalUs: number = 0;
  longestUs: number = 0;
  #startedAtMs: number = 0;

  /** Times the part of a command before its first wait. */
  timeStart<Result>(start: () => Result): Result {
    this.#startedAtMs = cpuMs();
    const result: Result = start();
    this.#endTurn();
    return result;
  }

  /** Times the rest of the command. */
  async timeRest<Result>(rest: Promise<Result>): Promise<Result> {
    const timer: ReturnType<typeof setInterval> = setInterval(() => this.#endTurn(), 0);
    this.#startedAtMs = cpuMs();
    try {
      return await rest;
    } finally {
      this.#endTurn();
      clearInterval(timer);
    }
  }

  #endTurn(): void {
    const nowMs: number = cpuMs();
    const tookUs: number = (nowMs - this.#startedAtMs) * 1000;
    this.totalUs += tookUs;
    this.longestUs = Math.max(this.longestUs, tookUs);
    this.#startedAtMs = nowMs;
  }
}
