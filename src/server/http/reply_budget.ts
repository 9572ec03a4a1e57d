// The memory of the large JSON responses that a worker is sending.
//
// A response's size is unknown until its commands have run. Batches therefore wait, in order of
// arrival, while earlier responses use up the budget. A response counts for at most a second, so
// that a slow reader cannot stop the others. The hard limit on unread output then applies to it.

const COUNTED_MS_MAX = 1000;
/** A request with a shorter body names few keys, and never waits. */
const BATCH_BODY_BYTES_MIN = 256;

export class ReplyBudget {
  readonly #waiting: (() => void)[] = [];
  #heldBytes = 0;

  /** `onSent` receives the size of each response that has ended. */
  constructor(readonly bytesMax: number, readonly onSent: (bytes: number) => void = () => {}) {}

  /** Calls `respond` for a request with a body of `bodyBytes`, as soon as the budget allows. */
  admit<Result>(
    bodyBytes: number,
    respond: () => Result | Promise<Result>,
  ): Result | Promise<Result> {
    if (bodyBytes < BATCH_BODY_BYTES_MIN || this.#heldBytes < this.bytesMax) return respond();
    return new Promise((resolve) => this.#waiting.push(() => resolve(Promise.try(respond))));
  }

  /** Counts a response. Returns the function to call when it has been sent or abandoned. */
  hold(bytes: number): () => void {
    let countedBytes = bytes;
    const uncount = (): void => {
      this.#heldBytes -= countedBytes;
      countedBytes = 0;
      while (this.#heldBytes < this.bytesMax && this.#waiting.length > 0) this.#waiting.shift()!();
    };
    const timer = setTimeout(uncount, COUNTED_MS_MAX);
    this.#heldBytes += bytes;
    return () => {
      clearTimeout(timer);
      this.onSent(bytes);
      uncount();
    };
  }
}
