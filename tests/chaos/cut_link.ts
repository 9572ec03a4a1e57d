// A local TCP proxy that can be partitioned like a network: neither side is notified, and bytes
// sent meanwhile arrive once it heals.
import { writeAll } from "../../src/cli/client/socket.ts";

const HOST = "127.0.0.1";
const READ_BYTES = 65_536;

export class CutLink {
  readonly #target: number;
  readonly #listener = Deno.listen({ hostname: HOST, port: 0 });
  readonly #sockets = new Set<Deno.TcpConn>();
  #isClosed = false;
  /** Resolved unless the link is cut. */
  #passing: Promise<void> = Promise.resolve();
  #mend: () => void = () => {};

  /** `target` is a local port. */
  constructor(target: number) {
    this.#target = target;
    void this.#serve();
  }

  get port(): number {
    return this.#listener.addr.port;
  }

  get isUsed(): boolean {
    return this.#sockets.size > 0;
  }

  cut(): void {
    this.mend();
    this.#passing = new Promise((resolve) => this.#mend = resolve);
  }

  mend(): void {
    this.#mend();
  }

  close(): void {
    this.#isClosed = true;
    this.#listener.close();
    for (const socket of this.#sockets) this.#end(socket);
    this.mend();
  }

  async #serve(): Promise<void> {
    try {
      for await (const socket of this.#listener) void this.#carry(socket);
    } catch {
      // It was closed.
    }
  }

  async #carry(near: Deno.TcpConn): Promise<void> {
    this.#sockets.add(near);
    await this.#passing;
    let far: Deno.TcpConn;
    try {
      far = await Deno.connect({ hostname: HOST, port: this.#target });
    } catch {
      return this.#end(near);
    }
    this.#sockets.add(far);
    if (this.#isClosed) this.#end(far);
    for (const socket of [near, far]) if (!this.#isClosed) socket.setNoDelay(true);
    await Promise.all([this.#pass(near, far), this.#pass(far, near)]);
  }

  /** A close does not cross a cut link either. */
  async #pass(from: Deno.TcpConn, to: Deno.TcpConn): Promise<void> {
    const buffer = new Uint8Array(READ_BYTES);
    try {
      for (let count: number | null; (count = await from.read(buffer)) !== null;) {
        await this.#passing;
        await writeAll(to, buffer.subarray(0, count));
      }
    } catch {
      // One of the two connections is lost.
    }
    await this.#passing;
    this.#end(from);
    this.#end(to);
  }

  #end(socket: Deno.TcpConn): void {
    if (this.#sockets.delete(socket)) socket.close();
  }
}
