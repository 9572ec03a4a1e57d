// A file that is written under a temporary name and renamed once it is complete.
import type { EditableFile } from "../../rdb/collection_writer.ts";
import { readRange } from "./file_range.ts";

/** The file being written. All errors name the file. */
export class NewFile implements Disposable, EditableFile {
  length = 0;
  readonly #path: string;
  readonly #temporary: string;
  readonly #file: Deno.FsFile;
  #isKept = false;

  constructor(path: string) {
    this.#path = path;
    this.#temporary = `${path}.${Deno.pid}.tmp`;
    const options = { read: true, write: true, create: true, truncate: true, mode: 0o600 };
    this.#file = this.#try(() => Deno.openSync(this.#temporary, options));
  }

  write(bytes: Uint8Array, offset: number = this.length): void {
    this.#try(() => {
      this.#file.seekSync(offset, Deno.SeekMode.Start);
      for (let at = 0; at < bytes.byteLength;) at += this.#file.writeSync(bytes.subarray(at));
    });
    this.length = Math.max(this.length, offset + bytes.byteLength);
  }

  read(start: number, end: number): Uint8Array {
    return this.#try(() => readRange(this.#file, start, end));
  }

  truncate(length: number): void {
    this.#try(() => this.#file.truncateSync(length));
    this.length = length;
  }

  /** Syncs the file and renames it to its final path, replacing any existing file. */
  keep(): void {
    this.#try(() => {
      this.#file.syncSync();
      Deno.renameSync(this.#temporary, this.#path);
    });
    this.#isKept = true;
  }

  [Symbol.dispose](): void {
    this.#file.close();
    if (this.#isKept) return;
    try {
      Deno.removeSync(this.#temporary);
    } catch {
      // Do not mask the original error.
    }
  }

  #try<Value>(work: () => Value): Value {
    try {
      return work();
    } catch (error) {
      const why = (error as Error).message.split("\n")[0];
      throw new Error(`${this.#path} cannot be written: ${why}`);
    }
  }
}
