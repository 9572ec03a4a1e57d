// `--rate`: spreads the batches of a load over time.
import { sleep } from "../../runtime/sleep.ts";

/** A second's rows are spread over this many batches. */
const BATCHES_PER_SECOND = 50;

export class RowRate {
  #dueAtMs: number | null = null;

  constructor(readonly rowsPerSecond: number = Infinity) {}

  get batchRowsMax(): number {
    return Math.ceil(this.rowsPerSecond / BATCHES_PER_SECOND);
  }

  /** Waits until a batch is due. Time that was lost to a slow server is not made up in a burst. */
  async waitFor(rowCount: number): Promise<void> {
    const nowMs = performance.now();
    const durationMs = 1000 * rowCount / this.rowsPerSecond;
    this.#dueAtMs = Math.max((this.#dueAtMs ?? nowMs) + durationMs, nowMs);
    if (this.#dueAtMs > nowMs) await sleep(this.#dueAtMs - nowMs);
  }
}
