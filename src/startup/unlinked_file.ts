// A temporary file without a name, of which nothing is left however the process ends.
import { dirname } from "node:path";

export class UnlinkedFile {
  readonly folder: string;
  readonly #file: Deno.FsFile;

  /** The default folder is the system's, which `TMPDIR` selects. */
  constructor(folder?: string) {
    const path = Deno.makeTempFileSync({ prefix: "mayfly-", ...folder && { dir: folder } });
    this.folder = dirname(path);
    try {
      this.#file = Deno.openSync(path, { read: true, write: true });
    } finally {
      Deno.removeSync(path);
    }
  }

  write(bytes: Uint8Array, offset: number): void {
    this.#file.seekSync(offset, Deno.SeekMode.Start);
    for (let at = 0; at < bytes.length;) at += this.#file.writeSync(bytes.subarray(at));
  }

  /** Fills `into`. Throws if the file ends earlier. */
  read(into: Uint8Array, offset: number): void {
    this.#file.seekSync(offset, Deno.SeekMode.Start);
    for (let at = 0; at < into.length;) {
      const count = this.#file.readSync(into.subarray(at));
      if (count === null) throw new Error("a temporary file was truncated");
      at += count;
    }
  }

  clear(): void {
    this.#file.truncateSync(0);
  }

  /** Further calls do nothing. */
  close(): void {
    this.#file[Symbol.dispose]();
  }
}
