// Keeps a copy of remote state fresh while requests use it. Only a request after a pause waits.
import type { Sweep } from "../resources/sweep.ts";

export class Refresher {
  /** Set if the last attempt has failed. The owner may then retry. */
  isFailing = false;
  /** Set from a wait in vain until the next success. Nobody waits meanwhile. */
  #isSlow = false;
  #triedAtMs = -Infinity;
  #running: Promise<boolean> | null = null;

  /** `refresh` resolves to whether it has succeeded. */
  constructor(
    readonly sweep: Sweep,
    readonly ageMsMax: number,
    readonly waitMsMax: number,
    readonly refresh: () => Promise<boolean>,
  ) {}

  /** Starts a refresh if one is due. Returns what to wait for if the copy is too old. */
  ensure(): Promise<void> | null {
    const ageMs = this.sweep.nowMs() - this.#triedAtMs;
    if (ageMs < this.ageMsMax / 2) return null;
    void this.run();
    return ageMs < this.ageMsMax ? null : this.runBriefly();
  }

  /** Joins the running refresh, or starts one. */
  run(): Promise<boolean> {
    const startedAtMs = this.sweep.nowMs();
    return this.#running ??= this.refresh().then((isDone) => {
      this.#running = null;
      this.isFailing = !isDone;
      this.#isSlow &&= !isDone;
      this.#triedAtMs = startedAtMs;
      return isDone;
    });
  }

  /** Like `run()`, but waits only for a limited time. */
  async runBriefly(): Promise<void> {
    const running = this.run();
    if (this.#isSlow || await this.sweep.limit(running, this.waitMsMax) !== null) return;
    this.#isSlow = true;
  }

  /** Runs a refresh that starts after this call. */
  async runAgain(): Promise<boolean> {
    await this.#running;
    return await this.run();
  }
}
