// The times of one watch, in memory that all workers share.
import type { SharedTimes } from "./poll_rule.ts";

const POLLED_AT = 0;
const ACTIVE_AT = 1;
const RESUMED_AT = 2;
export const WATCH_WORDS = 3;

export class WatchTimes implements SharedTimes {
  readonly #words: Float64Array;

  constructor(words: Float64Array = new Float64Array(WATCH_WORDS)) {
    this.#words = words;
  }

  get polledAtMs(): number {
    return this.#words[POLLED_AT];
  }

  get activeAtMs(): number {
    return this.#words[ACTIVE_AT];
  }

  /** Read it after `activeAtMs`, so that the end of idle time shows in at least one of them. */
  get resumedAtMs(): number {
    return this.#words[RESUMED_AT];
  }

  notePoll(startedAtMs: number): void {
    this.#words[POLLED_AT] = startedAtMs;
  }

  noteActivity(atMs: number, resumes: boolean = false): void {
    if (resumes) this.#words[RESUMED_AT] = atMs;
    this.#words[ACTIVE_AT] = atMs;
  }
}
