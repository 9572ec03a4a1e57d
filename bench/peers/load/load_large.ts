// The load generator's `large` mode: one connection writes a large value and reads it back.
import { readReplies } from "../../../src/cli/client/closed_loop.ts";
import { writeAll } from "../../../src/cli/client/socket.ts";
import { type LoadConnection, loadResult, openSocket } from "./load_connection.ts";
import type { LoadResult, LoadSpec } from "./load_generator.ts";
import { ReplyScanner } from "../../../src/cli/client/reply_scanner.ts";
import { largeValueRequests } from "./requests.ts";
import { LatencyHistogram } from "../report/statistics.ts";

const READ_BYTES = 1 << 20;

/**
 * Writes and reads the value until the time is up, and at least once. One operation is one write
 * and one read.
 */
export async function runLargeValues(spec: LoadSpec): Promise<LoadResult> {
  const socket = await openSocket(spec.port);
  const connection: LoadConnection = {
    socket,
    scanner: new ReplyScanner(spec.protocol, spec.valueBytes),
    readBuffer: new Uint8Array(READ_BYTES),
  };
  const { setHead, setTail, get } = largeValueRequests(
    spec.protocol,
    "large-value",
    spec.valueBytes,
  );
  const value = new Uint8Array(spec.valueBytes).fill(120);
  const histogram = new LatencyHistogram();
  const startMs = performance.now();
  const endMs = startMs + (spec.warmSeconds + spec.seconds) * 1000;
  let nowMs = startMs;
  do {
    const sentMs = nowMs;
    await writeAll(socket, setHead);
    await writeAll(socket, value);
    await writeAll(socket, setTail);
    await readReplies(connection, 1);
    await writeAll(socket, get);
    await readReplies(connection, 1);
    nowMs = performance.now();
    histogram.record((nowMs - sentMs) * 1000, 1);
    if (connection.scanner.errors > 0) break;
  } while (nowMs < endMs);
  socket.close();
  return loadResult([connection], histogram, {
    operationsTotal: histogram.total,
    seconds: (nowMs - startMs) / 1000,
    stalled: 0,
    late: 0,
    latencyUsP99Warm: 0,
  });
}
