// The output queue of one WebSocket client, and the closing of its connection.
//
// The runtime buffers all output until the client reads it or disappears, and waits forever for the
// answer to a close. So output is passed to the runtime in small amounts, and the resource of a
// client that does not answer is closed directly.
import { forceClose } from "../../../runtime/web_socket.ts";
import { noteRuntimeWork } from "../../../runtime/runtime_work.ts";

/**
 * Messages are passed to the runtime only while it holds fewer unsent bytes than this, because it
 * keeps unsent data until the client disconnects. A single message may be longer.
 */
export const HTTP_SOCKET_HANDED_BYTES_MAX = 1_048_576;
/** The interval for polling a slow client's progress, which the runtime does not report. */
const HTTP_SOCKET_POLL_MS = 5;

export class SocketOutput {
  /** Set whenever a message is passed to the runtime. */
  hasProgressed = false;
  readonly #socket: WebSocket;
  readonly #onPolled: () => void;
  /** The queued messages, from index `#next` on. */
  #texts: string[] = [];
  #next = 0;
  #waitingBytes = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #end: { readonly code: number; readonly reason: string } | null = null;
  /**
   * When the close was requested, or when the client last read something after that. 0 until a
   * close is requested.
   */
  #endingAtMs = 0;

  /** `onPolled` is called after each check of the client's progress. */
  constructor(socket: WebSocket, onPolled: () => void = () => {}) {
    this.#socket = socket;
    this.#onPolled = onPolled;
  }

  /** The bytes that the client has not read yet. Queued texts are counted as ASCII. */
  get bytes(): number {
    return this.#socket.bufferedAmount + this.#waitingBytes;
  }

  /** Whether the handshake is incomplete. */
  get isOpening(): boolean {
    return this.#socket.readyState === WebSocket.CONNECTING;
  }

  send(text: string): void {
    if (this.#end !== null || this.#socket.readyState !== WebSocket.OPEN) return;
    const isNext = this.#next === this.#texts.length;
    if (isNext && this.#socket.bufferedAmount < HTTP_SOCKET_HANDED_BYTES_MAX) {
      noteRuntimeWork();
      this.hasProgressed = true;
      this.#socket.send(text);
      return;
    }
    this.#texts.push(text);
    this.#waitingBytes += text.length;
    this.poll();
  }

  /** Checks the client's progress after a short time. */
  poll(): void {
    this.#timer ??= setTimeout(() => this.#flushQueue(), HTTP_SOCKET_POLL_MS);
  }

  /** Closes the connection after the queue is sent, or drops the queue with `isAtOnce`. */
  close(code: number, reason: string, isAtOnce: boolean): void {
    this.#end ??= { code, reason };
    if (this.#endingAtMs === 0) this.#endingAtMs = performance.now();
    if (isAtOnce) this.#drop();
    if (this.#timer === undefined) this.#closeNow();
  }

  /** Call when the connection has ended. */
  closed(): void {
    this.#end ??= { code: 0, reason: "" };
    this.#drop();
  }

  /**
   * Call periodically. Drops the connection and returns true if a closing client has neither read
   * nor answered within `waitMs`.
   */
  isLost(nowMs: number, waitMs: number): boolean {
    if (this.#endingAtMs === 0 || nowMs - this.#endingAtMs < waitMs) return false;
    this.abort();
    return true;
  }

  /** After `close()`, drops the connection without waiting for the client's answer. */
  abort(): void {
    this.#drop();
    this.#closeNow();
    forceClose(this.#socket);
  }

  #flushQueue(): void {
    this.#timer = undefined;
    const texts = this.#texts, before = this.#next;
    while (
      this.#next < texts.length && this.#socket.bufferedAmount < HTTP_SOCKET_HANDED_BYTES_MAX
    ) {
      const text = texts[this.#next];
      // The runtime has its own copy now.
      texts[this.#next++] = "";
      this.#waitingBytes -= text.length;
      if (this.#socket.readyState === WebSocket.OPEN) this.#socket.send(text);
    }
    if (this.#next > before) {
      this.hasProgressed = true;
      if (this.#endingAtMs > 0) this.#endingAtMs = performance.now();
    }
    if (this.#next < texts.length) {
      this.#compact();
      this.poll();
    } else {
      this.#drop();
      if (this.#end !== null) this.#closeNow();
    }
    this.#onPolled();
  }

  /** Removes the sent half of a queue that never empties. */
  #compact(): void {
    if (2 * this.#next < this.#texts.length) return;
    this.#texts = this.#texts.slice(this.#next);
    this.#next = 0;
  }

  #drop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#texts = [];
    this.#next = 0;
    this.#waitingBytes = 0;
  }

  #closeNow(): void {
    const { code, reason } = this.#end!;
    if (this.#socket.readyState === WebSocket.OPEN) this.#socket.close(code, reason);
  }
}
