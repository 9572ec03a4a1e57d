// Draws the entries to audit, and pauses the proxy's own calls to a model.
//
// A few entries of many requests would find a fault sooner, but so many calls fill a slow model's
// queue, and spend a quota that misses need. The share is therefore drawn from few requests.
import type { SharedSet } from "../resources/shared_set.ts";
import type { Scope } from "../versions/scopes.ts";
import type { WarrantyClock } from "./warranty_clock.ts";

/** A pause holds on all workers, for one to two of these periods. */
const PAUSES_MS = { audits: 60_000, measurements: 3_600_000, reports: 3_600_000 } as const;
/** Audits take one request in so many, or more if they still get so many entries each. */
const GROUPING = 16;
/** Each holds a connection, for minutes if the model hangs. */
const RUNNING_AUDITS_MAX = 32;

export class AuditSchedule {
  /** This worker's audits that await their answer. */
  runningCount = 0;
  /** The scopes with an audit that no request waits for. Further ones would queue up at the model. */
  readonly unattended = new Set<string>();

  /** `share` is a fraction. `random` returns a number from 0 up to 1. */
  constructor(
    readonly share: number,
    readonly pauses: SharedSet,
    readonly random: () => number,
    readonly clock: WarrantyClock,
  ) {}

  /** Returns the items to audit. Send them at once. */
  draw<Item>(items: readonly Item[], { id }: Scope, isMemoryShort: boolean): Item[] {
    const { share } = this;
    const grouping = Math.max(1, Math.min(GROUPING, 1 / share, GROUPING / (share * items.length)));
    if (this.random() >= 1 / grouping) return [];
    const drawn = items.filter(() => this.random() < share * grouping);
    if (drawn.length === 0) return drawn;
    const isFull = this.runningCount >= (isMemoryShort ? 1 : RUNNING_AUDITS_MAX);
    return isFull || this.unattended.has(id) || this.isPaused("audits", id) ? [] : drawn;
  }

  /** Pauses a scope's audits, the measurements of noise for a subject's small requests, or a log line. */
  pause(kind: keyof typeof PAUSES_MS, id: string): void {
    for (const periodsAhead of [0, 1]) this.pauses.add(this.#nameOf(kind, id, periodsAhead));
  }

  isPaused(kind: keyof typeof PAUSES_MS, id: string): boolean {
    return this.pauses.has(this.#nameOf(kind, id, 0));
  }

  #nameOf(kind: keyof typeof PAUSES_MS, id: string, periodsAhead: number): string {
    return `${kind} ${Math.floor(this.clock.nowMs() / PAUSES_MS[kind]) + periodsAhead} ${id}`;
  }
}
