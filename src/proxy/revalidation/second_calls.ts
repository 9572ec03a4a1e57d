// The account of a scope's second calls, which tell noise from a change. One runs at a time, and hits
// pay for it.
import { SlotPart } from "./scope_slot.ts";

/** A second call may be borrowed while the debt is below this. */
const BORROWED_CALLS_MAX: number = 10;
/** The longest time that a second call keeps others from being made. */
const RUNNING_MS_MAX: number = 60_000;

const RUNNING_UNTIL: number = 0;
const WANTS_REPEAT: number = 1;
const RUN_LENGTH: number = 2;
/** The time of the run's last comparison. */
const CHECKED_AT: number = 3;
/** The requests that have had no call, less the second calls. */
const SAVED_CALLS: number = 4;
/** The second calls that the statistics have yet to subtract. */
const UNCOUNTED_CALLS: number = 5;
export const SECOND_CALL_WORDS: number = 6;

export class SecondCalls extends SlotPart {
  get isRunning(): boolean {
    return this.nowMs < this.get(RUNNING_UNTIL);
  }

  /** The inputs that were checked since the last hit or pause. */
  get runLength(): number {
    return this.isPast(CHECKED_AT) ? 0 : this.get(RUN_LENGTH);
  }

  /** Whether the next hit on a young answer should be compared; see answer_rule.ts. */
  get wantsRepeat(): boolean {
    return this.get(WANTS_REPEAT) === 1;
  }

  set wantsRepeat(wants: boolean) {
    this.set(WANTS_REPEAT, Number(wants));
  }

  noteHit(hasCall: boolean): void {
    this.set(RUN_LENGTH, 0);
    if (!hasCall) this.add(SAVED_CALLS, 1);
  }

  noteCheck(inputCount: number): void {
    this.set(RUN_LENGTH, this.runLength + inputCount);
    this.set(CHECKED_AT, this.nowMs);
  }

  /** Pays for a second call. A request may also need one for its own answer. */
  pay(): void {
    this.add(SAVED_CALLS, -1);
  }

  /** Returns whether a second call may be made. If so, call `end()` later. */
  begin(mayBorrow: boolean): boolean {
    const isAffordable = this.get(SAVED_CALLS) > (mayBorrow ? -BORROWED_CALLS_MAX : 0);
    if (!isAffordable || this.isRunning) return false;
    this.pay();
    this.add(UNCOUNTED_CALLS, 1);
    this.set(RUNNING_UNTIL, this.nowMs + RUNNING_MS_MAX);
    return true;
  }

  end(): void {
    this.set(RUNNING_UNTIL, 0);
  }

  /** Returns whether a hit has to count as no saving, because a second call has spent it. */
  takeUncounted(): boolean {
    if (this.get(UNCOUNTED_CALLS) <= 0) return false;
    this.add(UNCOUNTED_CALLS, -1);
    return true;
  }
}
