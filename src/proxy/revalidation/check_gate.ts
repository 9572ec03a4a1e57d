// The state of each scope's checks that a node's workers share: which are running, how the last one
// has ended, and what the hits have paid for.
//
// A warranty needs `MATCHES_PER_WARRANTY` matches. A running check is *worth* those that it can
// bring, which is all of them where one match is enough. Further requests wait while the matches so
// far and the running checks suffice.
//
// Slots are not locked, and a scope may displace another. Either costs only a further check, because
// the warranties themselves are in the store.
import { checksumOf } from "../versions/named_version.ts";
import type { Scope } from "../versions/scopes.ts";
import { SKEW_MS_MAX, type WarrantyClock } from "./warranty_clock.ts";

/** So many equal short answers leave a change of a tenth of them unnoticed in 3 % of all cases. */
export const MATCHES_PER_WARRANTY = 32;
/** How long a call may take that no request waits for. It is enough to load a model first. */
export const UNATTENDED_MS_MAX = 300_000;
/** The checks per period that need not be paid for. Only they may delay a request. */
const FREE_CHECKS_MAX = 3;
const HITS_PER_CHECKED_INPUT = 50;
const SAVED_HITS_MAX = 4 * HITS_PER_CHECKED_INPUT;
/** A second call may be borrowed while the debt is below this. */
const BORROWED_CALLS_MAX = 10;
/** An audit costs as much CPU as many hits, so a flood of those gets only a burst, and then one per gap. */
const AUDIT_BURST = 20;
const AUDIT_GAP_MS = 1000;
/** The longest time that a warranty outlasts its period while it is being renewed. */
const GRACE_MS_MAX = 20_000;
/** The longest time that a second call keeps others from being made. */
const MEASURING_MS_MAX = 60_000;
/** An entry from a large batch has only its share of that call's time, which no check can meet. */
const WAIT_MS_MIN = 1000;
/** A slow model's warranty is renewed after this part of its period at the earliest. */
const RENEWAL_SHARE_MIN = 0.25;
/** A failed renewal is tried again so often within the grace time. */
const RETRIES_PER_GRACE = 8;

/** The words of a slot. Times are Unix times. */
const SCOPE = 0;
const USED_AT = 1;
const RECORD_VERSION = 2;
const HIT_AT = 3;
const BUSY_UNTIL = 4;
const MEASURING_UNTIL = 5;
/** The end of the last pause in requests, which is a period without any. */
const RESUMED_AT = 6;
/** The checksum of the model's name in the last check that has passed, `CONTESTED` or `FAILED`. */
const PASSED_NAME = 7;
const WANTS_REPEAT = 8;
/** The checks that have passed since a time. */
const PASSED_COUNT = 9;
const PASSED_SINCE = 10;
/** The inputs that were compared since the last hit or pause, and the time of the last one. */
const RUN_LENGTH = 11;
const CHECKED_AT = 12;
/** The inputs that have hit, less the price of checks. */
const SAVED_HITS = 13;
/** The requests that have had no call, less the second calls. */
const SAVED_CALLS = 14;
/** The second calls that the statistics have yet to subtract. */
const UNCOUNTED_CALLS = 15;
/** The time by which the audits so far would have been spread evenly. */
const AUDITED_UNTIL = 16;
/** The matches towards a warranty, and the mark under which they were counted. */
const MATCH_COUNT = 17;
const COUNTED_MARK = 18;
/** It changes whenever that count starts again. */
const COUNT_ID = 19;
const RUNNING_WORTH = 20;
/** When the first of the running checks has begun, or the last one has passed. */
const PROGRESS_AT = 21;
/** How long the model has taken for the last check. */
const CHECK_MS = 22;
const SLOT_WORDS = 23;
const SET_WORDS = 4 * SLOT_WORDS;
const CONTESTED = -1;
const FAILED = -2;

/** Returns how long a warranty outlasts its period under steady traffic. */
export function graceMsOf(periodMs: number): number {
  return Math.min(GRACE_MS_MAX, periodMs / 3);
}

/** One request's view of its scope's slot. */
export class CheckGate {
  readonly #words: Float64Array;
  readonly #at: number;
  readonly #periodMs: number;
  readonly #clock: WarrantyClock;

  constructor(words: Float64Array, scope: Scope, periodMs: number, clock: WarrantyClock) {
    const nowMs = clock.nowMs();
    this.#words = words;
    this.#at = slotOf(words, scope, nowMs);
    this.#periodMs = periodMs;
    this.#clock = clock;
    const isChecking = this.#get(RUNNING_WORTH) > 0 &&
      nowMs - this.#get(PROGRESS_AT) < UNATTENDED_MS_MAX;
    if (periodMs > 0 && nowMs - this.#get(USED_AT) >= periodMs && !isChecking) {
      this.#set(RESUMED_AT, nowMs);
      this.#set(PASSED_NAME, 0);
      this.#restartCount();
    }
    this.#set(USED_AT, nowMs);
  }

  /** It changes whenever a worker has written a record of the scope. */
  get recordVersion(): number {
    return this.#get(RECORD_VERSION);
  }

