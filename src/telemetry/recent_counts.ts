// The growth of the workers' counters since the last look, such as one second of a histogram.
//
// Few of a histogram's thousand buckets change in a second. Code that runs so rarely is hardly
// optimized, so a single short loop finds them, and everything else handles only those.

/** A counter's index, and how much it has grown. */
export type Growth = readonly [index: number, count: number];

export class RecentCounts {
  readonly #tables: readonly Float64Array[];
  readonly #stride: number;
  readonly #before: readonly Float64Array[];

  /** Each worker has a table, in which every `stride`th cell is a counter. */
  constructor(tables: readonly Float64Array[], stride: number = 1) {
    this.#tables = tables;
    this.#stride = stride;
    this.#before = tables.map(({ length }) => new Float64Array(length / stride));
  }

  /** Returns the counters that have grown since the last call, by index, once for each worker. */
  take(): Growth[] {
    const grown: Growth[] = [];
    this.#tables.forEach((table, worker) => {
      const before = this.#before[worker];
      let i = nextChange(table, this.#stride, before, 0);
      while (i < before.length) {
        const total = table[i * this.#stride];
        // A total falls after CONFIG RESETSTAT.
        if (total > before[i]) grown.push([i, total - before[i]]);
        before[i] = total;
        i = nextChange(table, this.#stride, before, i + 1);
      }
    });
    return grown.sort((a, b) => a[0] - b[0]);
  }
}

function nextChange(
  table: Float64Array,
  stride: number,
  before: Float64Array,
  from: number,
): number {
  const { length } = before;
  let i = from;
  while (i < length && table[i * stride] === before[i]) i++;
  return i;
}

/** Returns the lowest index that this fraction of the growth does not exceed, or 0 without any. */
export function percentileIndex(grown: readonly Growth[], part: number): number {
  let left = part * grown.reduce((sum, each) => sum + each[1], 0);
  for (const each of grown) {
    left -= each[1];
    if (left <= 0) return each[0];
  }
  return 0;
}
