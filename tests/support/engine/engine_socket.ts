// An in-process socket to an engine, for testing the command-line tools.
import { Buffer } from "node:buffer";
import { type ClientSocket, encodeRequest } from "../../../src/cli/client/socket.ts";
import type { EnginePath } from "./engine_path.ts";

const SELECT = /^\*2\r\n\$6\r\nSELECT\r\n\$\d+\r\n(\d+)\r\n$/;
const SELECT_BYTES_MAX = 40;

export class EngineSocket {
  readonly #path: EnginePath;
  /** The most bytes that one read returns. */
  readonly #readBytes: number;
  /** Connections share the engine's one session, but each has its own selected database. */
  #database = "0";
  #replies: Uint8Array = new Uint8Array();
  #waiting: (() => void) | null = null;
  #isClosed = false;

  constructor(path: EnginePath, readBytes = 65_536) {
    this.#path = path;
    this.#readBytes = readBytes;
  }

  /** This object as a socket, with only the methods that the tools use. */
  get socket(): ClientSocket {
    return this as unknown as ClientSocket;
  }

  async write(bytes: Uint8Array): Promise<number> {
    if (this.#isClosed) throw new Error("it is closed");
    const word = bytes.length < SELECT_BYTES_MAX ? new TextDecoder().decode(bytes) : "";
    this.#database = SELECT.exec(word)?.[1] ?? this.#database;
    const request = Buffer.concat([encodeRequest(["SELECT", this.#database]), bytes]);
    const replies = await this.#path.allReplies(request);
    this.#replies = Buffer.concat([
      this.#replies,
      Buffer.from(replies.slice("+OK\r\n".length), "latin1"),
    ]);
    this.#waiting?.();
    return bytes.length;
  }

  /** Waits for replies. Returns null after the close. */
  async read(into: Uint8Array): Promise<number | null> {
    if (this.#replies.length === 0 && !this.#isClosed) {
      await new Promise<void>((resolve) => this.#waiting = resolve);
    }
    if (this.#isClosed) return null;
    const count = Math.min(into.length, this.#readBytes, this.#replies.length);
    into.set(this.#replies.subarray(0, count));
    this.#replies = this.#replies.subarray(count);
    return count;
  }

  close(): void {
    this.#isClosed = true;
    this.#waiting?.();
  }
}
