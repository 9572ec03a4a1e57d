// The messages of one WebSocket client that wait for an earlier command, or for the client to read.
//
// The runtime cannot pause a WebSocket's input, so this queue takes the place of the socket's buffer.
import { HTTP_JSON_BYTES_MAX, HTTP_SOCKET_PENDING_MAX } from "../../../limits.ts";
import type { BodyBudget } from "../body_budget.ts";

const STRING_HEADER_BYTES = 32;

/** The messages of all of a worker's clients. */
export interface InputTotal {
  bytes: number;
  /** Returns the total above which no message is deferred, which leaves memory to HTTP requests. */
  deferredBytesMax(): number;
}

export class SocketInput {
  /** Whether some of the queued messages have waited for anything but the client's own command. */
  hasDeferred = false;
  /** The queued messages, from index `#next` on. */
  #texts: string[] = [];
  #next = 0;
  readonly #memory = { heldBytes: 0 };
  readonly #bodies: BodyBudget;
  readonly #total: InputTotal;

  constructor(bodies: BodyBudget, total: InputTotal) {
    this.#bodies = bodies;
    this.#total = total;
  }

  get isEmpty(): boolean {
    return this.#texts.length === this.#next;
  }

  /** Queues a message that could run now. Returns false if the queue is full. */
  defer(text: string): boolean {
    const total = this.#total;
    if (total.bytes + queuedBytes(text) > total.deferredBytesMax()) return false;
    if (!this.#push(text, HTTP_JSON_BYTES_MAX)) return false;
    this.hasDeferred = true;
    return true;
  }

  /**
   * Queues a message behind a waiting command. Returns false if the queue is full. Deferred messages
   * raise the limits, because the client could not have known of them.
   */
  add(text: string): boolean {
    if (this.hasDeferred) return this.#push(text, 2 * HTTP_JSON_BYTES_MAX);
    const count = this.#texts.length - this.#next;
    return count < HTTP_SOCKET_PENDING_MAX && this.#push(text, HTTP_JSON_BYTES_MAX);
  }

  /** Removes the oldest message, which must exist. */
  take(): string {
    const text = this.#texts[this.#next];
    this.#texts[this.#next++] = "";
    if (2 * this.#next >= this.#texts.length) {
      this.#texts = this.#texts.slice(this.#next);
      this.#next = 0;
    }
    this.#release(queuedBytes(text));
    return text;
  }

  clear(): void {
    this.#texts = [];
    this.#next = 0;
    this.#release(this.#memory.heldBytes);
  }

  #push(text: string, bytesMax: number): boolean {
    const bytes = queuedBytes(text);
    if (this.#memory.heldBytes + bytes > bytesMax) return false;
    if (!this.#bodies.hold(this.#memory, bytes)) return false;
    this.#total.bytes += bytes;
    this.#texts.push(text);
    return true;
  }

  #release(bytes: number): void {
    this.#bodies.release(this.#memory, bytes);
    this.#total.bytes -= bytes;
    if (this.isEmpty) this.hasDeferred = false;
  }
}

function queuedBytes(text: string): number {
  return text.length + STRING_HEADER_BYTES;
}
