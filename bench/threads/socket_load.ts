// The threads benchmark's load over TCP: a few connections that send prepared pipelines and only
// count the bytes of the replies, which leaves most of the CPU to the server.
import { writeAll } from "../../src/cli/client/socket.ts";
import type { Socket } from "../../src/runtime/socket.ts";
import { openSocket } from "../peers/load/load_connection.ts";
import type { RunningServer } from "../peers/servers/peers.ts";
import { isToy } from "../toy_size.ts";
import { fillingPipelines, replyBytesOf, type Workload } from "./workload.ts";

export const SOCKET_DEPTH = isToy ? 100 : 4000;
const CONNECTIONS = 4, READ_BYTES = 1 << 19;
/** The time limit for replies. If a reply is an error, the expected bytes may never arrive. */
const STALL_MS_MAX = 30_000;

export class SocketLoad {
  readonly #input = new Uint8Array(READ_BYTES);
  #next = 0;

  private constructor(private readonly sockets: readonly Socket[]) {}

  /** Connects and creates the keys. */
  static async open({ port }: RunningServer): Promise<SocketLoad> {
    const sockets: Socket[] = [];
    // Connect one at a time, so that the server can spread the connections evenly over its workers.
    while (sockets.length < CONNECTIONS) {
      const socket = await openSocket(port);
      await writeAll(socket, new TextEncoder().encode("*1\r\n$4\r\nPING\r\n"));
      await socket.read(new Uint8Array(64));
      sockets.push(socket);
    }
    const load = new SocketLoad(sockets),
      replyBytes = replyBytesOf({ command: "SET", keyCount: 0 });
    for (const bytes of fillingPipelines(SOCKET_DEPTH)) {
      await load.#exchange(sockets[0], bytes, replyBytes * SOCKET_DEPTH);
    }
    return load;
  }

  /** Returns the commands per second. Throws if the replies are not the expected ones. */
  async rate(workload: Workload, pipelines: readonly Uint8Array[], ms: number): Promise<number> {
    const startMs = performance.now(), replyBytes = replyBytesOf(workload) * SOCKET_DEPTH;
    const stall = setTimeout(() => this.close(), ms + STALL_MS_MAX), firstIndex = this.#next;
    await Promise.all(this.sockets.map(async (socket) => {
      do await this.#exchange(
        socket,
        pipelines[this.#next++ % pipelines.length],
        replyBytes,
      ); while (performance.now() < startMs + ms);
    })).finally(() => clearTimeout(stall));
    return (this.#next - firstIndex) * SOCKET_DEPTH * 1000 / (performance.now() - startMs);
  }

  close(): void {
    for (const socket of this.sockets) socket.close();
  }

  async #exchange(socket: Socket, bytes: Uint8Array, replyBytes: number): Promise<void> {
    await writeAll(socket, bytes);
    while (replyBytes !== 0) {
      const count = await socket.read(this.#input);
      if (count === 0 || count > replyBytes) throw new Error("a reply has an unexpected length");
      replyBytes -= count;
    }
  }
}
