// The warning that keys which cannot be evicted are about to fill the memory.
import { EVICTION_REMEDIES } from "../protocol/error_replies.ts";

/**
 * The share of `maxmemory` above which the log and the dashboard warn.
 * `deploy/monitoring/alerts.yaml` has it too.
 */
export const WARNING_SHARE: number = 4 / 5;
/** It warns once more above this share, at which writes fail. */
const FULL_SHARE = 0.99;
/** The warnings are repeated only after the share has been below this one, because it is an estimate. */
const RESET_SHARE = 7 / 10;

/** Returns what makes room on a full server. `evictsAnyKey` is for an `allkeys` policy. */
export function memoryRemedies(evictsAnyKey: boolean): string {
  return evictsAnyKey
    ? "raise --maxmemory, or delete tables or keys under a rule with evict=no"
    : EVICTION_REMEDIES;
}

export class MemoryWarning {
  /** The share above which the next warning is due. */
  #dueShare: number = WARNING_SHARE;

  /** Returns the text of a warning that is due, or null. */
  check(unevictableBytes: number, limitBytes: number): string | null {
    const share = unevictableBytes / limitBytes;
    if (share < RESET_SHARE) this.#dueShare = WARNING_SHARE;
    if (share <= this.#dueShare) return null;
    const isFull = share > FULL_SHARE;
    this.#dueShare = isFull ? Infinity : FULL_SHARE;
    return `keys that cannot be evicted take about ${Math.round(share * 100)} % of maxmemory, ` +
      `and writes get -OOM${isFull ? "" : " once it is full"}: ${EVICTION_REMEDIES}`;
  }
}
