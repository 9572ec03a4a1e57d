// Decompresses an answer's body, no faster than its receiver takes it.
import { type BrotliDecompress, createBrotliDecompress, createGunzip } from "node:zlib";
import { PauseGate } from "./pause_gate.ts";
import type { Breakage, TransportUser } from "./transport.ts";
import type { Exchange } from "./upstream.ts";

type Receiver = Pick<TransportUser, "onData" | "onEnd">;

export class BodyDecoder extends PauseGate implements Exchange, Receiver {
  readonly #isBrotli: boolean;
  readonly #stream: BrotliDecompress;
  /** Null after the input's end, when its connection may belong to another exchange. */
  #source: Exchange | null;
  #breakage: Breakage | null = null;
  #inputBytes = 0;

  constructor(encoding: "gzip" | "br", source: Exchange, receiver: Receiver) {
    super();
    this.#isBrotli = encoding === "br";
    this.#source = source;
    this.#stream = this.#isBrotli ? createBrotliDecompress() : createGunzip();
    this.#stream.on("drain", () => this.#source?.resume());
    this.#run(receiver).then(
      () => receiver.onEnd(this.#breakage),
      (error) => receiver.onEnd(this.#breakage ?? { kind: "cut", error }),
    );
  }

  onData(piece: Uint8Array): void {
    this.#inputBytes += piece.length;
    if (!this.#stream.write(piece.slice())) this.#source!.pause();
  }

  onEnd(breakage: Breakage | null): void {
    this.#source = null;
    this.#breakage = breakage;
    // Deno reports no error for truncated Brotli data, but only such data consumes another byte.
    this.#stream.end(new Uint8Array(this.#isBrotli ? 1 : 0));
  }

  cancel(): void {
    this.#source = null;
    this.#stream.destroy();
    this.resume();
  }

  async #run(receiver: Receiver): Promise<void> {
    for await (const { buffer, byteOffset, length } of this.#stream) {
      if (this.#stream.bytesWritten > this.#inputBytes) break;
      while (this.isPaused) await this.resumed();
      receiver.onData(new Uint8Array(buffer, byteOffset, length));
    }
    if (this.#stream.bytesWritten > this.#inputBytes) throw new Error("unexpected end of file");
  }
}
