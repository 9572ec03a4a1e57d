// The checks of a scope on one node: which are running, how the last one has ended, and whether a
// request waits for them.
//
// A warranty needs `MATCHES_PER_WARRANTY` matches. A running check is *worth* those that it can
// bring, which is all of them where one match is enough. Further requests wait while the matches so
// far and the running checks suffice.
import { checksumOf } from "../versions/named_version.ts";
import { SlotPart } from "./scope_slot.ts";

/** So many equal short answers leave a change of a tenth of them unnoticed in 3 % of all cases. */
export const MATCHES_PER_WARRANTY = 32;
/** How long a call may take that no request waits for. It is enough to load a model first. */
export const UNATTENDED_MS_MAX = 300_000;
/** The checks per period that need not be paid for. Only they may delay a request. */
const FREE_CHECKS_MAX = 3;
/** An entry from a large batch has only its share of that call's time, which no check can meet. */
const WAIT_MS_MIN = 1000;
/** A failed renewal is tried again so often within the grace time. */
const RETRIES_PER_GRACE = 8;
const CONTESTED = -1;
const FAILED = -2;

const BUSY_UNTIL = 0;
/** The checksum of the model's name in the last check that has passed, `CONTESTED` or `FAILED`. */
const PASSED_NAME = 1;
/** The checks that have passed since a time. */
const PASSED_COUNT = 2;
const PASSED_SINCE = 3;
/** The matches towards a warranty, and the mark under which they were counted. */
const MATCH_COUNT = 4;
const COUNTED_MARK = 5;
/** It changes whenever that count starts again. */
const COUNT_ID = 6;
const RUNNING_WORTH = 7;
/** When the first of the running checks has begun, or the last one has passed. */
const PROGRESS_AT = 8;
const CHECK_MS = 9;
export const GATE_WORDS: number = 10;

export class CheckGate extends SlotPart {
  /** Whether a check is running, and has not hung. Or whether one has just failed. */
  get isBusy(): boolean {
    return this.nowMs < this.get(BUSY_UNTIL);
  }

  /** Whether a check may still be running, however slowly. */
  get isChecking(): boolean {
    return this.get(RUNNING_WORTH) > 0 && this.nowMs - this.get(PROGRESS_AT) < UNATTENDED_MS_MAX;
  }

  /** Whether some matches have been counted, but too few for a warranty. */
  get isCounting(): boolean {
    return this.get(MATCH_COUNT) > 0;
  }

  get countId(): number {
    return this.get(COUNT_ID);
  }

  /** Whether the model has answered the last check, but has not confirmed its entries. */
  get isContested(): boolean {
    return this.get(PASSED_NAME) === CONTESTED;
  }

  get hasFreeChecks(): boolean {
    return this.get(PASSED_COUNT) < FREE_CHECKS_MAX || this.isPast(PASSED_SINCE);
  }

  /** How long the model has taken for the last check. */
  get checkMs(): number {
    return this.get(CHECK_MS);
  }

  set checkMs(durationMs: number) {
    this.set(CHECK_MS, durationMs);
  }

  /** Whether the last check has passed, with an answer of this model. */
  hasPassed(named: string): boolean {
    return this.get(PASSED_NAME) === checksumOf(named);
  }

  /** Whether the running checks will grant a warranty if they match, and are worth waiting for. */
  isAwaited(modelMs: number): boolean {
    const worth = this.get(RUNNING_WORTH);
    if (worth === 0 || worth + this.get(MATCH_COUNT) < MATCHES_PER_WARRANTY) return false;
    // After three checks, a further one seems to cover only its own request.
    return this.get(PASSED_NAME) >= 0 && this.hasFreeChecks &&
      this.nowMs - this.get(PROGRESS_AT) < Math.max(WAIT_MS_MIN, 2 * modelMs);
  }

  /** Prepares an empty slot, whose counts must not be taken for those of an earlier one. */
  open(): void {
    this.set(COUNT_ID, this.nowMs);
  }

  /** Forgets the results from before a pause in requests. */
  resume(): void {
    this.set(PASSED_NAME, 0);
    this.#restartCount();
  }

  /** Begins a check. End it with `cancel()`, `fail()`, `contest()` or `pass()`. */
  begin(worth: number, modelMs: number): void {
    const { nowMs } = this;
    const hungMs = Math.max(this.graceMs / 2, 2 * modelMs, 2 * this.checkMs);
    if (this.get(RUNNING_WORTH) === 0) this.set(PROGRESS_AT, nowMs);
    this.add(RUNNING_WORTH, worth);
    this.set(BUSY_UNTIL, nowMs + hungMs);
  }

  /** Ends a check that has not taken place, so that a waiting request makes its own. */
  cancel(worth: number): void {
    this.#release(worth);
    if (this.get(RUNNING_WORTH) === 0) this.set(BUSY_UNTIL, 0);
  }

  /** Ends a check without a verdict. No request waits until another has passed. */
  fail(): void {
    if (!this.isContested) this.set(PASSED_NAME, FAILED);
    this.set(RUNNING_WORTH, 0);
    this.set(BUSY_UNTIL, this.nowMs + this.graceMs / RETRIES_PER_GRACE);
  }

  /**
   * Counts the matches among a check's short answers. Returns whether they suffice for a warranty.
   */
  countMatches(matchCount: number, worth: number, markedAtMs: number): boolean {
    if (this.get(COUNTED_MARK) !== markedAtMs) this.set(MATCH_COUNT, 0);
    this.set(COUNTED_MARK, markedAtMs);
    this.add(MATCH_COUNT, matchCount);
    const suffices = this.get(MATCH_COUNT) >= MATCHES_PER_WARRANTY;
    // The last check runs until its warranty is stored.
    if (!suffices) this.#release(worth);
    return suffices;
  }

  /** Ends a check whose entries the model has not confirmed. */
  contest(): void {
    this.#end(CONTESTED);
    this.#restartCount();
  }

  /** Ends a check whose entries this model has confirmed. */
  pass(named: string, hasGranted: boolean): void {
    this.#end(checksumOf(named));
    if (!hasGranted) return;
    this.#restartCount();
    if (this.isPast(PASSED_SINCE)) {
      this.set(PASSED_COUNT, 0);
      this.set(PASSED_SINCE, this.nowMs);
    }
    this.add(PASSED_COUNT, 1);
  }

  #end(name: number): void {
    this.set(BUSY_UNTIL, 0);
    this.set(PASSED_NAME, name);
    this.set(PROGRESS_AT, this.nowMs);
  }

  #release(worth: number): void {
    this.set(RUNNING_WORTH, Math.max(0, this.get(RUNNING_WORTH) - worth));
  }

  #restartCount(): void {
    this.set(MATCH_COUNT, 0);
    this.set(RUNNING_WORTH, 0);
    this.add(COUNT_ID, 1);
  }
}
