// The rations of a scope's checks and audits that no warranty needs at once.
import { SlotPart } from "./scope_slot.ts";

const HITS_PER_CHECKED_INPUT: number = 50;
const SAVED_HITS_MAX: number = 4 * HITS_PER_CHECKED_INPUT;
/** An audit costs as much CPU as many hits, so a flood of those gets only a burst, and then one per gap. */
const AUDIT_BURST: number = 20;
const AUDIT_GAP_MS: number = 1000;

/** The inputs that have hit, less the price of checks. */
const SAVED_HITS: number = 0;
/** The time by which the audits so far would have been spread evenly. */
const AUDITED_UNTIL: number = 1;
export const BUDGET_WORDS: number = 2;

export class CheckBudget extends SlotPart {
  /** Whether the hits have paid for a further check. */
  get isPaid(): boolean {
    return this.get(SAVED_HITS) >= HITS_PER_CHECKED_INPUT;
  }

  /** Notes the hits of so many inputs. */
  earn(inputCount: number): void {
    this.set(SAVED_HITS, Math.min(SAVED_HITS_MAX, this.get(SAVED_HITS) + inputCount));
  }

  /** Pays for a check of so many inputs. */
  pay(inputCount: number): void {
    this.add(SAVED_HITS, -HITS_PER_CHECKED_INPUT * inputCount);
  }

  /** Returns whether an audit may start. */
  takeAudit(): boolean {
    const { nowMs } = this;
    const untilMs = Math.max(nowMs, this.get(AUDITED_UNTIL)) + AUDIT_GAP_MS;
    if (untilMs > nowMs + AUDIT_BURST * AUDIT_GAP_MS) return false;
    this.set(AUDITED_UNTIL, untilMs);
    return true;
  }
}
