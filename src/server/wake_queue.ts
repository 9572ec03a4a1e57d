// Limits how many unblocked in-process clients continue in one turn of the event loop.
//
// One write can unblock thousands of HTTP requests, and each copies the value into its response.
// Between turns the runtime sends those responses, so the copies do not all exist at once.
import { setImmediate } from "node:timers";
import { noteRuntimeWork } from "../runtime/runtime_work.ts";

const CLIENTS_PER_TURN = 8;

export class WakeQueue {
  readonly #waiting: (() => void)[] = [];
  /** The number of clients that have continued in this turn. */
  #count = 0;

  /** Returns null if the client may continue now, and otherwise a promise for its turn. */
  enter(): Promise<void> | null {
    if (this.#count === CLIENTS_PER_TURN) return new Promise((wake) => this.#waiting.push(wake));
    if (this.#count++ === 0) this.#scheduleTurn();
    return null;
  }

  #scheduleTurn(): void {
    noteRuntimeWork();
    setImmediate(() => {
      const next = this.#waiting.splice(0, CLIENTS_PER_TURN);
      this.#count = next.length;
      if (next.length > 0) this.#scheduleTurn();
      for (const wake of next) wake();
    });
  }
}
