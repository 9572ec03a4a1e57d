// Lets a series of similar requests give way to other work.
//
// A request that takes longer than the fastest one has met a queue, in which it also delays others. The
// series then rests. It loses nothing to a server that is merely distant or slow.
import { sleep } from "./sleep.ts";

/** The rest, as a multiple of the delay. A series thus takes at most three times as long. */
const REST_FACTOR = 2;
/** The delay of a failover needs no rest of its length. */
const REST_MS_MAX = 250;
/** A timer cannot wait for less. */
const REST_MS_MIN = 1;

export class Backoff {
  #fastestMs: number = Infinity;

  /** Call it when the request that began at `startMs` has been answered. */
  async restAfter(startMs: number): Promise<void> {
    const durationMs = performance.now() - startMs;
    this.#fastestMs = Math.min(this.#fastestMs, durationMs);
    const restMs = Math.min(REST_FACTOR * (durationMs - this.#fastestMs), REST_MS_MAX);
    if (restMs >= REST_MS_MIN) await sleep(restMs);
  }
}
