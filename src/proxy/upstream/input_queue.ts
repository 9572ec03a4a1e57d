// Bytes that have arrived in pieces, and that one reader takes at its own pace.
import { Buffer } from "node:buffer";

export class InputQueue {
  /** The bytes that have not been read. */
  lengthBytes = 0;
  readonly #pieces: Uint8Array[] = [];
  readonly #onEmpty: () => void;
  #hasEnded = false;
  #wake: (() => void) | null = null;

  /** `onEmpty` is called before the reader waits for more bytes. */
  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty;
  }

  /** Appends a piece that is not empty, and keeps a reference to it. */
  push(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.lengthBytes += piece.length;
    this.#wake?.();
  }

  end(): void {
    this.#hasEnded = true;
    this.#wake?.();
  }

  /** Resolves to the next piece, or to null at the end. */
  async read(): Promise<Uint8Array | null> {
    if (this.lengthBytes === 0 && !this.#hasEnded) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#onEmpty();
      });
      this.#wake = null;
    }
    const piece = this.#pieces.shift() ?? null;
    this.lengthBytes -= piece?.length ?? 0;
    return piece;
  }

  /** Puts bytes back in front of the others. */
  unread(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#pieces.unshift(bytes);
    this.lengthBytes += bytes.length;
  }

  /** Resolves to the next `count` bytes, or to fewer at the end. */
  async take(count: number): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    for (let missing = count; missing > 0;) {
      const piece = await this.read();
      if (piece === null) break;
      parts.push(piece.subarray(0, missing));
      this.unread(piece.subarray(missing));
      missing -= piece.length;
    }
    return parts.length === 1 ? parts[0] : Buffer.concat(parts);
  }
}