  /** Whether hits are so frequent that a warranty is worth renewing in the background. */
  get isSteady(): boolean {
    return this.#clock.nowMs() - this.#get(HIT_AT) < this.#graceMs && !this.isContested;
  }

  /** Whether a check is running, or has just failed. */
  get isBusy(): boolean {
    return this.#clock.nowMs() < Math.max(this.#get(BUSY_UNTIL), this.#get(MEASURING_UNTIL));
  }

  /** Whether some matches have been counted, but too few for a warranty. */
  get isCounting(): boolean {
    return this.#get(MATCH_COUNT) > 0;
  }

  get countId(): number {
    return this.#get(COUNT_ID);
  }

  get resumedAtMs(): number {
    return this.#get(RESUMED_AT);
  }

  /** Whether the model has answered the last check, but has not confirmed its entries. */
  get isContested(): boolean {
    return this.#get(PASSED_NAME) === CONTESTED;
  }

  get hasFreeChecks(): boolean {
    return this.#get(PASSED_COUNT) < FREE_CHECKS_MAX || this.#isPast(PASSED_SINCE);
  }

  /** Whether the last check has passed, with an answer of this model. */
  hasPassed(named: string): boolean {
    return this.#get(PASSED_NAME) === checksumOf(named);
  }

  /** Whether the hits have paid for a further check. */
  get isPaid(): boolean {
    return this.#get(SAVED_HITS) >= HITS_PER_CHECKED_INPUT;
  }

  get runLength(): number {
    return this.#isPast(CHECKED_AT) ? 0 : this.#get(RUN_LENGTH);
  }

  /** Whether the next hit on a young answer should be compared; see answer_rule.ts. */
  get wantsRepeat(): boolean {
    return this.#get(WANTS_REPEAT) === 1;
  }

  set wantsRepeat(wants: boolean) {
    this.#set(WANTS_REPEAT, Number(wants));
  }

