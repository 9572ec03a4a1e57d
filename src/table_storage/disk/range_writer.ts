// Writes one range at a time into a file that has its final length. Deno's `fs.write()` would block.

export class RangeWriter implements Disposable {
  readonly #file: Deno.FsFile;
  #last: Promise<unknown> = Promise.resolve();

  constructor(path: string) {
    this.#file = Deno.openSync(path, { write: true });
  }

  write(bytes: Uint8Array, offset: number): Promise<void> {
    const written = this.#last.then(async () => {
      const file = this.#file;
      if (offset + bytes.length > file.statSync().size) throw new Error("the range exceeds it");
      file.seekSync(offset, Deno.SeekMode.Start);
      for (let at = 0; at < bytes.length;) at += await file.write(bytes.subarray(at));
    });
    this.#last = written.catch(() => {});
    return written;
  }

  sync(): Promise<void> {
    const synced = this.#last.then(() => this.#file.syncData());
    this.#last = synced.catch(() => {});
    return synced;
  }

  [Symbol.dispose](): void {
    void this.#last.then(() => this.#file.close());
  }
}
