// Draws the vectors to audit, and pauses audits while a model fails or is slow.
//
// A few vectors of many requests find a fault soonest, but take many calls. Where calls may be
// rationed, the audits therefore take many vectors of few requests.
import type { SharedSet } from "../resources/shared_set.ts";
import type { Scope } from "../versions/recent_labels.ts";

/** Each state holds on all workers, for one to two of its periods. */
const PERIODS_MS = {
  paused: 60_000,
  audited: 600_000,
  impatient: 30 * 86_400_000,
  rationed: 30 * 86_400_000,
} as const;
type State = keyof typeof PERIODS_MS;

/** About so many vectors of a larger request are drawn at once, so that a quota of tokens lasts. */
const BULK_VECTORS = 100;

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

  draw<Item>(items: readonly Item[], { id }: Scope, url: string): Item[] {
    // Hosted models have quotas, and many announce none.
    const isRationed = url.startsWith("https:") || this.#is("rationed", url);
    const isBulk = isRationed && this.#is("audited", id);
    if (isBulk && this.random() >= this.share) return [];
    const share = isBulk ? Math.max(this.share, BULK_VECTORS / items.length) : this.share;
    const drawn = items.filter(() => this.random() < share);
    if (drawn.length === 0 || this.#is("paused", id)) return [];
    if (!isBulk) this.#enter("audited", id);
    return drawn;
  }

  /** Notes the status of any model call. */
  noteStatus(url: string, status: number): void {
    if (status === 429) this.#enter("rationed", url);
  }

  pause(scope: Scope): void {
    this.#enter("paused", scope.id);
  }

  /** Notes that a client has left during an audit. Its timeout may be too short to wait for one. */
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
