// Draws the vectors to audit, and pauses audits while a model fails or is slow.
import type { SharedSet } from "../resources/shared_set.ts";
import type { Scope } from "../versions/recent_labels.ts";

/** Each state of a model and client holds on all workers, for one to two of its periods. */
const PERIODS_MS = { paused: 60_000, impatient: 30 * 86_400_000 } as const;
type State = keyof typeof PERIODS_MS;

export class AuditSchedule {
  /** This worker's audits that await their answer. */
  runningCount = 0;

  /** `share` is a fraction. `random` returns a number from 0 up to 1. */
  constructor(
    readonly share: number,
    readonly states: SharedSet,
    readonly random: () => number,
    readonly unixMs: () => number,
  ) {}

  draw<Item>(items: readonly Item[], scope: Scope): Item[] {
    const drawn = items.filter(() => this.random() < this.share);
    return drawn.length > 0 && this.states.has(this.#nameOf("paused", scope)) ? [] : drawn;
  }

  pause(scope: Scope): void {
    this.#enter("paused", scope);
  }

  /** Notes that a client has left during an audit. Its timeout may be too short to wait for one. */
  noteImpatient(scope: Scope): void {
    this.#enter("impatient", scope);
  }

  isImpatient(scope: Scope): boolean {
    return this.states.has(this.#nameOf("impatient", scope));
  }

  #enter(state: State, scope: Scope): void {
    this.states.add(this.#nameOf(state, scope));
    this.states.add(this.#nameOf(state, scope, 1));
  }

  #nameOf(state: State, { id }: Scope, periodsAhead: number = 0): string {
    return `${state} ${Math.floor(this.unixMs() / PERIODS_MS[state]) + periodsAhead} ${id}`;
  }
}
