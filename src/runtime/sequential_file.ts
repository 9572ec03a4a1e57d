// An existing file that is read or written from its start, without blocking the thread.

export class SequentialFile implements Disposable {
  readonly bytes: number;
  readonly #file: Deno.FsFile;

  constructor(path: string, mode: "read" | "write") {
    this.#file = Deno.openSync(path, { [mode]: true });
    this.bytes = this.#file.statSync().size;
  }

  async read(into: Uint8Array): Promise<void> {
    this.#requireName();
    for (let at = 0; at < into.length;) {
      const count = await this.#file.read(into.subarray(at));
      if (count === null) throw new Error("the file is truncated");
      at += count;
    }
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#requireName();
    for (let at = 0; at < bytes.length;) at += await this.#file.write(bytes.subarray(at));
  }

  [Symbol.dispose](): void {
    this.#file.close();
  }

  #requireName(): void {
    if (this.#file.statSync().nlink === 0) throw new Error("the file was deleted");
  }
}
