// The disk cache's file in shared memory, with I/O errors, stalls and power cuts on request.
import { parseFileHeader, type RingFile, SECTOR_BYTES } from "../../../src/disk_cache/ring_file.ts";

export class MemoryRingFile implements RingFile {
  reads = 0;
  /** Called before each operation. It may throw, and a read waits for the promise that it returns. */
  before: (operation: "read" | "carry" | "write" | "sync") => Promise<void> | void = () => {};
  /** What the sectors that were written since the last sync held before, by offset. */
  readonly #unsynced = new Map<number, Uint8Array>();

  constructor(readonly bytes: Uint8Array) {}

  static create(capacityBytes: number): MemoryRingFile {
    return new MemoryRingFile(new Uint8Array(new SharedArrayBuffer(SECTOR_BYTES + capacityBytes)));
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    this.#checkRange(into, offset);
    this.reads++;
    await this.before("read");
    into.set(this.bytes.subarray(offset, offset + into.length));
    return into.length;
  }

  readSync(into: Uint8Array, offset: number): number {
    this.#checkRange(into, offset);
    this.before("carry");
    into.set(this.bytes.subarray(offset, offset + into.length));
    return into.length;
  }

  write(bytes: Uint8Array, offset: number): void {
    if (offset > 0 || parseFileHeader(bytes) === null) this.#checkRange(bytes, offset);
    this.before("write");
    for (let at = offset; at < offset + bytes.length; at += SECTOR_BYTES) {
      if (!this.#unsynced.has(at)) this.#unsynced.set(at, this.bytes.slice(at, at + SECTOR_BYTES));
    }
    this.bytes.set(bytes, offset);
  }

  sync(): void {
    this.before("sync");
    this.#unsynced.clear();
  }

  /** Returns the contents after a crash, in which each unsynced sector survives if `isKept()`. */
  image(isKept: () => boolean): Uint8Array {
    const image = this.bytes.slice();
    for (const [offset, old] of this.#unsynced) if (!isKept()) image.set(old, offset);
    return image;
  }

  /** Direct I/O takes only whole sectors, and the ring never touches the file's header. */
  #checkRange({ length, byteOffset }: Uint8Array, offset: number): void {
    const isAligned = (length | byteOffset | offset) % SECTOR_BYTES === 0;
    if (isAligned && offset >= SECTOR_BYTES && offset + length <= this.bytes.length) return;
    throw new RangeError(`${length} bytes at offset ${offset}, from address ${byteOffset}`);
  }
}