  /**
   * Returns how long before the end of its period a warranty is renewed. A check that takes twice
   * as long as expected still ends within half of the grace time. `modelMs` is what the entries
   * once took.
   */
  leadMs(modelMs: number): number {
    const leadMs = 2 * Math.max(modelMs, this.#get(CHECK_MS)) - this.#graceMs / 2;
    if (leadMs <= 0 || !this.isSteady || this.isBusy) return 0;
    return Math.min(leadMs, (1 - RENEWAL_SHARE_MIN) * this.#periodMs);
  }

  /** Whether the running checks will grant a warranty if they match, and are worth waiting for. */
  isAwaited(modelMs: number): boolean {
    const worth = this.#get(RUNNING_WORTH);
    if (worth === 0 || worth + this.#get(MATCH_COUNT) < MATCHES_PER_WARRANTY) return false;
    // After three checks, a further one seems to cover only its own request.
    return this.#get(PASSED_NAME) >= 0 && this.hasFreeChecks &&
      this.#clock.nowMs() - this.#get(PROGRESS_AT) < Math.max(WAIT_MS_MIN, 2 * modelMs);
  }

  noteWrite(): void {
    this.#add(RECORD_VERSION, 1);
  }

  /** Notes a request that was answered from the cache, although it may have had a `call`. */
  noteHit(inputCount: number, hasCall: boolean): void {
    this.#set(HIT_AT, this.#clock.nowMs());
    this.#set(RUN_LENGTH, 0);
    this.#set(SAVED_HITS, Math.min(SAVED_HITS_MAX, this.#get(SAVED_HITS) + inputCount));
    if (!hasCall) this.#add(SAVED_CALLS, 1);
  }

  /** Returns whether an audit may start. */
  takeAudit(): boolean {
    const untilMs = Math.max(this.#clock.nowMs(), this.#get(AUDITED_UNTIL)) + AUDIT_GAP_MS;
    if (untilMs > this.#clock.nowMs() + AUDIT_BURST * AUDIT_GAP_MS) return false;
    this.#set(AUDITED_UNTIL, untilMs);
    return true;
  }

  /** Pays for a check of so many inputs. */
  pay(inputCount: number): void {
    this.#add(SAVED_HITS, -HITS_PER_CHECKED_INPUT * inputCount);
  }

  /** Notes that a request needs a second call for its own answer. */
  noteSecondCall(): void {
    this.#add(SAVED_CALLS, -1);
  }

  /** Returns whether a second call may tell noise from a change. If so, call `endMeasuring()` later. */
  beginMeasuring(mayBorrow: boolean): boolean {
    const isAffordable = this.#get(SAVED_CALLS) > (mayBorrow ? -BORROWED_CALLS_MAX : 0);
    if (!isAffordable || this.#clock.nowMs() < this.#get(MEASURING_UNTIL)) return false;
    this.noteSecondCall();
    this.#add(UNCOUNTED_CALLS, 1);
    this.#set(MEASURING_UNTIL, this.#clock.nowMs() + MEASURING_MS_MAX);
    return true;
  }

  endMeasuring(): void {
    this.#set(MEASURING_UNTIL, 0);
  }

  /** Returns whether a hit has to count as no saving, because a second call has spent it. */
  takeUncountedCall(): boolean {
    if (this.#get(UNCOUNTED_CALLS) <= 0) return false;
    this.#add(UNCOUNTED_CALLS, -1);
    return true;
  }

  /** Begins a check. End it with `cancel()`, `fail()`, `contest()` or `pass()`. */
  begin(worth: number, modelMs: number): void {
    const nowMs = this.#clock.nowMs();
    const hungMs = Math.max(this.#graceMs / 2, 2 * modelMs, 2 * this.#get(CHECK_MS));
    if (this.#get(RUNNING_WORTH) === 0) this.#set(PROGRESS_AT, nowMs);
    this.#add(RUNNING_WORTH, worth);
    this.#set(BUSY_UNTIL, nowMs + hungMs);
  }

  /** Ends a check that has not taken place, so that a waiting request makes its own. */
  cancel(worth: number): void {
    this.#release(worth);
    if (this.#get(RUNNING_WORTH) === 0) this.#set(BUSY_UNTIL, 0);
  }

  /** Ends a check without a verdict. No request waits until another has passed. */
  fail(): void {
    if (!this.isContested) this.#set(PASSED_NAME, FAILED);
    this.#set(RUNNING_WORTH, 0);
    this.#set(BUSY_UNTIL, this.#clock.nowMs() + this.#graceMs / RETRIES_PER_GRACE);
  }

  noteDuration(checkMs: number): void {
    this.#set(CHECK_MS, checkMs);
  }

  /**
   * Counts the matches among a check's short answers. Returns whether they suffice for a warranty.
   */
  countMatches(matchCount: number, worth: number, markedAtMs: number): boolean {
    if (this.#get(COUNTED_MARK) !== markedAtMs) this.#set(MATCH_COUNT, 0);
    this.#set(COUNTED_MARK, markedAtMs);
    this.#add(MATCH_COUNT, matchCount);
    const suffices = this.#get(MATCH_COUNT) >= MATCHES_PER_WARRANTY;
    // The last check runs until its warranty is stored.
    if (!suffices) this.#release(worth);
    return suffices;
  }

  /** Ends a check whose entries the model has not confirmed. */
  contest(inputCount: number): void {
    this.#end(CONTESTED, inputCount);
    this.#restartCount();
  }

  /** Ends a check whose entries this model has confirmed. */
  pass(named: string, inputCount: number, hasGranted: boolean): void {
    this.#end(checksumOf(named), inputCount);
    if (!hasGranted) return;
    this.#restartCount();
    if (this.#isPast(PASSED_SINCE)) {
      this.#words.set([0, this.#clock.nowMs()], this.#at + PASSED_COUNT);
    }
    this.#add(PASSED_COUNT, 1);
  }

  #end(name: number, inputCount: number): void {
    this.#set(BUSY_UNTIL, 0);
    this.#set(PASSED_NAME, name);
    this.#set(RUN_LENGTH, this.runLength + inputCount);
    this.#set(CHECKED_AT, this.#clock.nowMs());
    this.#set(PROGRESS_AT, this.#clock.nowMs());
  }

  #release(worth: number): void {
    this.#set(RUNNING_WORTH, Math.max(0, this.#get(RUNNING_WORTH) - worth));
  }

  #restartCount(): void {
    this.#set(MATCH_COUNT, 0);
    this.#set(RUNNING_WORTH, 0);
    this.#add(COUNT_ID, 1);
  }

  get #graceMs(): number {
    return graceMsOf(this.#periodMs);
  }

  /** Whether a period has passed since the time in this word. */
  #isPast(word: number): boolean {
    return this.#clock.nowMs() - this.#get(word) >= this.#periodMs;
  }

  #get(word: number): number {
    return this.#words[this.#at + word];
  }

  #set(word: number, value: number): void {
    this.#words[this.#at + word] = value;
  }

  #add(word: number, amount: number): void {
    this.#words[this.#at + word] += amount;
  }
}

/** Returns the scope's slot. A new scope takes the least recently used one of its set. */
function slotOf(words: Float64Array, { words: [low, high] }: Scope, nowMs: number): number {
  const start = low % Math.floor(words.length / SET_WORDS) * SET_WORDS;
  const id = high * 2 ** 20 + (low >>> 12) + 1;
  let slot = start;
  for (let at = start; at < start + SET_WORDS && words[slot + SCOPE] !== id; at += SLOT_WORDS) {
    if (words[at + SCOPE] === id || words[at + USED_AT] < words[slot + USED_AT]) slot = at;
  }
  // After the clock has been set back, the slot's times mean nothing.
  if (words[slot + SCOPE] !== id || words[slot + USED_AT] > nowMs + SKEW_MS_MAX) {
    words.fill(0, slot, slot + SLOT_WORDS);
    words[slot + SCOPE] = id;
    // No worker has cached a record under this version.
    words[slot + RECORD_VERSION] = nowMs;
    words[slot + COUNT_ID] = nowMs;
  }
  return slot;
}
