// Time slicing between a worker's sockets.
//
// A socket operation that can complete immediately resolves before the event loop polls any other
// socket. A fast sender or a large value would thus delay other clients by up to 0.5 s.
// `setImmediate()` and messages from other threads do not help, because a busy loop polls its
// sockets only once in 61 iterations. A timer of 0 ms does, but costs a millisecond or two. So we
// send a byte to a socket of our own, which can only arrive when the loop polls all sockets.
import { TURN_MS_MAX } from "../limits.ts";
import { sleep } from "../runtime/sleep.ts";
import { closeQuietly } from "../runtime/quiet_close.ts";

const BYTE = new Uint8Array(1);

export interface Turns {
  /** Whether the time slice is over. It reads a clock, so check it only after substantial work. */
  readonly isDue: boolean;
  /** Resolves once the other ready sockets have been served. */
  wait(): Promise<void>;
}

export class LoopTurns implements Turns {
  #endedAtMs = -Infinity;
  #running: Promise<void> | null = null;
  /**
   * The socket to which we send. It is opened on first use, and stays null without a loopback
   * address.
   */
  #socket: Deno.DatagramConn | null = null;
  readonly #buffer = new Uint8Array(BYTE.length);

  get isDue(): boolean {
    return performance.now() - this.#endedAtMs >= TURN_MS_MAX;
  }

  /** Concurrent callers share one wait. */
  wait(): Promise<void> {
    return this.#running ??= this.#turn();
  }

  close(): void {
    closeQuietly(this.#socket);
    this.#socket = null;
  }

  async #turn(): Promise<void> {
    try {
      const socket = this.#socket ??= openDatagrams();
      // Start the receive before the send. Otherwise it would complete at once, without the event
      // loop polling. A stray datagram is harmless, because it only makes one yield ineffective.
      const received = socket.receive(this.#buffer);
      // If the send fails, this promise is never awaited.
      received.catch(() => {});
      await socket.send(BYTE, socket.addr);
      await received;
    } catch {
      // Fall back to a timer. The next call opens a new socket.
      this.close();
      await sleep(0);
    }
    this.#endedAtMs = performance.now();
    this.#running = null;
  }
}

function openDatagrams(): Deno.DatagramConn {
  try {
    return Deno.listenDatagram({ transport: "udp", hostname: "127.0.0.1", port: 0 });
  } catch {
    return Deno.listenDatagram({ transport: "udp", hostname: "::1", port: 0 });
  }
}
