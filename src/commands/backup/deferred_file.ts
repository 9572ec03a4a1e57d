// A temporary file whose writes wait in memory, so that a thread that holds locks waits for no disk.
import { BACKUP_BUFFER_BYTES_MAX } from "../../limits.ts";
import type { ScratchFile } from "../services.ts";

export class DeferredFile implements Disposable {
  readonly #open: () => ScratchFile;
  #file: ScratchFile | null = null;
  /** In the order of the calls, because a write may replace bytes of an earlier one. */
  readonly #writes: { readonly bytes: Uint8Array; readonly offset: number }[] = [];
  #deferredBytes = 0;

  /** `open` is called for the first write to the disk. */
  constructor(open: () => ScratchFile) {
    this.#open = open;
  }

  /** Keeps a copy of the bytes for the next flush. Writes at once only if the buffer is full. */
  defer(bytes: Uint8Array, offset: number): void {
    if (this.#deferredBytes + bytes.length > BACKUP_BUFFER_BYTES_MAX) {
      return this.write(bytes, offset);
    }
    this.#writes.push({ bytes: bytes.slice(), offset });
    this.#deferredBytes += bytes.length;
  }

  /** Writes the deferred bytes, and then these. */
  write(bytes: Uint8Array, offset: number): void {
    this.flush();
    this.#opened.write(bytes, offset);
  }

  flush(): void {
    if (this.#writes.length === 0) return;
    for (const { bytes, offset } of this.#writes.splice(0)) this.#opened.write(bytes, offset);
    this.#deferredBytes = 0;
  }

  /** Fills `into`. No write may be deferred. */
  read(into: Uint8Array, offset: number): void {
    this.#opened.read(into, offset);
  }

  [Symbol.dispose](): void {
    this.#file?.close();
  }

  get #opened(): ScratchFile {
    this.#file ??= this.#open();
    return this.#file;
  }
}
