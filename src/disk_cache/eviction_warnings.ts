// The warnings that say, once each, why the disk cache does not prevent most evictions.

import { DISK_EVICTION_CAUSES, type DiskEvictionCause, type DiskState } from "../store/store.ts";

/** Fewer evictions say little about a workload. */
const EVICTIONS_MIN = 1000;

export class EvictionWarnings {
  readonly #unlogged = new Map<readonly DiskEvictionCause[], string>([
    [
      ["too_small", "too_large", "not_string"],
      "cannot take most evicted values: it takes strings from --disk-cache-min-bytes " +
      "up to a quarter of --disk-cache",
    ],
    [["memory_full"], "loses values because their keys do not fit in memory: raise --maxmemory"],
  ]);

  constructor(readonly state: DiskState, readonly warn: (text: string) => void) {}

  check(): void {
    const countMin = Math.max(EVICTIONS_MIN, this.#sum(DISK_EVICTION_CAUSES) / 2);
    for (const [causes, text] of this.#unlogged) {
      if (this.#sum(causes) < countMin) continue;
      this.#unlogged.delete(causes);
      const counts = causes.map((cause) => `${cause} ${this.state.counter(cause)}`);
      this.warn(`the disk cache ${text} (${counts.join(", ")})`);
    }
  }

  #sum(causes: readonly DiskEvictionCause[]): number {
    return causes.reduce((sum, cause) => sum + this.state.counter(cause), 0);
  }
}
