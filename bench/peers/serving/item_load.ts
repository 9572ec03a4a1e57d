// Fills a server with items, and measures one kind of request on them.
import { type BatchSource, runClosedLoop } from "../../../src/cli/client/closed_loop.ts";
import { ReplyScanner } from "../../../src/cli/client/reply_scanner.ts";
import { type LoadConnection, openSocket } from "../load/load_connection.ts";
import { keyPicker } from "../load/requests.ts";
import { LatencyHistogram } from "../report/statistics.ts";
import type { ItemKind, Operation } from "./items.ts";
import { RequestCycle } from "./request_cycle.ts";

const READ_BYTES = 64 * 1024;
const FILL_BATCH_BYTES = 256 * 1024;

/** Adds items to a server, in batches, for as long as `wantsMore()` says. Returns their total. */
export type Fill = (wantsMore: (count: number) => boolean) => Promise<number>;

export interface OperationLoad {
  readonly clients: number;
  readonly keyCount: number;
  readonly seconds: number;
}

/** Runs one connection per source, and returns how many strings arrived. Throws after an error. */
async function runSources(port: number, sources: readonly BatchSource[]): Promise<number> {
  const connections: LoadConnection[] = [];
  try {
    while (connections.length < sources.length) {
      const scanner = new ReplyScanner("resp", -1);
      const socket = await openSocket(port);
      connections.push({ socket, scanner, readBuffer: new Uint8Array(READ_BYTES) });
    }
    await runClosedLoop(connections, (index) => sources[index]);
  } finally {
    for (const { socket } of connections) socket.close();
  }
  const failed = connections.find(({ scanner }) => scanner.errors > 0);
  if (failed !== undefined) throw new Error(`a request got "${failed.scanner.firstError}"`);
  return connections.reduce((sum, { scanner }) => sum + scanner.values, 0);
}

/** Returns a function that creates items with the key numbers 0, 1, 2 and so on. */
export function itemFill(port: number, { creations }: Pick<ItemKind, "creations">): Fill {
  const cycle = new RequestCycle(creations.flat());
  const requestsPerItem = creations[0].length;
  const replyCount = requestsPerItem * Math.ceil(FILL_BATCH_BYTES / cycle.requestBytesMax);
  const buffer = new Uint8Array(replyCount * cycle.requestBytesMax);
  let sent = 0;
  const nextKey = (): number => Math.floor(sent++ / requestsPerItem);
  return async (wantsMore) => {
    const next = (): Uint8Array | null =>
      wantsMore(sent / requestsPerItem) ? cycle.write(buffer, replyCount, nextKey) : null;
    await runSources(port, [{ replyCount, next, onReplies: () => {} }]);
    return sent / requestsPerItem;
  };
}

/**
 * Sends the operation to random keys, and returns the latencies, which are those of each request's
 * whole pipeline. Throws if a value is missing.
 */
export async function runOperation(
  port: number,
  { requests, pipeline, valuesPerReply }: Operation,
  { clients, keyCount, seconds }: OperationLoad,
): Promise<{ latencies: LatencyHistogram; seconds: number }> {
  const cycle = new RequestCycle(requests);
  const nextKey = keyPicker(0x9e3779b9, keyCount);
  const latencies = new LatencyHistogram();
  let startMs = Infinity;
  let lastMs = 0;
  const sources = Array.from({ length: clients }, (): BatchSource => {
    const buffer = new Uint8Array(pipeline * cycle.requestBytesMax);
    return {
      replyCount: pipeline,
      next: (nowMs) => {
        startMs = Math.min(startMs, nowMs);
        return nowMs < startMs + seconds * 1000 ? cycle.write(buffer, pipeline, nextKey) : null;
      },
      onReplies: (sentAtMs, nowMs) => {
        latencies.record((nowMs - sentAtMs) * 1000, pipeline);
        lastMs = nowMs;
      },
    };
  });
  const values = await runSources(port, sources);
  const expected = latencies.total * valuesPerReply;
  if (values !== expected) throw new Error(`${values} values arrived instead of ${expected}`);
  return { latencies, seconds: (lastMs - startMs) / 1000 };
}
