// The memory of one WebSocket's long replies, after the runtime has taken them.
//
// A reply's reservation lasts until the runtime has sent it, or for a whole period between two sweeps,
// so that a slow reader cannot stop the others. What the runtime keeps beyond that is subtracted from
// the memory for further replies. See `reply_memory.ts`.
import { UNCOUNTED_REPLY_BYTES_MAX } from "../../../commands/context/reply_memory.ts";
import type { ValueSource } from "../../../protocol/reply_buffer.ts";
import { keepsLongestMessage } from "../../../runtime/web_socket.ts";
import type { HttpSession } from "../http_session.ts";

export class SocketMemory {
  readonly #session: HttpSession;
  /** The sources of the unsent replies. */
  readonly #held: ValueSource[] = [];
  /** How many of those the last sweep has seen. */
  #sweptCount: number = 0;
  #bufferBytes: number = 0;
  #isClosed: boolean = false;

  constructor(session: HttpSession) {
    this.#session = session;
    session.socketBytes = 0;
  }

  /** Whether `noteDrained()` has anything to release. */
  get isHolding(): boolean {
    return this.#held.length > 0 || this.#session.socketBytes !== this.#bufferBytes;
  }

  /** Takes over a source of a reply that is about to be sent. */
  readonly hold = (source: ValueSource): void => {
    if (this.#isClosed) source.release();
    else this.#held.push(source);
  };

  noteMessage(bytes: number): void {
    if (!keepsLongestMessage || this.#isClosed) return;
    if (bytes <= Math.max(this.#bufferBytes, UNCOUNTED_REPLY_BYTES_MAX)) return;
    const unreadBytes = this.#session.socketBytes! - this.#bufferBytes;
    this.#bufferBytes = bytes;
    this.#count(unreadBytes);
  }

  /** Call when no reply is unsent. */
  noteDrained(): void {
    this.#count(0);
    this.#release(this.#held.length);
  }

  /** Call periodically, with the bytes that the client has not read yet. */
  sweep(unreadBytes: number): void {
    if (!this.isHolding) return;
    // An unsent message exists twice, also where neither copy is kept.
    if (this.#sweptCount > 0) this.#count(unreadBytes * (keepsLongestMessage ? 1 : 2));
    this.#release(this.#sweptCount);
    this.#sweptCount = this.#held.length;
  }

  close(): void {
    this.#isClosed = true;
    this.#bufferBytes = 0;
    this.noteDrained();
  }

  #count(unreadBytes: number): void {
    const session = this.#session;
    const bytes = this.#bufferBytes + unreadBytes;
    session.settings.resizeSocketBytes(session.socketBytes!, bytes);
    session.socketBytes = bytes;
  }

  #release(count: number): void {
    this.#sweptCount = 0;
    for (const source of this.#held.splice(0, count)) source.release();
  }
}
