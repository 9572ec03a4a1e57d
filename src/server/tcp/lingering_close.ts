// Lingering close, which lets a connection's last replies arrive.
//
// If a socket is closed with unread input, or receives more afterwards, the kernel sends a reset
// and discards unsent replies to requests that have run. So the sending side is shut down first,
// further input is discarded, and the socket is closed when the client closes its side or times
// out. RFC 9112, section 9.6, asks the same of HTTP servers.
import { LINGER_MS_MAX, LINGERING_SOCKETS_MAX } from "../../limits.ts";
import type { Socket } from "../../runtime/socket.ts";
import type { Turns } from "../loop_turns.ts";

/** The size of the buffer into which lingering sockets read the input that they discard. */
const LINGER_READ_BYTES = 16_384;

export class LingeringClose {
  readonly #turns: Turns;
  readonly #msMax: number;
  readonly #countMax: number;
  /** The buffer for discarded input. All sockets share it, since its contents are never used. */
  readonly #discardBuffer = new Uint8Array(LINGER_READ_BYTES);
  #count = 0;

  /** At most `countMax` of a worker's sockets linger at a time, each for at most `msMax`. */
  constructor(turns: Turns, msMax = LINGER_MS_MAX, countMax = LINGERING_SOCKETS_MAX) {
    this.#turns = turns;
    this.#msMax = msMax;
    this.#countMax = countMax;
  }

  /** Takes over a socket and closes it. No write may be in progress. */
  end(socket: Socket): void {
    // If too many sockets are lingering, close this one at once. Clients that leave so many
    // connections open are not reading the replies anyway.
    if (this.#count >= this.#countMax) socket.close();
    else void this.#linger(socket);
  }

  async #linger(socket: Socket): Promise<void> {
    this.#count++;
    let isOpen = true;
    const close = () => {
      if (isOpen) socket.close();
      isOpen = false;
    };
    const timer = setTimeout(close, this.#msMax);
    try {
      await socket.closeWrite();
      while (isOpen && await socket.read(this.#discardBuffer) > 0) {
        if (this.#turns.isDue) await this.#turns.wait();
      }
    } catch {
      // Reset by the client, or closed by the timer.
    }
    clearTimeout(timer);
    close();
    this.#count--;
  }
}
