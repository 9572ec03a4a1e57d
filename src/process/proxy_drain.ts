// The main thread's wait for running proxy answers, which precedes the stop of the workers.
//
// No worker may stop earlier, because it may run the model calls of another worker's clients.
import { counted } from "../config/counted.ts";
import type { Logger } from "./logger.ts";
import type { DrainingMessage } from "./worker_messages.ts";

export class ProxyDrain {
  /** The latest report of each worker. */
  readonly #reports = new Map<number, DrainingMessage>();
  readonly #timer: ReturnType<typeof setTimeout>;
  #isOver = false;

  /** Calls `onEnd` once: when all workers have drained, after `drainMs`, or from `end()`. */
  constructor(
    readonly workerCount: number,
    readonly drainMs: number,
    readonly logger: Logger,
    readonly onEnd: () => void,
  ) {
    this.#timer = setTimeout(() => this.end(), drainMs);
  }

  receive(workerIndex: number, report: DrainingMessage): void {
    const isFirst = !this.#reports.has(workerIndex);
    this.#reports.set(workerIndex, report);
    if (this.#isOver || this.#reports.size < this.workerCount) return;
    const count = this.#reports.values().reduce((sum, { openCount }) => sum + openCount, 0);
    if (isFirst && count > 0) {
      this.logger.info(
        `waiting up to ${this.drainMs / 1000} s for ${counted(count, "proxy answer")}`,
      );
    }
    if (this.#reports.values().every(({ isDone }) => isDone)) this.end();
  }

  /** Ends the wait. Returns false if it was already over. */
  end(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    clearTimeout(this.#timer);
    this.onEnd();
    return true;
  }
}
