// The line on a terminal that says how far a tool is with many entries.
import type { ToolOutput } from "../tool_failure.ts";

const PROGRESS_MS = 250;

export class ProgressLine {
  readonly #show: ToolOutput["progress"];
  readonly #nowMs: () => number;
  readonly #beganMs: number;
  /** When work began that `tell()` is about. */
  #workBeganMs: number;
  #toldMs: number;

  /** `show` null: nobody watches. */
  constructor(show: ToolOutput["progress"], nowMs = () => performance.now()) {
    this.#show = show;
    this.#nowMs = nowMs;
    this.#beganMs = this.#workBeganMs = this.#toldMs = nowMs();
  }

  /** Since the tool began. */
  get seconds(): number {
    return (this.#nowMs() - this.#beganMs) / 1000;
  }

  /** `part`: how much is done, from 0 to 1; NaN: nobody knows. */
  tell(entries: number, part = NaN): void {
    if (!this.#isDue()) return;
    const perSecond = Math.round(entries / (this.#toldMs - this.#workBeganMs) * 1000);
    this.#show!(`${percent(part)}${entries} keys, ${perSecond} per second`);
  }

  /** The same of a file that is only read, up to `part`. */
  check(entries: number, part: number): void {
    if (entries % 1024 !== 0 || !this.#isDue()) return;
    this.#workBeganMs = this.#toldMs;
    this.#show!(`checking the file: ${percent(part)}${entries} keys`);
  }

  clear(): void {
    this.#show?.("");
  }

  #isDue(): boolean {
    if (this.#show === null) return false;
    const nowMs = this.#nowMs();
    if (nowMs - this.#toldMs < PROGRESS_MS) return false;
    this.#toldMs = nowMs;
    return true;
  }
}

function percent(part: number): string {
  return part >= 0 && part <= 1 ? `${Math.floor(part * 100)} %, ` : "";
}
