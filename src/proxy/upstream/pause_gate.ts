// The paused state of a loop that reads.

export class PauseGate {
  isPaused = false;
  #wake: (() => void) | null = null;

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.#wake?.();
    this.#wake = null;
  }

  /** Resolves at the next `resume()`. One call at a time. */
  protected resumed(): Promise<void> {
    return new Promise((resolve) => this.#wake = resolve);
  }
}
