// A local TCP proxy that behaves like a slow network, and can stall single connections.
import { Buffer } from "node:buffer";
import { writeAll } from "../../../src/cli/client/socket.ts";
import { sleep } from "../../../src/runtime/sleep.ts";

const HOST = "127.0.0.1";
const READ_BYTES = 65_536;
/** The bytes that one direction of a connection may have in transit, like a TCP window. */
const WINDOW_BYTES = 2 ** 20;
/** The window on a link of limited bandwidth: the queue of a small router. */
const QUEUE_BYTES = 4 * READ_BYTES;

/** When each direction of the link has sent everything that is queued. */
interface Direction {
  freeAtMs: number;
}

export class ShapedLink implements Disposable {
  /** The bandwidth of each direction, which all connections share. */
  bitsPerSecond = Infinity;
  /** The delay in each direction. */
  delayMs = 0;
  /** Whether `holdAt()` has stalled a connection. */
  isHolding = false;

  readonly #target: number;
  readonly #listener = Deno.listen({ hostname: HOST, port: 0 });
  readonly #sockets = new Set<Deno.TcpConn>();
  readonly #up: Direction = { freeAtMs: 0 };
  readonly #down: Direction = { freeAtMs: 0 };
  #hold: { readonly text: string; readonly gate: PromiseWithResolvers<void> } | null = null;

  /** `target` is a local port. */
  constructor(target: number) {
    this.#target = target;
    // Closing the listener ends the loop with an error.
    this.#serve().catch(() => {});
  }

  get port(): number {
    return this.#listener.addr.port;
  }

  get connectionCount(): number {
    return this.#sockets.size / 2;
  }

  /** Until `release()`, stalls each direction of a connection in which `text` appears. */
  holdAt(text: string): void {
    this.#hold = { text, gate: Promise.withResolvers() };
  }

  release(): void {
    this.#hold?.gate.resolve();
    this.#hold = null;
    this.isHolding = false;
  }

  [Symbol.dispose](): void {
    this.#listener.close();
    this.release();
    for (const socket of this.#sockets) this.#close(socket);
  }

  async #serve(): Promise<void> {
    for await (const near of this.#listener) {
      const far = await Deno.connect({ hostname: HOST, port: this.#target });
      for (const socket of [near, far]) this.#sockets.add(socket), socket.setNoDelay(true);
      void this.#pass(near, far, this.#up);
      void this.#pass(far, near, this.#down);
    }
  }

  async #pass(from: Deno.TcpConn, to: Deno.TcpConn, direction: Direction): Promise<void> {
    const buffer = Buffer.alloc(READ_BYTES);
    let written: Promise<void> = Promise.resolve(), transitBytes = 0;
    const inTransit: Promise<void>[] = [];
    try {
      for (let count: number | null; (count = await from.read(buffer)) !== null;) {
        const bytes = Buffer.from(buffer.subarray(0, count)), hold = this.#hold;
        if (hold !== null && bytes.includes(hold.text)) {
          this.isHolding = true;
          await hold.gate.promise;
        }
        direction.freeAtMs = Math.max(direction.freeAtMs, performance.now()) +
          count * 8000 / this.bitsPerSecond;
        const dueAtMs = direction.freeAtMs + this.delayMs;
        transitBytes += count;
        written = written.then(async () => {
          const leftMs = dueAtMs - performance.now();
          if (leftMs > 0) await sleep(leftMs);
          await writeAll(to, bytes).catch(() => this.#close(from));
          transitBytes -= bytes.length;
          inTransit.shift();
        });
        inTransit.push(written);
        while (transitBytes >= (this.bitsPerSecond === Infinity ? WINDOW_BYTES : QUEUE_BYTES)) {
          await inTransit[0];
        }
      }
    } catch {
      // One of the two connections is lost.
    }
    await written;
    this.#close(from);
    this.#close(to);
  }

  #close(socket: Deno.TcpConn): void {
    if (this.#sockets.delete(socket)) socket.close();
  }
}
