// The page's samples, as columns for the charts. Missing samples leave a gap.

/** A longer interval between two samples is a gap. */
const HOLE_S = 3.5;
export const RECENT_S = 60;

export class SampleColumns {
  /** Unix time in seconds, ascending. */
  times = [];
  /** The columns by field name. A gap is null. */
  fields = new Map();
  families = [];
  /** Counts by bucket for each sample. A gap is null. */
  heat = [];
  #max;

  constructor(samplesMax, familyCount) {
    this.#max = samplesMax;
    this.families = Array.from({ length: familyCount }, () => []);
  }

  get lastAtMs() {
    return this.times.length === 0 ? 0 : this.times[this.times.length - 1] * 1000;
  }

  /** Takes columns as the server sends them. */
  append(columns) {
    const { atMs, families, heat, ...fields } = columns;
    for (let i = 0; i < atMs.length; i++) {
      const at = atMs[i] / 1000, last = this.times[this.times.length - 1];
      if (last !== undefined && at <= last) continue;
      if (last !== undefined && at - last > HOLE_S) this.#push(last + 1, () => null, null);
      this.#push(
        at,
        (name, family) => {
          return name === null ? families[family][i] : fields[name][i];
        },
        heat[i],
        Object.keys(fields),
      );
    }
    const surplus = this.times.length - this.#max;
    if (surplus <= 0) return;
    for (const column of [this.times, this.heat, ...this.families, ...this.fields.values()]) {
      column.splice(0, surplus);
    }
  }

  /** The last value of a field, 0 before the first. */
  last(field) {
    return this.fields.get(field)?.at(-1) ?? 0;
  }

  /** The events of the last minute, from the fields that hold their rates. */
  recentCount(...fields) {
    const first = this.times.findIndex((time) => time > this.times.at(-1) - RECENT_S);
    const rates = fields.flatMap((field) => this.column(field).slice(first));
    const count = rates.reduce((sum, rate) => sum + rate, 0);
    return count > 0 ? Math.max(1, Math.round(count)) : 0;
  }

  column(field) {
    return this.fields.get(field) ?? [];
  }

  #push(at, value, heat, names = this.fields.keys()) {
    this.times.push(at);
    this.heat.push(heat);
    this.families.forEach((column, family) => column.push(value(null, family)));
    for (const name of names) {
      if (!this.fields.has(name)) this.fields.set(name, []);
      this.fields.get(name).push(value(name, 0));
    }
  }
}
