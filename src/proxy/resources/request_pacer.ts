// Limits the work that requests do in one iteration of the event loop, so that a flood of hits
// cannot starve running streams or the clients of other protocols.
//
// The runtime serves every ready request before it polls again, but a stream advances by only about
// one token per poll. Work is estimated, because a clock would miss the runtime's part of it.
import { runPaced } from "../../runtime/pacing.ts";
import type { Turns } from "../../server/loop_turns.ts";

/** The approximate CPU time of a request, of an input of a batch, and of a byte of a body. */
const REQUEST_US = 100, INPUT_US = 20, BYTE_US = 0.002;
const SLICE_US = 4000;
/** A batch that repeats one input can have an answer of gigabytes, which its client need not read. */
const OVERRUN_US_MAX = 16 * SLICE_US;
/** The time that a batch which has started may work between two calls of `wait()`. */
export const STEP_MS = 1;

export class RequestPacer {
  readonly #waiting: { readonly costUs: number; readonly rank: number; start(): void }[] = [];
  /** The cost of all requests that have left the queue. */
  #servedUs = 0;
  /** What is left of the time slice. Later slices pay for an overrun. */
  #leftUs = SLICE_US;

  constructor(readonly turns: Pick<Turns, "wait">) {}

  /** Returns null if a request may start now, or else a promise for its start. */
  admit(inputCount: number, bytes: number): Promise<void> | null {
    const costUs = REQUEST_US + inputCount * INPUT_US + bytes * BYTE_US;
    // Cheaper requests may overtake this one, until it has waited twice as long as among equals.
    return this.#enter(costUs, this.#servedUs + 2 * costUs * (this.#waiting.length + 1));
  }

  /** Waits for a batch's next step. It precedes new batches, because it holds memory and leases. */
  async wait(): Promise<void> {
    await this.#enter(1000 * STEP_MS, this.#servedUs);
  }

  /** Runs long work, and waits for a step after each of its time slices. */
  run<Result>(work: Generator<unknown, Result>): Promise<Result> {
    return runPaced(work, { sliceMs: STEP_MS, pause: () => this.wait() }) as Promise<Result>;
  }

  /** Visits all items, and lets other clients run after every `stepCount`. */
  async forEach<Item>(
    items: readonly Item[],
    stepCount: number,
    use: (item: Item, index: number) => void,
  ): Promise<void> {
    for (let i = 0; i < items.length; i++) {
      if (i > 0 && i % stepCount === 0) await this.wait();
      use(items[i], i);
    }
  }

  noteAnswer(bytes: number): void {
    this.#spend(bytes * BYTE_US);
  }

  #enter(costUs: number, rank: number): Promise<void> | null {
    if (this.#leftUs > 0) return this.#spend(costUs), null;
    const at = this.#waiting.findLastIndex((each) => each.rank <= rank) + 1;
    return new Promise((start) => this.#waiting.splice(at, 0, { costUs, rank, start }));
  }

  #spend(costUs: number): void {
    const endsSlice = this.#leftUs > 0 && this.#leftUs <= costUs;
    this.#leftUs -= costUs;
    if (endsSlice) void this.#runSlices();
  }

  async #runSlices(): Promise<void> {
    while (this.#leftUs <= 0) {
      await this.turns.wait();
      this.#leftUs = Math.max(this.#leftUs, -OVERRUN_US_MAX);
      for (this.#leftUs += SLICE_US; this.#leftUs > 0 && this.#waiting.length > 0;) {
        const { costUs, start } = this.#waiting.shift()!;
        this.#leftUs -= costUs;
        this.#servedUs += costUs;
        start();
      }
    }
  }
}
