// A queue of bytes in a temporary file. It takes a primary's data as fast as it arrives, so that a
// slow target neither fills this process's memory nor the primary's output buffer.
import { readRange } from "./file_range.ts";

/** An empty queue frees its disk space if it has used this much. */
const TRUNCATE_BYTES_MIN = 1 << 24;

function unwritable(error: unknown): Error {
  return new Error(`cannot write a temporary file (see TMPDIR): ${(error as Error).message}`);
}

export class Spool implements Disposable {
  readonly #file: Deno.FsFile;
  #readAt = 0;
  #writeAt = 0;

  constructor() {
    try {
      const path = Deno.makeTempFileSync({ prefix: "mayfly-import-" });
      this.#file = Deno.openSync(path, { read: true, write: true });
      // Unlink the open file at once, so that nothing is left behind however the process ends.
      Deno.removeSync(path);
    } catch (error) {
      throw unwritable(error);
    }
  }

  get unreadBytes(): number {
    return this.#writeAt - this.#readAt;
  }

  write(bytes: Uint8Array): void {
    try {
      this.#file.seekSync(this.#writeAt, Deno.SeekMode.Start);
      for (let at = 0; at < bytes.length;) at += this.#file.writeSync(bytes.subarray(at));
    } catch (error) {
      throw unwritable(error);
    }
    this.#writeAt += bytes.length;
  }

  /** Returns the number of bytes read, or null if the queue is empty. */
  readonly read = (into: Uint8Array): number | null => {
    if (this.unreadBytes === 0) return null;
    this.#file.seekSync(this.#readAt, Deno.SeekMode.Start);
    const count = this.#file.readSync(into);
    this.#readAt += count ?? 0;
    if (this.unreadBytes === 0 && this.#writeAt >= TRUNCATE_BYTES_MIN) {
      this.#file.truncateSync(this.#readAt = this.#writeAt = 0);
    }
    return count;
  };

  /** Returns the unread bytes `[start, end)` without consuming them. */
  peek(start: number, end: number): Uint8Array {
    return readRange(this.#file, this.#readAt + start, this.#readAt + end);
  }

  /** Closes the file, and discards the unread bytes. */
  [Symbol.dispose](): void {
    this.#readAt = this.#writeAt;
    this.#file[Symbol.dispose]();
  }
}
