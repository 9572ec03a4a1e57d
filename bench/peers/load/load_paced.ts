// The load generator's open loop: requests are sent on a schedule, regardless of replies.
import {
  awaitLastReplies,
  LAST_REPLIES_MS_MAX,
  PacedConnection,
} from "../../../src/cli/client/open_loop.ts";
import { loadResult, openConnections } from "./load_connection.ts";
import { LoadTicker } from "./load_ticker.ts";
import type { LoadResult, LoadSpec } from "./load_generator.ts";
import { keyPicker, RequestWriter } from "./requests.ts";
import { LatencyHistogram } from "../report/statistics.ts";

const OUTSTANDING_MAX = 64;
const BEHIND_MS_MAX = 200;

/**
 * Sends `ratePerS` requests per second, round robin over the connections. Latency is measured from
 * send to reply. Sending never waits for the server, so a stall shows up in the latencies. A
 * request that cannot be sent counts as `stalled` (64 unanswered on its connection) or `late` (the
 * generator is more than 200 ms behind).
 */
export async function runPaced(spec: LoadSpec): Promise<LoadResult> {
  const writer = new RequestWriter(spec.protocol, spec.keyBytes, spec.valueBytes);
  const nextKey = keyPicker(0x2545f491, spec.keyCount);
  const open = await openConnections(spec);
  const histogram = new LatencyHistogram(), warmHistogram = new LatencyHistogram();
  const startMs = performance.now();
  const recordFromMs = startMs + spec.warmSeconds * 1000;
  const endMs = recordFromMs + spec.seconds * 1000;
  const warmFromMs = Math.max(startMs, recordFromMs - spec.seconds * 1000);
  const gapMs = 1000 / spec.ratePerS;
  let operationsTotal = 0;
  let stalled = 0;
  let late = 0;
  let failure: Error | null = null;

  const onReply = (sentMs: number, nowMs: number) => {
    operationsTotal++;
    if (sentMs < warmFromMs) return;
    (sentMs < recordFromMs ? warmHistogram : histogram).record((nowMs - sentMs) * 1000, 1);
  };
  const connections = open.map((each) => new PacedConnection(each, onReply));
  for (const { ended } of connections) void ended.then((cause) => failure ??= cause);
  const buffers = open.map(() => new Uint8Array(writer.getBytes));
  const send = (index: number) => {
    const connection = connections[index], { pendingCount } = connection;
    if (pendingCount >= OUTSTANDING_MAX) return void stalled++;
    // The socket may still be reading the buffer of an unanswered request.
    const bytes = pendingCount === 0 ? buffers[index] : new Uint8Array(writer.getBytes);
    writer.writeGet(bytes, 0, nextKey());
    void connection.send(bytes, performance.now());
  };

  const ticker = new LoadTicker();
  let dueMs = startMs;
  let turn = 0;
  for (let nowMs = startMs; nowMs < endMs && failure === null; nowMs = performance.now()) {
    if (nowMs - dueMs > BEHIND_MS_MAX) {
      const skipped = Math.floor((nowMs - dueMs) / gapMs);
      late += skipped;
      dueMs += skipped * gapMs;
    }
    for (; dueMs <= nowMs; dueMs += gapMs) {
      send(turn);
      turn = turn + 1 < connections.length ? turn + 1 : 0;
    }
    await ticker.next();
  }
  ticker.stop();
  const unanswered = failure === null ? await awaitLastReplies(connections) : 0;
  if (failure !== null) throw failure;
  if (unanswered > 0) {
    throw new Error(`${unanswered} requests got no reply within ${LAST_REPLIES_MS_MAX} ms`);
  }
  return loadResult(open, histogram, {
    operationsTotal,
    seconds: spec.seconds,
    stalled,
    late,
    latencyUsP99Warm: warmHistogram.total === 0 ? 0 : warmHistogram.percentileUs(0.99),
  });
}
