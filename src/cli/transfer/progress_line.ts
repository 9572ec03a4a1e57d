// The terminal progress line of import and export.
import type { ToolOutput } from "../tool_failure.ts";

const PROGRESS_MS = 250;

export class ProgressLine {
  readonly #show: ToolOutput["progress"];
  readonly #nowMs: () => number;
  readonly #beganMs: number;
  /** When the transfer began, excluding the time spent validating the file. */
  #workBeganMs: number;
  #shownAtMs: number;

  /** `show` is null if there is no terminal. */
  constructor(show: ToolOutput["progress"], nowMs = () => performance.now()) {
    this.#show = show;
    this.#nowMs = nowMs;
    this.#beganMs = this.#workBeganMs = this.#shownAtMs = nowMs();
  }

  /** The time since the tool started. */
  get seconds(): number {
    return (this.#nowMs() - this.#beganMs) / 1000;
  }

  /** Reports transfer progress. `part` is the fraction done, from 0 to 1, or NaN if unknown. */
  report(entries: number, part = NaN): void {
    if (!this.#isDue()) return;
    const perSecond = Math.round(entries / (this.#shownAtMs - this.#workBeganMs) * 1000);
    this.#show!(`${percent(part)}${entries} keys, ${perSecond} per second`);
  }

  /** Reports progress in validating the file. */
  check(entries: number, part: number): void {
    if (entries % 1024 !== 0 || !this.#isDue()) return;
    this.#workBeganMs = this.#shownAtMs;
    this.#show!(`checking the file: ${percent(part)}${entries} keys`);
  }

  show(text: string): void {
    if (this.#isDue()) this.#show!(text);
  }

  clear(): void {
    this.#show?.("");
  }

  [Symbol.dispose](): void {
    this.clear();
  }

  #isDue(): boolean {
    if (this.#show === null) return false;
    const nowMs = this.#nowMs();
    if (nowMs - this.#shownAtMs < PROGRESS_MS) return false;
    this.#shownAtMs = nowMs;
    return true;
  }
}

function percent(part: number): string {
  return part >= 0 && part <= 1 ? `${Math.floor(part * 100)} %, ` : "";
}
