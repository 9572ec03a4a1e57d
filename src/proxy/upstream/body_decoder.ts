// Decompresses an answer's body, no faster than its receiver takes it.
import { Buffer } from "node:buffer";
import { DECOMPRESSORS, type Encoding } from "./decompression.ts";
import { InputQueue } from "./input_queue.ts";
import { PauseGate } from "./pause_gate.ts";
import type { Breakage, TransportUser } from "./transport.ts";
import type { AnswerHead, Exchange } from "./upstream.ts";

type Receiver = Pick<TransportUser, "onData" | "onEnd">;

/** So much input pauses the source, and so much output is passed on although more is at hand. */
const QUEUED_BYTES_MAX = 65_536;

export class BodyDecoder extends PauseGate implements Exchange, Receiver {
  readonly #receiver: Receiver;
  readonly #input = new InputQueue(() => this.#onStarved());
  #output: Uint8Array[] = [];
  #outputBytes = 0;
  /** Null after the input's end, when its connection may belong to another exchange. */
  #source: Exchange | null;
  #breakage: Breakage | null = null;
  #isCancelled = false;

  constructor(encoding: Encoding, head: AnswerHead, source: Exchange, receiver: Receiver) {
    super();
    this.#source = source;
    this.#receiver = receiver;
    queueMicrotask(() => this.#run(encoding, head));
  }

  onData(piece: Uint8Array): void {
    this.#input.push(piece.slice());
    if (this.#input.lengthBytes >= QUEUED_BYTES_MAX) this.#source!.pause();
  }

  onEnd(breakage: Breakage | null): void {
    this.#source = null;
    this.#breakage = breakage;
    this.#input.end();
  }

  override resume(): void {
    super.resume();
    if (this.#outputBytes > 0) queueMicrotask(() => this.#flush());
  }

  cancel(): void {
    this.#isCancelled = true;
    this.onEnd(null);
    this.resume();
  }

  async #run(encoding: Encoding, { isCloseDelimited }: AnswerHead): Promise<void> {
    const input = this.#input;
    try {
      const first = await input.read();
      if (first !== null) input.unread(first);
      // An empty body is whole if its framing says so.
      if (first !== null || isCloseDelimited) {
        await DECOMPRESSORS[encoding](input, (piece) => this.#collect(piece));
      }
      // Bytes after the compressed data are dropped, but the message must still end properly.
      while (await input.read() !== null);
    } catch (error) {
      this.#breakage ??= { kind: "cut", error };
    }
    while (this.isPaused && this.#outputBytes > 0) await this.resumed();
    this.#flush();
    this.#receiver.onEnd(this.#breakage);
  }

  async #collect(piece: Uint8Array): Promise<void> {
    while (this.isPaused) await this.resumed();
    if (this.#isCancelled) throw new Error("cancelled");
    this.#output.push(piece);
    this.#outputBytes += piece.length;
    if (this.#outputBytes >= QUEUED_BYTES_MAX) this.#flush();
  }

  #onStarved(): void {
    this.#flush();
    this.#source?.resume();
  }

  #flush(): void {
    const pieces = this.#output;
    if (pieces.length === 0 || this.isPaused || this.#isCancelled) return;
    const { buffer, byteOffset, length } = pieces.length === 1 ? pieces[0] : Buffer.concat(pieces);
    this.#output = [];
    this.#outputBytes = 0;
    this.#receiver.onData(new Uint8Array(buffer, byteOffset, length));
  }
}
