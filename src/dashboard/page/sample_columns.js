// The page's samples, as columns for the charts. Missing samples leave a gap.

/** Samples that are further apart than their step and this have a gap between them. */
const LATE_S_MAX = 2.5;
export const RECENT_S = 60;

export class SampleColumns {
  /** Unix time in seconds, ascending. */
  times = [];
  /** The columns by field name. A gap is null. */
  fields = new Map();
  families = [];
  /** Counts by bucket for each sample. A gap is null. */
  heat = [];
  /** The seconds between two samples. */
  stepS;
  #max;

  constructor(samplesMax, familyCount, stepS = 1) {
    this.stepS = stepS;
    this.#max = samplesMax;
    this.families = Array.from({ length: familyCount }, () => []);
  }

  get lastAtMs() {
    return this.times.length === 0 ? 0 : Math.round(this.times.at(-1) * 1000);
  }

  /** Takes columns as the server sends them. A sample replaces the last one of the same time. */
  append(columns) {
    const { atMs, families, heat, ...fields } = columns;
    for (let i = 0; i < atMs.length; i++) {
      const at = atMs[i] / 1000, last = this.times[this.times.length - 1];
      if (at < last) continue;
      if (at === last) this.#columns().forEach((column) => column.pop());
      if (at - last > this.stepS + LATE_S_MAX) this.#push(last + this.stepS, () => null, null);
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
    if (surplus > 0) this.#columns().forEach((column) => column.splice(0, surplus));
  }

  clear() {
    for (const column of this.#columns()) column.length = 0;
  }

  /** Returns `{mean, spanS}`: a rate over the last `windowS` seconds, and the time with samples. */
  meanRate(field, windowS) {
    const spansS = this.column("spanS");
    let count = 0;
    let spanS = 0;
    this.column(field).forEach((rate, i) => {
      if (rate === null || this.times[i] <= this.times.at(-1) - windowS) return;
      // A longer sample reaches into a gap.
      const weightS = Math.min(spansS[i], this.stepS + LATE_S_MAX);
      count += rate * weightS;
      spanS += weightS;
    });
    return { mean: spanS === 0 ? 0 : count / spanS, spanS };
  }

  /** The last value of a field, 0 before the first. */
  last(field) {
    return this.fields.get(field)?.at(-1) ?? 0;
  }

  /** The events of the last minute, from the fields that hold their rates. */
  recentCount(...fields) {
    const first = this.times.findIndex((time) => time > this.times.at(-1) - RECENT_S);
    const spansS = this.column("spanS").slice(first);
    const countsOf = (field) => this.column(field).slice(first).map((rate, i) => rate * spansS[i]);
    const count = fields.flatMap(countsOf).reduce((sum, each) => sum + each, 0);
    return count > 0 ? Math.max(1, Math.round(count)) : 0;
  }

  column(field) {
    return this.fields.get(field) ?? [];
  }

  #columns() {
    return [this.times, this.heat, ...this.families, ...this.fields.values()];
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
