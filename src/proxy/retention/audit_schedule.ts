// Draws the vectors to audit, and pauses audits while a model fails or is slow.
import type { SharedSet } from "../resources/shared_set.ts";
import type { Scope } from "../versions/recent_labels.ts";

/** A pause lasts for one to two periods. */
const PAUSE_PERIOD_MS = 60_000;

export class AuditSchedule {
  /** This worker's audits that have a call of their own; see hit_audit.ts. */
  runningCount = 0;

  /** `share` is a fraction. `random` returns a number from 0 up to 1. */
  constructor(readonly share: number, readonly pauses: SharedSet, readonly random: () => number) {}

  draw<Item>(items: readonly Item[], scope: Scope, nowMs: number): Item[] {
    const drawn = items.filter(() => this.random() < this.share);
    return drawn.length > 0 && this.pauses.has(pauseOf(scope, nowMs)) ? [] : drawn;
  }

  /** Pauses the audits of one model and client on all workers. */
  pause(scope: Scope, nowMs: number): void {
    this.pauses.add(pauseOf(scope, nowMs));
    this.pauses.add(pauseOf(scope, nowMs + PAUSE_PERIOD_MS));
  }
}

function pauseOf({ id }: Scope, atMs: number): string {
  return `${Math.floor(atMs / PAUSE_PERIOD_MS)} ${id}`;
}
