// The data from which one metrics report is built. Figures that several rows share are computed
// once, and only shared memory is read.
import { toWallMs } from "../clock.ts";
import { DATABASE_COUNT } from "../limits.ts";
import type { Store } from "../store/store.ts";
import type { LogNumber } from "../wal/wal_state.ts";
import type { SampleField } from "./history.ts";
import type { Counter } from "./metrics.ts";
import type { MessageNumbers, SearchIndexNumbers, ServerFacts } from "./server_facts.ts";
import { ProxyTimes, type TimeKind } from "./proxy_times.ts";

/** The age at which a history sample no longer counts as current. One is taken every second. */
const SAMPLE_AGE_MS_MAX = 3000;

export interface DatabaseNumbers {
  /**
   * The database's number as clients see it, and its number in the store. SWAPDB makes them differ.
   */
  readonly number: number;
  readonly stored: number;
  readonly entries: number;
  readonly expiring: number;
}

export class MetricSource {
  #totals?: ReturnType<Store["totals"]>;
  #messages?: MessageNumbers;
  #cpuSeconds?: ReturnType<ServerFacts["cpuSeconds"]>;
  #rssBytes?: number;
  #databases?: readonly DatabaseNumbers[];
  #indexes?: readonly SearchIndexNumbers[];

  constructor(readonly services: ServerFacts, readonly store: Store, readonly nowMs: number) {}

  counter(name: Counter): number {
    return this.services.metrics.counter(name);
  }

  /** Returns one of the WAL's statistics, or 0 without persistence. */
  wal(name: LogNumber): number {
    return this.services.ring?.number(name) ?? 0;
  }

  /** The store's totals. Its counters start at the last CONFIG RESETSTAT. */
  get totals(): ReturnType<Store["totals"]> {
    return this.#totals ??= this.services.metrics.sinceReset(this.store.totals());
  }

  get messages(): MessageNumbers {
    return this.#messages ??= this.services.messages.numbers();
  }

  get cpuSeconds(): ReturnType<ServerFacts["cpuSeconds"]> {
    return this.#cpuSeconds ??= this.services.cpuSeconds();
  }

  get rssBytes(): number {
    return this.#rssBytes ??= this.services.residentBytes();
  }

  /** Database 0, and the others that have keys. */
  get databases(): readonly DatabaseNumbers[] {
    if (this.#databases !== undefined) return this.#databases;
    const { settings, cluster } = this.services, databases: DatabaseNumbers[] = [];
    const { usedDatabases } = this.totals;
    for (let number = 0; number < DATABASE_COUNT; number++) {
      const stored = settings.databaseAt(number);
      if (number !== 0 && (usedDatabases & 1 << stored) === 0) continue;
      const { entries, expiring } = this.store.entryCounts(stored, cluster?.slots.listedSlots);
      if (number === 0 || entries > 0) databases.push({ number, stored, entries, expiring });
    }
    return this.#databases = databases;
  }

  get indexes(): readonly SearchIndexNumbers[] {
    return this.#indexes ??= this.services.searches.numbers();
  }

  proxyTimes(kind: TimeKind): ProxyTimes {
    return new ProxyTimes(this.services.metrics.memory.proxyTimes, kind);
  }

  /** Returns a rate of the last full second. */
  lastRate(field: SampleField): number {
    return this.services.metrics.history.latest(field, toWallMs(this.nowMs) - SAMPLE_AGE_MS_MAX);
  }
}
