// Reads from a client's socket on request. It waits with a short buffer, and borrows a block for a
// body that arrives faster.
import { isNative, type Socket } from "../../runtime/socket.ts";
import type { Bytes } from "../messages/body_source.ts";
import { INPUT_BYTES_MAX } from "../messages/llhttp.ts";
import type { ConnectionHost } from "./front_connection.ts";

/** Holds an SDK's headers and a short prompt. It is most of an idle connection's memory. */
const SHORT_BUFFER_BYTES = 2048;

export interface InputUser {
  /** Takes bytes that are valid only during the call. */
  onInput(bytes: Uint8Array): void;
  /** Called when the next read can start. */
  read(): void;
  onInputEnd(): void;
  /** Called when a read has failed. */
  close(): void;
}

export class SocketInput {
  readonly #short: Bytes = new Uint8Array(SHORT_BUFFER_BYTES);
  /** The buffer of the read in flight. It stays set after the last read. */
  #buffer: Bytes | null = null;
  #isBehind = false;
  readonly #onRead = this.#finishRead.bind(this);
  readonly #onFailed: () => void;

  constructor(
    readonly socket: Socket,
    readonly host: Pick<ConnectionHost, "pool" | "turns">,
    readonly user: InputUser,
  ) {
    this.#onFailed = user.close.bind(user);
  }

  /** Starts a read, unless one is in flight or the input has ended. */
  read(mayBorrow: boolean): void {
    if (this.#buffer !== null) return;
    const { pool, turns } = this.host;
    const buffer = mayBorrow && this.#isBehind ? pool.take(INPUT_BYTES_MAX) : this.#short;
    this.#buffer = buffer;
    // The runtime's sockets complete a read without serving any other.
    const mustYield = this.#isBehind && !isNative(this.socket) && turns.isDue;
    const reading = mustYield ? this.#readAfterTurn(buffer) : this.socket.read(buffer);
    reading.then(this.#onRead, this.#onFailed);
  }

  async #readAfterTurn(buffer: Bytes): Promise<number> {
    await this.host.turns.wait();
    return await this.socket.read(buffer);
  }

  #finishRead(count: number): void {
    if (count === 0) return this.user.onInputEnd();
    const buffer = this.#buffer!;
    this.#isBehind = count >= SHORT_BUFFER_BYTES;
    this.user.onInput(buffer.subarray(0, count));
    if (buffer !== this.#short) this.host.pool.add(buffer);
    this.#buffer = null;
    this.user.read();
  }
}
