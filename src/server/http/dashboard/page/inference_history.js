// Derives rates from the totals per namespace and index. The server keeps no history of them.
import { SampleColumns } from "./sample_columns.js";

/** History messages arrive back to back, too close together for a rate. */
const RATE_S_MIN = 0.5;

export class InferenceHistory {
  samples;
  /** The indexes of the last sample, with `queriesPerS` and `recentUs`, the mean latency or null. */
  indexes = [];
  #before = null;

  constructor(samplesMax) {
    this.samples = new SampleColumns(samplesMax, 0);
  }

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
    if (seconds <= 0) return;
    const earlier = new Map(before.namespaces.map((each) => [each.name, each]));
    const rate = (field, namespaces = now.namespaces) =>
      namespaces.reduce((all, each) => all + increase(each, earlier.get(each.name), field), 0) /
      seconds;
    this.samples.append({
      atMs: [now.atMs],
      families: [],
      heat: [null],
      modelCallsPerS: [rate("modelCalls")],
      // `savedCalls` would jump by all earlier hits at a namespace's first model call.
      savedCallsPerS: [rate("hits", now.namespaces.filter(({ modelCalls }) => modelCalls > 0))],
      coalescedPerS: [rate("coalesced")],
      staleHitsPerS: [rate("staleHits")],
      leases: [total(now.namespaces, "leases")],
      waiters: [total(now.namespaces, "waiters")],
    });
  }
}

export function total(rows, field) {
  return rows.reduce((sum, row) => sum + row[field], 0);
}

/** 0 for a new row, and after a restart or CONFIG RESETSTAT. */
function increase(row, earlier, field) {
  return earlier === undefined ? 0 : Math.max(0, row[field] - earlier[field]);
}
