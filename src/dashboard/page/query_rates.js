// Derives each search index's recent rates from its totals. The server keeps no history of them.

/** History messages arrive back to back, too close together for a rate. */
const RATE_S_MIN = 0.5;

export class QueryRates {
  /**
   * The indexes of the last message, with `queriesPerS` and `recentUs`, the mean latency or null.
   */
  indexes = [];
  #before = null;

  /** Takes the `now` of a feed message. */
  add(now) {
    const before = this.#before ?? now, seconds = (now.atMs - before.atMs) / 1000;
    if (this.#before !== null && seconds >= 0 && seconds < RATE_S_MIN) return;
    this.#before = now;
    this.indexes = (now.indexes ?? []).map((index) => {
      const earlier = before.indexes?.find(({ name, database }) =>
        name === index.name && database === index.database
      );
      const queries = increase(index, earlier, "searches");
      return {
        ...index,
        queriesPerS: seconds > 0 ? queries / seconds : 0,
        recentUs: queries === 0 ? null : increase(index, earlier, "searchTimeUs") / queries,
      };
    });
  }
}

/**
 * Returns a total's increase, which is 0 for a new index, and after a restart or CONFIG RESETSTAT.
 */
function increase(row, earlier, field) {
  return earlier === undefined ? 0 : Math.max(0, row[field] - earlier[field]);
}
