// The keys that a tool skipped, grouped by reason, for its final summary.

/** How many keys are listed per reason. The rest are only counted. */
const LISTED_KEYS_MAX = 10;
const NAME_LENGTH_MAX = 200;
/** The most distinct reasons. Some reasons name the key, so there could be one for each key. */
const REASONS_MAX = 100;

export class SkippedKeys {
  count = 0;
  onNewReason: (reason: string, key: string) => void = () => {};
  readonly #reasons = new Map<string, { count: number; readonly keys: string[] }>();

  add(reason: string, key: string, database = 0): void {
    if (key.length > NAME_LENGTH_MAX) key = `${key.slice(0, NAME_LENGTH_MAX)}...`;
    reason = reason.replace(/, with args beginning with.*/s, "");
    if (database !== 0) reason += ` (database ${database})`;
    if (!this.#reasons.has(reason) && this.#reasons.size >= REASONS_MAX) reason = "other errors";
    if (!this.#reasons.has(reason)) this.onNewReason(reason, key);
    const known = this.#reasons.getOrInsert(reason, { count: 0, keys: [] });
    this.count++;
    known.count++;
    if (known.keys.length < LISTED_KEYS_MAX && !known.keys.includes(JSON.stringify(key))) {
      known.keys.push(JSON.stringify(key));
    }
  }

  /** Returns one line per reason. */
  lines(verb = "skipped"): string[] {
    return Array.from(this.#reasons, ([reason, { count, keys }]) => {
      const more = count > LISTED_KEYS_MAX && keys.length === LISTED_KEYS_MAX ? ", ..." : "";
      return `  ${count} ${verb}: ${reason}: ${keys.join(", ")}${more}`;
    });
  }
}
