// Writes the lines of the server log to standard error.
//
// A pipe that nobody reads blocks its writer, and the main thread also handles SAVE, signals and
// shutdown. So once the server runs, lines are written in the background, and dropped if too many
// are waiting.

export interface LogSink {
  writeSync(text: string): void;
  /** Never rejects. */
  write(text: string): Promise<void>;
}

const WAITING_CHARACTERS_MAX = 1_048_576;
/** How long the end of the process waits for the last lines. */
const FLUSH_MS_MAX = 1000;

export class LogStream {
  /** Called with the number of dropped lines once there is space again. */
  onDropped: (count: number) => void = () => {};

  readonly #sink: LogSink;
  #isInBackground = false;
  #waiting = "";
  #droppedCount = 0;
  #writing: Promise<void> | null = null;

  constructor(sink: LogSink) {
    this.#sink = sink;
  }

  /**
   * Switches to background writes. From now on `write()` never blocks, and the process must call
   * `flush()` before it exits.
   */
  writeInBackground(): void {
    this.#isInBackground = true;
  }

  write(line: string): void {
    if (!this.#isInBackground) return this.#sink.writeSync(line);
    if (this.#waiting.length >= WAITING_CHARACTERS_MAX) this.#droppedCount++;
    else this.#waiting += line;
    this.#writing ??= this.#drain();
  }

  /** Resolves when all lines are written, or after a second. */
  async flush(): Promise<void> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const timeout = new Promise((resolve) => timer = setTimeout(resolve, FLUSH_MS_MAX));
    await Promise.race([this.#writing, timeout]);
    clearTimeout(timer);
  }

  async #drain(): Promise<void> {
    do {
      const text = this.#waiting, droppedCount = this.#droppedCount;
      this.#waiting = "";
      this.#droppedCount = 0;
      if (droppedCount > 0) this.onDropped(droppedCount);
      await this.#sink.write(text);
    } while (this.#waiting !== "");
    this.#writing = null;
  }
}
