// A queue of bytes in a temporary file. It takes a primary's data as fast as it arrives, so that a
// slow target neither fills this process's memory nor the primary's output buffer.
import { UnlinkedFile } from "../../startup/unlinked_file.ts";

/** An empty queue frees its disk space if it has used this much. */
const TRUNCATE_BYTES_MIN = 1 << 24;

export class Spool implements Disposable {
  readonly #folder: string | undefined;
  readonly #file: UnlinkedFile;
  #readAt = 0;
  #writeAt = 0;

  constructor(folder?: string) {
    this.#folder = folder;
    try {
      this.#file = new UnlinkedFile(folder);
    } catch (error) {
      throw this.#unwritable(error);
    }
  }

  get unreadBytes(): number {
    return this.#writeAt - this.#readAt;
  }

  write(bytes: Uint8Array): void {
    try {
      this.#file.write(bytes, this.#writeAt);
    } catch (error) {
      throw this.#unwritable(error);
    }
    this.#writeAt += bytes.length;
  }

  /** Returns the number of bytes read, or null if the queue is empty. */
  readonly read = (into: Uint8Array): number | null => {
    if (this.unreadBytes === 0) return null;
    const count = this.peekInto(into, 0);
    this.#readAt += count;
    if (this.unreadBytes === 0 && this.#writeAt >= TRUNCATE_BYTES_MIN) {
      this.#file.clear();
      this.#readAt = this.#writeAt = 0;
    }
    return count;
  };

  /** Returns the unread bytes `[start, end)` without consuming them. */
  peek(start: number, end: number): Uint8Array {
    const bytes = new Uint8Array(end - start);
    this.#file.read(bytes, this.#readAt + start);
    return bytes;
  }

  /** Copies unread bytes from `start` on without consuming them. Returns their number. */
  peekInto(into: Uint8Array, start: number): number {
    const count = Math.min(into.length, this.unreadBytes - start);
    this.#file.read(into.subarray(0, count), this.#readAt + start);
    return count;
  }

  /** Closes the file, and discards the unread bytes. */
  [Symbol.dispose](): void {
    this.#readAt = this.#writeAt;
    this.#file.close();
  }

  #unwritable(error: unknown): Error {
    const where = this.#folder === undefined ? "(see TMPDIR)" : `in ${this.#folder}`;
    return new Error(`cannot write a temporary file ${where}: ${(error as Error).message}`);
  }
}
