// Draws the vectors to audit, and pauses audits while a model fails or is slow.
//
// A few vectors of many requests find a fault soonest, but take many calls. Where calls are slow
// or may count against a quota, and once a fault is unlikely, the same share is therefore drawn from
// fewer requests.
import type { SharedSet } from "../resources/shared_set.ts";
import type { AnswerHead, UpstreamRequest } from "../upstream/upstream.ts";
import type { Scope } from "../versions/recent_labels.ts";
import { mayHaveQuota, showsQuota } from "./announced_limits.ts";

/** Each state holds on all workers, for one to two of its periods. */
const PERIODS_MS = {
  paused: 60_000,
  slow: 86_400_000,
  impatient: 30 * 86_400_000,
  rationed: 30 * 86_400_000,
} as const;
type State = keyof typeof PERIODS_MS;

/** Grouped audits take one request in so many, or more if they still get so many vectors each. */
const GROUPING = 16;
const SLOW_CALL_MS = 250;
/** Most faults are as old as their vectors, and a weekly job has shown them by this age. */
const RECENT_MS = 10 * 86_400_000;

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

  /** `storedAtMs` is that of the oldest item. */
  draw<Item>(
    items: readonly Item[],
    storedAtMs: number,
    { id }: Scope,
    request: UpstreamRequest,
  ): Item[] {
    const { url } = request;
    const isGrouped = this.unixMs() - storedAtMs > RECENT_MS || mayHaveQuota(request) ||
      this.#is("rationed", url) || this.isSlow(url);
    const grouping = isGrouped
      ? Math.max(1, Math.min(GROUPING, 1 / this.share, GROUPING / (this.share * items.length)))
      : 1;
    if (grouping > 1 && this.random() >= 1 / grouping) return [];
    const drawn = items.filter(() => this.random() < this.share * grouping);
    return drawn.length > 0 && (this.unattended.has(id) || this.#is("paused", id)) ? [] : drawn;
  }

  /** Notes the head of any model call. Audits follow a check, so they know of at least one. */
  noteAnswer(url: string, head: AnswerHead, waitedMs: number): void {
    if (showsQuota(head)) this.#enter("rationed", url);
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
