// The state of each scope's checks that a node's workers share: whether one is running, whether the
// model is failing, and what the hits have paid for.
//
// Slots are not locked, and a scope may displace another. Either costs only a further check, because
// the leases themselves are in the store.
import { checksumOf } from "../versions/named_version.ts";
import type { Scope } from "../versions/scopes.ts";

/** An entry is served if its check has been silent for this long. */
export const SILENCE_MS_MAX = 10_000;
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
/** The longest time that a lease outlasts its period while it is being renewed. */
const GRACE_MS_MAX = 20_000;
/** The longest time that a silent check stands for a model that hangs. */
const HUNG_MS_MAX = 60_000;

/** The words of a slot. Times are Unix times. */
const SCOPE = 0;
const USED_AT = 1;
const RECORD_VERSION = 2;
const HIT_AT = 3;
const BUSY_UNTIL = 4;
const MEASURING_UNTIL = 5;
const EXCUSED_UNTIL = 6;
/** The checksum of the model's name in the last check that has passed, or `CONTESTED`. */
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
const SLOT_WORDS = 17;
const SET_WORDS = 4 * SLOT_WORDS;
const CONTESTED = -1;

/** Returns how long a lease outlasts its period under steady traffic. */
export function graceMsOf(periodMs: number): number {
  return Math.min(GRACE_MS_MAX, periodMs / 3);
}

/** One request's view of its scope's slot. */
export class CheckGate {
  readonly #words: Float64Array;
  readonly #at: number;
  readonly #periodMs: number;

  constructor(words: Float64Array, scope: Scope, periodMs: number) {
    this.#words = words;
    this.#at = slotOf(words, scope);
    this.#periodMs = periodMs;
  }

  /** It changes whenever a worker has written a record of the scope. */
  get recordVersion(): number {
    return this.#get(RECORD_VERSION);
  }

  /** Whether hits are so frequent that a lease is worth renewing in the background. */
  get isSteady(): boolean {
    return Date.now() - this.#get(HIT_AT) < this.#graceMs && !this.isContested;
  }

  /** Whether a check is running, or has just failed. */
  get isBusy(): boolean {
    return Date.now() < Math.max(this.#get(BUSY_UNTIL), this.#get(MEASURING_UNTIL));
  }

  /** Whether the model is down or hangs, so that entries hit without a lease. */
  get isExcused(): boolean {
    return Date.now() < this.#get(EXCUSED_UNTIL);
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

  noteWrite(): void {
    this.#add(RECORD_VERSION, 1);
  }

  /** Notes a request that was answered from the cache, although it may have had a `call`. */
  noteHit(inputCount: number, hasCall: boolean): void {
    this.#set(HIT_AT, Date.now());
    this.#set(RUN_LENGTH, 0);
    this.#set(SAVED_HITS, Math.min(SAVED_HITS_MAX, this.#get(SAVED_HITS) + inputCount));
    if (!hasCall) this.#add(SAVED_CALLS, 1);
  }

  /** Returns whether an audit may start. */
  takeAudit(): boolean {
    const untilMs = Math.max(Date.now(), this.#get(AUDITED_UNTIL)) + AUDIT_GAP_MS;
    if (untilMs > Date.now() + AUDIT_BURST * AUDIT_GAP_MS) return false;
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
    if (!isAffordable || Date.now() < this.#get(MEASURING_UNTIL)) return false;
    this.noteSecondCall();
    this.#add(UNCOUNTED_CALLS, 1);
    this.#set(MEASURING_UNTIL, Date.now() + HUNG_MS_MAX);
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

  begin(): void {
    this.#postpone(BUSY_UNTIL, SILENCE_MS_MAX);
    if (this.isExcused) this.#postpone(EXCUSED_UNTIL, SILENCE_MS_MAX + this.#graceMs);
  }

  /** Ends a check that has compared nothing. */
  cancel(): void {
    if (!this.isExcused) this.#set(BUSY_UNTIL, 0);
  }

  /** Notes a check that goes on without an answer. */
  noteSilence(): void {
    const hungMs = Math.min(HUNG_MS_MAX, this.#periodMs);
    this.#postpone(BUSY_UNTIL, hungMs - this.#graceMs);
    this.#postpone(EXCUSED_UNTIL, hungMs);
  }

  noteFailure(): void {
    this.#set(BUSY_UNTIL, Date.now() + this.#graceMs / 2);
    this.#set(EXCUSED_UNTIL, Date.now() + this.#graceMs);
  }

  /** Ends a check whose entries the model has not confirmed. */
  contest(inputCount: number): void {
    this.#end(CONTESTED, inputCount);
  }

  /** Ends a check whose entries this model has confirmed. The samples of a doubt do not count. */
  pass(named: string, inputCount: number, isCounted: boolean): void {
    this.#end(checksumOf(named), inputCount);
    if (!isCounted) return;
    if (this.#isPast(PASSED_SINCE)) this.#words.set([0, Date.now()], this.#at + PASSED_COUNT);
    this.#add(PASSED_COUNT, 1);
  }

  #end(name: number, inputCount: number): void {
    this.#set(BUSY_UNTIL, 0);
    this.#set(EXCUSED_UNTIL, 0);
    this.#set(PASSED_NAME, name);
    this.#set(RUN_LENGTH, this.runLength + inputCount);
    this.#set(CHECKED_AT, Date.now());
  }

  get #graceMs(): number {
    return graceMsOf(this.#periodMs);
  }

  /** Whether a period has passed since the time in this word. */
  #isPast(word: number): boolean {
    return Date.now() - this.#get(word) >= this.#periodMs;
  }

  #postpone(word: number, durationMs: number): void {
    this.#set(word, Math.max(this.#get(word), Date.now() + durationMs));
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
function slotOf(words: Float64Array, { words: [low, high] }: Scope): number {
  const start = low % Math.floor(words.length / SET_WORDS) * SET_WORDS;
  const id = high * 2 ** 20 + (low >>> 12) + 1;
  let slot = start;
  for (let at = start; at < start + SET_WORDS && words[slot + SCOPE] !== id; at += SLOT_WORDS) {
    if (words[at + SCOPE] === id || words[at + USED_AT] < words[slot + USED_AT]) slot = at;
  }
  const nowMs = Date.now();
  if (words[slot + SCOPE] !== id) {
    words.fill(0, slot, slot + SLOT_WORDS);
    words[slot + SCOPE] = id;
    // No worker has cached a record under this version.
    words[slot + RECORD_VERSION] = nowMs;
  }
  words[slot + USED_AT] = nowMs;
  return slot;
}
