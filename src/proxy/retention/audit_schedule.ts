// Draws the vectors to audit, and pauses audits while a model fails or is slow.
//
// A few vectors of many requests would find a fault sooner, but so many calls fill a slow model's
// queue, and spend a quota that misses need. The share is therefore drawn from few requests.
import type { SharedSet } from "../resources/shared_set.ts";
import type { Scope } from "../versions/recent_labels.ts";

/** Each state holds on all workers, for one to two of its periods. */
const PERIODS_MS = {
  paused: 60_000,
  slow: 86_400_000,
  impatient: 30 * 86_400_000,
} as const;
type State = keyof typeof PERIODS_MS;

/** Audits take one request in so many, or more if they still get so many vectors each. */
const GROUPING = 16;
const SLOW_CALL_MS = 250;

export class AuditSchedule {
  /** This worker's audits that await their answer. */
  runningCount = 0;
  /** The scopes with an audit that no request waits for. Further ones would queue up at the model. */
  readonly unattended = new Set<string>();

  /** `share` is a fraction. `random` returns a number from 0 up to 1. */
  constructor(
    readonly share: number,
    readonly states: SharedSet,
    readonly random: () => number,
    readonly unixMs: () => number,
  ) {}

  draw<Item>(items: readonly Item[], { id }: Scope): Item[] {
    const grouping = Math.max(
      1,
      Math.min(GROUPING, 1 / this.share, GROUPING / (this.share * items.length)),
    );
    if (this.random() >= 1 / grouping) return [];
    const drawn = items.filter(() => this.random() < this.share * grouping);
    return drawn.length > 0 && (this.unattended.has(id) || this.#is("paused", id)) ? [] : drawn;
  }

  /** Notes the time of any model call. Audits follow a check, so they know of at least one. */
  noteAnswer(url: string, waitedMs: number): void {
    if (waitedMs > SLOW_CALL_MS) this.#enter("slow", url);
  }

  isSlow(url: string): boolean {
    return this.#is("slow", url);
  }

  pause(scope: Scope): void {
    this.#enter("paused", scope.id);
  }

  /** Notes that a client has left during a check or an audit. Its timeout may be too short to wait for one. */
  noteImpatient(scope: Scope): void {
    this.#enter("impatient", scope.id);
  }

  isImpatient(scope: Scope): boolean {
    return this.#is("impatient", scope.id);
  }

  #is(state: State, id: string): boolean {
    return this.states.has(this.#nameOf(state, id));
  }

  #enter(state: State, id: string): void {
    this.states.add(this.#nameOf(state, id));
    this.states.add(this.#nameOf(state, id, 1));
  }

  #nameOf(state: State, id: string, periodsAhead: number = 0): string {
    return `${state} ${Math.floor(this.unixMs() / PERIODS_MS[state]) + periodsAhead} ${id}`;
  }
}
