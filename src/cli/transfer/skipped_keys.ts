// The keys that a tool skipped, grouped by reason, for its final summary.

/** How many keys are listed per reason. The rest are only counted. */
const NAMED_MAX = 10;

export class SkippedKeys {
  count = 0;
  readonly #reasons = new Map<string, { count: number; readonly keys: string[] }>();

  add(reason: string, key: string): void {
    const known = this.#reasons.get(reason) ?? { count: 0, keys: [] };
    this.count++;
    known.count++;
    if (known.keys.length < NAMED_MAX) known.keys.push(JSON.stringify(key));
    this.#reasons.set(reason, known);
  }

  /** Returns one line per reason. */
  lines(): string[] {
    return Array.from(this.#reasons, ([reason, { count, keys }]) => {
      const more = count > keys.length ? ", ..." : "";
      return `  ${count} skipped: ${reason}: ${keys.join(", ")}${more}`;
    });
  }
}
