// A file that is written under a temporary name and renamed once it is complete.

/** The file being written. All errors name the file. */
export class NewFile implements Disposable {
  readonly #path: string;
  readonly #temporary: string;
  readonly #file: Deno.FsFile;
  #isKept = false;

  constructor(path: string) {
    this.#path = path;
    this.#temporary = `${path}.${Deno.pid}.tmp`;
    const options = { write: true, create: true, truncate: true, mode: 0o600 };
    this.#file = this.#try(() => Deno.openSync(this.#temporary, options));
  }

  write(bytes: Uint8Array): void {
    this.#try(() => {
      for (let at = 0; at < bytes.length;) at += this.#file.writeSync(bytes.subarray(at));
    });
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
