// The state of a scope that a node's workers share: its traffic, and a part for each job of its checks.
import type { Scope } from "../versions/scopes.ts";
import { BUDGET_WORDS, CheckBudget } from "./check_budget.ts";
import { CheckGate, GATE_WORDS } from "./check_gate.ts";
import { HEADER_WORDS, ScopeSlot, SlotPart } from "./scope_slot.ts";
import { SECOND_CALL_WORDS, SecondCalls } from "./second_calls.ts";
import type { WarrantyClock } from "./warranty_clock.ts";

/** A slow model's warranty is renewed after this part of its period at the earliest. */
const RENEWAL_SHARE_MIN: number = 0.25;

const RECORD_VERSION: number = 0;
const HIT_AT: number = 1;
const RESUMED_AT: number = 2;
const OWN_WORDS: number = 3;

const GATE_AT: number = HEADER_WORDS + OWN_WORDS;
const BUDGET_AT: number = GATE_AT + GATE_WORDS;
const SECOND_CALLS_AT: number = BUDGET_AT + BUDGET_WORDS;
const SLOT_WORDS: number = SECOND_CALLS_AT + SECOND_CALL_WORDS;

/** What warranty_rule.ts needs to know of the scope's traffic and checks. */
export type GateState = Readonly<
  Record<"isSteady" | "isBusy" | "isCounting" | "hasFreeChecks" | "isPaid", boolean>
>;

/** Each request creates its own view, which notes that the scope is in use. */
export class ScopeState extends SlotPart {
  readonly gate: CheckGate;
  readonly budget: CheckBudget;
  readonly secondCalls: SecondCalls;

  constructor(words: Float64Array, scope: Scope, periodMs: number, clock: WarrantyClock) {
    const slot = new ScopeSlot(words, SLOT_WORDS, scope, periodMs, clock);
    super(slot, HEADER_WORDS);
    this.gate = new CheckGate(slot, GATE_AT);
    this.budget = new CheckBudget(slot, BUDGET_AT);
    this.secondCalls = new SecondCalls(slot, SECOND_CALLS_AT);
    const { nowMs } = this;
    if (slot.usedAtMs === 0) {
      // No worker has cached a record under this version.
      this.set(RECORD_VERSION, nowMs);
      this.gate.open();
    }
    if (periodMs > 0 && nowMs - slot.usedAtMs >= periodMs && !this.gate.isChecking) {
      this.set(RESUMED_AT, nowMs);
      this.gate.resume();
    }
  }

  /** It changes whenever a worker has written a record of the scope. */
  get recordVersion(): number {
    return this.get(RECORD_VERSION);
  }

  /** The end of the last pause in requests, which is a period without any. */
  get resumedAtMs(): number {
    return this.get(RESUMED_AT);
  }

  get gateState(): GateState {
    const { isCounting, hasFreeChecks } = this.gate;
    const { isPaid } = this.budget;
    return { isSteady: this.#isSteady, isBusy: this.#isBusy, isCounting, hasFreeChecks, isPaid };
  }

  /**
   * Returns how long before the end of its period a warranty is renewed. A check that takes twice
   * as long as expected still ends within half of the grace time. `modelMs` is what the entries
   * once took.
   */
  leadMs(modelMs: number): number {
    const leadMs = 2 * Math.max(modelMs, this.gate.checkMs) - this.graceMs / 2;
    if (leadMs <= 0 || !this.#isSteady || this.#isBusy) return 0;
    return Math.min(leadMs, (1 - RENEWAL_SHARE_MIN) * this.periodMs);
  }

  noteWrite(): void {
    this.add(RECORD_VERSION, 1);
  }

  /** Notes a request that was answered from the cache, although it may have had a `call`. */
  noteHit(inputCount: number, hasCall: boolean): void {
    this.set(HIT_AT, this.nowMs);
    this.budget.earn(inputCount);
    this.secondCalls.noteHit(hasCall);
  }

  /** Whether hits are so frequent that a warranty is worth renewing in the background. */
  get #isSteady(): boolean {
    return this.nowMs - this.get(HIT_AT) < this.graceMs && !this.gate.isContested;
  }

  get #isBusy(): boolean {
    return this.gate.isBusy || this.secondCalls.isRunning;
  }
}
