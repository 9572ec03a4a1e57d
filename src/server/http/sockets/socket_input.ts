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
  /** Whether some of the queued messages have waited for the client to read. */
  hasDeferred = false;
  readonly #texts: string[] = [];
  readonly #memory = { heldBytes: 0 };
  readonly #bodies: BodyBudget;
  readonly #total: InputTotal;

  constructor(bodies: BodyBudget, total: InputTotal) {
    this.#bodies = bodies;
    this.#total = total;
  }

  get isEmpty(): boolean {
    return this.#texts.length === 0;
  }

  /** Queues a message until the client has read. Returns false if the queue is full. */
  defer(text: string): boolean {
    const total = this.#total;
    return total.bytes + queuedBytes(text) <= total.deferredBytesMax() && this.#push(text, 1);
  }

  /**
   * Queues a message behind a waiting command. Returns false if the queue is full. Deferred messages
   * double the limits, because the client could not have known of them.
   */
  add(text: string): boolean {
    return this.#push(text, this.hasDeferred ? 2 : 1);
  }

  /** Removes the oldest message, which must exist. */
  take(): string {
    const text = this.#texts.shift()!;
    this.#release(queuedBytes(text));
    return text;
  }

  clear(): void {
    this.#texts.length = 0;
    this.#release(this.#memory.heldBytes);
  }

  #push(text: string, limitFactor: number): boolean {
    const bytes = queuedBytes(text);
    const fits = this.#texts.length < limitFactor * HTTP_SOCKET_PENDING_MAX &&
      this.#memory.heldBytes + bytes <= limitFactor * HTTP_JSON_BYTES_MAX;
    if (!fits || !this.#bodies.hold(this.#memory, bytes)) return false;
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
