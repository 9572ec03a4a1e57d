// The warning that keys which cannot be evicted are about to fill the memory.
import { EVICTION_REMEDIES } from "../protocol/error_replies.ts";

/** The share of `maxmemory` above which the log warns. `deploy/monitoring/alerts.yaml` has it too. */
const WARNING_SHARE = 4 / 5;
/** The warning is repeated only after the share has been below this one, because it is an estimate. */
const RESET_SHARE = 7 / 10;

export class MemoryWarning {
  #hasWarned = false;

  /** Returns the text of a warning that is due, or null. */
  check(unevictableBytes: number, limitBytes: number): string | null {
    const share = unevictableBytes / limitBytes;
    if (share < RESET_SHARE) this.#hasWarned = false;
    if (share <= WARNING_SHARE || this.#hasWarned) return null;
    this.#hasWarned = true;
    return `keys that cannot be evicted take about ${Math.round(share * 100)} % of maxmemory, ` +
      `and writes get -OOM once it is full: ${EVICTION_REMEDIES}`;
  }
}
