// Connections that receive Pub/Sub messages or invalidations.
import type { Socket } from "../../../src/runtime/socket.ts";
import { writeAll } from "../../../src/cli/client/socket.ts";
import { openSocket } from "./load_connection.ts";

const READ_BYTES = 64 * 1024;
const TIMEOUT_MS = 30_000;
const encoder = new TextEncoder();

/** Counts the bytes received, without parsing them. */
export class Listeners {
  receivedBytes = 0;
  readonly #sockets: Socket[] = [];
  readonly #waiting: (() => void)[] = [];

  /** Opens another connection and sends `requests` on it. */
  async add(port: number, requests: string): Promise<void> {
    const socket = await openSocket(port);
    this.#sockets.push(socket);
    const buffer = new Uint8Array(READ_BYTES);
    await writeAll(socket, encoder.encode(requests));
    await socket.read(buffer);
    void this.#read(socket, buffer);
  }

  /** Resolves once `bytes` have been received in total. Throws after `timeoutMs`. */
  async received(bytes: number, timeoutMs: number = TIMEOUT_MS): Promise<void> {
    if (this.receivedBytes >= bytes) return;
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      this.#wake();
    }, timeoutMs);
    while (this.receivedBytes < bytes && !isLate) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    clearTimeout(timer);
    if (this.receivedBytes < bytes) throw new Error("subscribers miss messages");
  }

  close(): void {
    for (const socket of this.#sockets) socket.close();
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async #read(socket: Socket, buffer: Uint8Array): Promise<void> {
    try {
      for (let bytes = await socket.read(buffer); bytes > 0; bytes = await socket.read(buffer)) {
        this.receivedBytes += bytes;
        this.#wake();
      }
    } catch {
      // `close()` was called.
    }
  }
}
