// The closed-loop load generator of `mayfly bench` and the benchmarks: each connection sends a
// batch, waits for all of its replies, and sends the next.
import type { ReplyScanner } from "./reply_scanner.ts";
import { type ByteSocket, writeAll } from "./socket.ts";

export interface LoadConnection<Socket extends ByteSocket = ByteSocket> {
  readonly socket: Socket;
  readonly scanner: ReplyScanner;
  readonly readBuffer: Uint8Array;
}

/** Supplies one connection's batches and records their times, which are `performance.now()`. */
export interface BatchSource {
  /** The next batch, or null to stop. The buffer may be reused after `onReplies()`. */
  next(nowMs: number): Uint8Array | null;
  /** The number of replies to the batch that `next()` returned last. */
  readonly replyCount: number;
  onReplies(sentAtMs: number, nowMs: number): void;
}

/** Runs until every source stops. Throws if the server closes a connection. */
export async function runClosedLoop(
  connections: readonly LoadConnection[],
  createSource: (index: number) => BatchSource,
): Promise<void> {
  await Promise.all(connections.map(async (connection, index) => {
    const source = createSource(index);
    for (let nowMs = performance.now();;) {
      const sentAtMs = nowMs, batch = source.next(nowMs);
      if (batch === null) return;
      await writeAll(connection.socket, batch);
      await readReplies(connection, source.replyCount);
      nowMs = performance.now();
      source.onReplies(sentAtMs, nowMs);
    }
  }));
}

/** Reads until `count` replies are complete. Throws if the server closes the connection first. */
export async function readReplies(connection: LoadConnection, count: number): Promise<void> {
  const { socket, scanner, readBuffer } = connection;
  for (let left = count; left > 0;) {
    const bytes = await socket.read(readBuffer);
    if (!bytes) throw new Error(`the server closed a connection with ${left} replies pending`);
    left -= scanner.feed(readBuffer.subarray(0, bytes));
  }
}
