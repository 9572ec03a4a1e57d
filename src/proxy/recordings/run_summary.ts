// What a run could not record or replay, which the server lists at shutdown.
import { counted } from "../../config/counted.ts";
import type { Recordings } from "../../config/proxy_settings.ts";
import type { SummaryMessage } from "../../process/worker_messages.ts";
import type { ProxyLog } from "../outcomes/proxy_log.ts";
import type { RecordingFolder } from "./recording_folder.ts";

/** A call that has left no recording. */
export interface Failure {
  readonly text: string;
  /** The API key's digest, if the failure depends on it. A test may expect a key to be rejected. */
  readonly account: string | null;
}

/** Further distinct problems are only counted. */
const TEXTS_MAX = 1000;
/** Further failures count as problems, even if their retries succeed. */
const FAILURES_MAX = 2 ** 17;

export class RunSummary {
  replayedCount = 0;
  recordedCount = 0;
  /** Whether the server exits with 1. */
  hasFailed = false;
  readonly #mode: Recordings["mode"];
  readonly #log: Pick<ProxyLog, "warn" | "inform">;
  #problemCount = 0;
  /** How often each problem has occurred. */
  readonly #problems = new Map<string, number>();
  readonly #warnings = new Map<string, string>();
  /** The failures that no retry has made up for, by the key of their request. */
  readonly #failures = new Map<string, Set<Failure>>();
  #failureCount = 0;

  constructor(mode: Recordings["mode"], log: Pick<ProxyLog, "warn" | "inform">) {
    this.#mode = mode;
    this.#log = log;
  }

  /** Counts a miss or a request that cannot be recorded, and logs it the first time. */
  addProblem(text: string): void {
    this.#problemCount++;
    if (count(this.#problems, text) === 1) this.#log.warn(text);
  }

  /** Logs the first text on each topic, and repeats it at shutdown. */
  addWarning(text: string, topic: string = text): void {
    if (this.#warnings.has(topic) || this.#warnings.size === TEXTS_MAX) return;
    this.#warnings.set(topic, text);
    this.#log.warn(text);
  }

  /** Notes a failure, which becomes a problem unless a retry is recorded. */
  addFailure(key: string, failure: Failure): void {
    if (this.#failureCount === FAILURES_MAX) {
      return this.addProblem(`not recorded: ${failure.text}`);
    }
    if (!this.#failures.has(key)) this.#log.inform(`${failure.text}; a retry may be recorded`);
    this.#failures.getOrInsert(key, new Set()).add(failure);
    this.#failureCount++;
  }

  /** Returns a function for a call that starts now to call once it is recorded. */
  noteAttempt(key: string, account: string): () => void {
    const retried = [...this.#failures.get(key) ?? []]
      .filter((failure) => (failure.account ?? account) === account);
    return () => {
      const failures = this.#failures.get(key);
      for (const failure of retried) if (failures?.delete(failure)) this.#failureCount--;
      if (failures?.size === 0) this.#failures.delete(key);
    };
  }

  /** `unmatched` are the patterns that have hidden nothing. */
  message(
    folder: Pick<RecordingFolder, "files" | "replacedPaths">,
    unmatched: readonly string[],
  ): SummaryMessage {
    const { hasFailed } = this;
    const texts = new Map(this.#problems);
    for (const failures of this.#failures.values()) {
      for (const { text } of failures) count(texts, `not recorded: ${text}`);
    }
    // Such a run is of a few tests, so the other files are not known to be unused.
    const isReplacing = this.#mode === "rerecord";
    const unused = isReplacing
      ? []
      : [...folder.files].filter(({ useCount, account }) => useCount === 0 && account === null);
    const replaced = [...folder.replacedPaths];
    const lines: SummaryMessage["lines"] = [
      ...replaced.map((path) => `replaced: ${path}`),
      ...unused.map(({ path }) => `unused: ${path}`),
    ].map((text) => ["info", text]);
    for (const pattern of unmatched) {
      lines.push(["warning", `--proxy-ignore-text ${pattern} matched no text of any request`]);
    }
    for (const text of this.#warnings.values()) lines.push(["warning", text]);
    for (const [text, times] of texts) {
      lines.push(["warning", times === 1 ? text : `${text} (${times} times)`]);
    }
    if (isReplacing && replaced.length > 0) {
      const advice = "now run the whole suite once with --proxy-record";
      lines.push(["warning", `other tests may have shared the replaced files: ${advice}`]);
    }
    const problems = this.#mode === "replay"
      ? counted(this.#problemCount, "miss", "misses")
      : `${this.recordedCount} recorded, ${this.#problemCount + this.#failureCount} not recorded`;
    const files = isReplacing
      ? counted(replaced.length, "replaced file")
      : counted(unused.length, "unused file");
    const totals = `recordings: ${this.replayedCount} replayed, ${problems}, ${files}`;
    lines.push([hasFailed ? "error" : "info", totals]);
    return { type: "summary", lines, hasFailed };
  }
}

/** Adds an occurrence of a text, and returns their number. Returns 0 if there is no room. */
function count(texts: Map<string, number>, text: string): number {
  if (!texts.has(text) && texts.size === TEXTS_MAX) return 0;
  const times = (texts.get(text) ?? 0) + 1;
  texts.set(text, times);
  return times;
}
