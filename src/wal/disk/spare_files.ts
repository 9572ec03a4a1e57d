// Spare file descriptors, so that a thread can still open files when clients have taken all the
// others.
import { isOutOfDescriptors } from "./disk_errors.ts";

interface OpenFile {
  close(): void;
}

export class SpareFiles {
  readonly #openAny: () => OpenFile;
  readonly #count: number;
  readonly #spares: OpenFile[] = [];
  /**
   * Files that are no longer needed, but stay open as spare descriptors. Such a file occupies disk
   * space even after it has been deleted.
   */
  readonly #finished: OpenFile[] = [];

  /** Holds `count` descriptors. `openAny` opens any file that always exists. */
  constructor(openAny: () => OpenFile, count: number) {
    this.#openAny = openAny;
    this.#count = count;
    this.refill();
  }

  /** Runs `open`. If there are no descriptors left, closes a spare and retries. */
  use<T>(open: () => T): T {
    for (;;) {
      try {
        return open();
      } catch (error) {
        // Another thread may take the freed descriptor first. Then the next spare is tried.
        const spare = isOutOfDescriptors(error)
          ? this.#finished.pop() ?? this.#spares.pop()
          : undefined;
        if (spare === undefined) {
          // `open` may have failed for another reason after a spare was closed, so replace the
          // spare.
          this.refill();
          throw error;
        }
        spare.close();
      }
    }
  }

  /**
   * Closes a file. If descriptors have run out, it is kept as a spare instead, because a waiting
   * client would take its descriptor at once.
   */
  close(file: OpenFile): void {
    this.#finished.push(file);
    this.refill();
    while (this.#finished.length + this.#spares.length > this.#count) this.#finished.pop()!.close();
  }

  /** Reopens missing spares. Call it when descriptors may be available again. */
  refill(): void {
    try {
      while (this.#spares.length < this.#count) {
        this.#spares.push(this.#openAny());
        this.#finished.pop()?.close();
      }
    } catch {
      // No descriptor is free, or the directory is gone. The next call tries again.
    }
  }
}
