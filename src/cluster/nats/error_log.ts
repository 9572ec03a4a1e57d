// Writes NATS errors to the server log. Retries repeat an error, so repetitions are only counted.
import { BoundedMap } from "../../bytes/bounded_map.ts";

const REPEAT_MS = 10_000;
/** Limits the distinct messages remembered, since they can contain addresses and sequences. */
const MESSAGES_MAX = 100;

export class NatsErrorLog {
  readonly #warn: (text: string) => void;
  readonly #nowMs: () => number;
  readonly #seen = new BoundedMap<string, { loggedAtMs: number; repeats: number }>(MESSAGES_MAX);

  constructor(warn: (text: string) => void, nowMs = () => performance.now()) {
    this.#warn = warn;
    this.#nowMs = nowMs;
  }

  /** Logs "cannot <action>: <error>", or only counts it if it was logged recently. */
  report(action: string, error: unknown): void {
    const text = `NATS: cannot ${action}: ${messageOf(error)}`, seen = this.#seen.get(text);
    if (seen !== undefined && this.#nowMs() - seen.loggedAtMs < REPEAT_MS) {
      seen.repeats++;
      return;
    }
    this.#seen.set(text, { loggedAtMs: this.#nowMs(), repeats: 0 });
    this.#warn(seen?.repeats ? `${text} (and ${seen.repeats} times since the last report)` : text);
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message || error.name : String(error);
}
