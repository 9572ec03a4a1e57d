// The requests that a run could not record or replay, which the server lists at shutdown.
import { counted } from "../../config/counted.ts";
import type { SummaryMessage } from "../../process/worker_messages.ts";
import type { RecordingFile } from "./recording_folder.ts";

/** Further distinct problems are only counted. */
const PROBLEMS_MAX = 1000;

export class RunSummary {
  replayedCount = 0;
  recordedCount = 0;
  /** Whether the server exits with 1. */
  hasFailed = false;
  #problemCount = 0;
  readonly #problems = new Map<string, number>();

  constructor(readonly isReplay: boolean, readonly warn: (text: string) => void) {}

  /** Counts a miss or a request that was not recorded, and logs it the first time. */
  addProblem(text: string): void {
    const count = this.#problems.get(text) ?? 0;
    this.#problemCount++;
    if (count === 0 && this.#problems.size === PROBLEMS_MAX) return;
    if (count === 0) this.warn(text);
    this.#problems.set(text, count + 1);
  }

  message(files: Iterable<RecordingFile>): SummaryMessage {
    const unused = [...files].filter(({ isUsed }) => !isUsed), { hasFailed } = this;
    const problems = this.isReplay
      ? counted(this.#problemCount, "miss", "misses")
      : `${this.recordedCount} recorded, ${this.#problemCount} not recorded`;
    const totals = `recordings: ${this.replayedCount} replayed, ${problems}, ` +
      counted(unused.length, "unused file");
    const lines: SummaryMessage["lines"] = unused.map(({ path }) => ["info", `unused: ${path}`]);
    for (const [text, count] of this.#problems) {
      lines.push(["warning", count === 1 ? text : `${text} (${count} times)`]);
    }
    lines.push([hasFailed ? "error" : "info", totals]);
    return { type: "summary", lines, hasFailed };
  }
}
