// A subject's lease as one request sees it: its age, and the entries that it extends to.
import { VECTOR_REVALIDATE_MS } from "../../config/proxy_settings.ts";
import { embeds } from "../apis/api.ts";
import { covers, type StoredEntry } from "./check_coverage.ts";
import { graceMsOf } from "./check_gate.ts";
import type { CheckedRequest } from "./check_parts.ts";
import type { Knowledge } from "./sample.ts";

export class Lease {
  /** Entries that were stored earlier are old, and a lease that was granted earlier has lapsed. */
  readonly sinceMs: number;
  /** The same with the grace time. */
  readonly recentSinceMs: number;
  /** The same without the time that noise adds. */
  readonly periodStartMs: number;
  /** The time before which vectors are over a day old, or 0 for answers. */
  readonly dayOldBeforeMs: number;

  constructor(readonly known: Knowledge, request: CheckedRequest, leaseMs: number, nowMs: number) {
    const { api, revalidateMs } = request;
    this.sinceMs = revalidateMs > 0 ? nowMs - leaseMs : 0;
    this.recentSinceMs = this.sinceMs - graceMsOf(revalidateMs);
    this.periodStartMs = revalidateMs > 0 ? nowMs - revalidateMs : 0;
    this.dayOldBeforeMs = embeds(api) ? nowMs - VECTOR_REVALIDATE_MS : 0;
  }

  /** Only noise makes a lease `aged`. A `recent` one has lapsed within the grace time. */
  get stage(): "young" | "aged" | "recent" | "none" {
    const { roundAtMs } = this.known.coverage;
    if (roundAtMs === 0 || roundAtMs < this.recentSinceMs) return "none";
    if (roundAtMs < this.sinceMs) return "recent";
    return roundAtMs < this.periodStartMs ? "aged" : "young";
  }

  get isValid(): boolean {
    const { stage } = this;
    return stage === "young" || stage === "aged";
  }

  /** Whether no check has covered an entry since the mark, or a vector within the last day. */
  suspects({ storedAtMs }: StoredEntry): boolean {
    const { known: { coverage, markedAtMs }, dayOldBeforeMs } = this;
    if (storedAtMs > markedAtMs && storedAtMs >= dayOldBeforeMs) return false;
    return !coverage.periods.some(({ fromMs, toMs, roundAtMs }) =>
      storedAtMs >= fromMs && storedAtMs <= toMs && roundAtMs >= dayOldBeforeMs
    );
  }

  /** Whether an entry was stored from this time on, or is covered by a lease that was granted since. */
  vouchesFor({ storedAtMs, size }: StoredEntry, sinceMs: number = this.sinceMs): boolean {
    const { coverage, markedAtMs } = this.known;
    if (storedAtMs >= sinceMs && storedAtMs > markedAtMs) return true;
    // Estimating the size of each input would slow down all hits, so it counts only after a day.
    return coverage.roundAtMs >= sinceMs &&
      covers(coverage, { storedAtMs, size: storedAtMs < this.dayOldBeforeMs ? size : 0 });
  }
}
