// The open-loop load generator of `mayfly bench` and the benchmarks: requests leave on a schedule,
// whether or not earlier replies have arrived.
import type { LoadConnection } from "./closed_loop.ts";
import { writeAll } from "./socket.ts";
import { sleep } from "../../runtime/sleep.ts";

/** How long to wait for the replies that are still pending at the end. */
export const LAST_REPLIES_MS_MAX = 5000;
const POLL_MS = 5;

export class PacedConnection {
  /** Resolves with the cause when the connection has failed or was closed. */
  readonly ended: Promise<Error>;
  readonly #connection: LoadConnection;
  readonly #end: (cause: Error) => void;
  /** The start time of each unanswered request, oldest first. */
  readonly #pendingAtMs: number[] = [];

  /** Starts reading. Times are `performance.now()`. */
  constructor(connection: LoadConnection, onReply: (startedAtMs: number, nowMs: number) => void) {
    this.#connection = connection;
    ({ promise: this.ended, resolve: this.#end } = Promise.withResolvers<Error>());
    this.#read(onReply).catch(this.#end);
  }

  get pendingCount(): number {
    return this.#pendingAtMs.length;
  }

  /**
   * Sends one request, whose latency counts from `atMs`. The buffer must not change until the
   * promise resolves.
   */
  send(request: Uint8Array, atMs: number): Promise<void> {
    this.#pendingAtMs.push(atMs);
    return writeAll(this.#connection.socket, request).catch(this.#end);
  }

  async #read(onReply: (startedAtMs: number, nowMs: number) => void): Promise<never> {
    const { socket, scanner, readBuffer } = this.#connection;
    for (;;) {
      const bytes = await socket.read(readBuffer);
      if (!bytes) throw new Error("the server closed a connection");
      const replies = scanner.feed(readBuffer.subarray(0, bytes)), nowMs = performance.now();
      for (let i = 0; i < replies; i++) onReply(this.#pendingAtMs.shift()!, nowMs);
    }
  }
}

/**
 * Waits for the pending replies, and returns how many did not arrive in time. `connections` may
 * shrink meanwhile.
 */
export async function awaitLastReplies(connections: Iterable<PacedConnection>): Promise<number> {
  for (const endsAtMs = performance.now() + LAST_REPLIES_MS_MAX;;) {
    const pending = [...connections].reduce((sum, { pendingCount }) => sum + pendingCount, 0);
    if (pending === 0 || performance.now() >= endsAtMs) return pending;
    await sleep(POLL_MS);
  }
}
