// A subject's warranty as one request sees it: its age, and the entries that it extends to.
//
//   granted                renewal is due       period ends    grace time ends
//   ├──────────────────────┼────────────────────┼──────────────┤
//                          └──── lead time ─────┘
//
// An entry's first period counts like a warranty that was granted when it was stored.
import { VECTOR_REVALIDATE_MS } from "../../config/proxy_settings.ts";
import { covers, type StoredEntry } from "./check_coverage.ts";
import type { Knowledge } from "./sample.ts";
import { graceMsOf } from "./warranty_clock.ts";

export interface WarrantyTerms {
  /**
   * The Unix time of the request. It is fixed, so that a warranty does not lapse during a slow one.
   */
  readonly nowMs: number;
  /** 0 if entries need no warranty. */
  readonly periodMs: number;
  readonly leadMs: number;
  /** When the last pause in requests has ended. */
  readonly resumedAtMs: number;
  readonly hasVectors: boolean;
}

export class Warranty {
  /**
   * Entries that were stored earlier are old, and a warranty that was granted earlier has ended.
   */
  readonly sinceMs: number;
  /** The same with the grace time, which no pause in requests outlasts. */
  readonly recentSinceMs: number;
  /** A warranty that was granted earlier is due for renewal. */
  readonly renewedSinceMs: number;
  /** The time before which vectors are over a day old, or 0 for answers. */
  readonly dayOldBeforeMs: number;

  constructor(readonly known: Knowledge, terms: WarrantyTerms) {
    const { nowMs, periodMs, leadMs, resumedAtMs, hasVectors } = terms;
    const unbrokenSinceMs = Math.max(nowMs - graceMsOf(periodMs), Math.min(nowMs, resumedAtMs));
    this.sinceMs = periodMs > 0 ? nowMs - periodMs : 0;
    this.recentSinceMs = periodMs > 0 ? unbrokenSinceMs - periodMs : 0;
    this.renewedSinceMs = this.sinceMs + leadMs;
    this.dayOldBeforeMs = hasVectors ? nowMs - VECTOR_REVALIDATE_MS : 0;
  }

  get isValid(): boolean {
    return this.#isGrantedSince(this.sinceMs);
  }

  /** Whether it is valid, or within its grace time. */
  get isRecent(): boolean {
    return this.#isGrantedSince(this.recentSinceMs);
  }

  /**
   * Whether an entry was stored from this time on, or is covered by a warranty that was granted
   * since.
   */
  vouchesFor(entry: StoredEntry, sinceMs: number = this.sinceMs): boolean {
    const { coverage, markedAtMs } = this.known;
    if (entry.storedAtMs >= sinceMs && entry.storedAtMs > markedAtMs) return true;
    return coverage.roundAtMs >= sinceMs && this.#covers(entry);
  }

  /** Whether a check of an entry that still hits should renew its warranty, or get its first. */
  isExpiring(entry: StoredEntry): boolean {
    if (this.renewedSinceMs === this.sinceMs) return false;
    // An entry that is younger than the warranty cannot renew it.
    return !this.vouchesFor(entry, this.renewedSinceMs) && (!this.isValid || this.#covers(entry));
  }

  /** Returns when an entry was last known to be right, up to `latestMs`, or 0 if that is unknown. */
  confirmedAtMs({ storedAtMs }: StoredEntry, latestMs: number): number {
    const { coverage, markedAtMs } = this.known;
    const period = coverage.periods.find(({ fromMs, toMs, roundAtMs }) =>
      storedAtMs >= fromMs && storedAtMs <= toMs && roundAtMs <= latestMs
    );
    return Math.max(period?.roundAtMs ?? 0, storedAtMs > markedAtMs ? storedAtMs : 0);
  }

  #isGrantedSince(sinceMs: number): boolean {
    const { roundAtMs } = this.known.coverage;
    return roundAtMs > 0 && roundAtMs >= sinceMs;
  }

  /** Estimating the size of each input would slow down all hits, so it counts only after a day. */
  #covers({ storedAtMs, size }: StoredEntry): boolean {
    const counted = storedAtMs < this.dayOldBeforeMs ? size : 0;
    return covers(this.known.coverage, { storedAtMs, size: counted });
  }
}
