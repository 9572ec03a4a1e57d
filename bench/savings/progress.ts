// The progress of a replay, on standard error.

const TERMINAL_INTERVAL_MS = 500;
const LOG_INTERVAL_MS = 30_000;
const CLEAR_LINE = "\r\x1b[K";

type Output = Pick<typeof Deno.stderr, "isTerminal" | "writeSync">;

/** Rewrites one line on a terminal, and otherwise adds a line now and then. */
export class Progress implements Disposable {
  readonly #isTerminal: boolean;
  #shownAtMs: number = performance.now();

  constructor(
    readonly name: string,
    readonly total: number,
    readonly output: Output = Deno.stderr,
  ) {
    this.#isTerminal = output.isTerminal();
    if (this.#isTerminal) this.#write(`${name}: starting`);
  }

  update(doneCount: number): void {
    const nowMs = performance.now();
    if (nowMs - this.#shownAtMs < (this.#isTerminal ? TERMINAL_INTERVAL_MS : LOG_INTERVAL_MS)) {
      return;
    }
    this.#shownAtMs = nowMs;
    const line = `${this.name}: ${doneCount} of ${this.total} requests`;
    this.#write(this.#isTerminal ? CLEAR_LINE + line : `${line}\n`);
  }

  [Symbol.dispose](): void {
    if (this.#isTerminal) this.#write(CLEAR_LINE);
  }

  #write(text: string): void {
    this.output.writeSync(new TextEncoder().encode(text));
  }
}
