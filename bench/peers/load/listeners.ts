// Connections that are sent messages of their own accord; knows no channel and no command.
import type { Socket } from "../../../src/runtime/socket.ts";
import { writeAll } from "../../../src/cli/client/socket.ts";
import { openSocket } from "./load_connection.ts";

const READ_BYTES = 64 * 1024;
const SECONDS_MAX = 30;
const encoder = new TextEncoder();

/** Connections that count the bytes of what they are sent, and look at none of it. */
export class Listeners {
  receivedBytes = 0;
  readonly #sockets: Socket[] = [];
  readonly #waiting: (() => void)[] = [];

  /** One more connection, which begins by `requests`. */
  async add(port: number, requests: string): Promise<void> {
    const socket = await openSocket(port);
    this.#sockets.push(socket);
    const buffer = new Uint8Array(READ_BYTES);
    await writeAll(socket, encoder.encode(requests));
    await socket.read(buffer);
    void this.#read(socket, buffer);
  }

  /** Resolves once that many bytes have come in all. Throws when they stay away. */
  async received(bytes: number): Promise<void> {
    const giveUpMs = performance.now() + SECONDS_MAX * 1000;
    while (this.receivedBytes < bytes) {
      if (performance.now() > giveUpMs) throw new Error("subscribers miss messages");
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  close(): void {
    for (const socket of this.#sockets) socket.close();
  }

  async #read(socket: Socket, buffer: Uint8Array): Promise<void> {
    try {
      for (let bytes = await socket.read(buffer); bytes > 0; bytes = await socket.read(buffer)) {
        this.receivedBytes += bytes;
        for (const resolve of this.#waiting.splice(0)) resolve();
      }
    } catch {
      // Closed by us.
    }
  }
}
