// Opens the load generator's connections and sums up their results.
import {
  type LoadConnection as AnyLoadConnection,
  readReplies,
} from "../../../src/cli/client/closed_loop.ts";
import { openTcp, writeAll } from "../../../src/cli/client/socket.ts";
import { ReplyScanner } from "../../../src/cli/client/reply_scanner.ts";
import { type Socket, socketOf } from "../../../src/runtime/socket.ts";
import { RequestWriter } from "./requests.ts";
import type { LoadResult, LoadSpec } from "./load_generator.ts";
import type { LatencyHistogram } from "../report/statistics.ts";

// Some servers have a listen backlog of 511. More concurrent connects would time out and retry.
const OPENING_AT_ONCE_MAX = 100;
const READ_BYTES_FEW = 64 * 1024;
const READ_BYTES_MANY = 512;
const MANY_CONNECTIONS = 1000;

/**
 * A connection that uses mayfly's own fast socket class, so that the generator does not become the
 * bottleneck.
 */
export type LoadConnection = AnyLoadConnection<Socket>;

/** Opens all connections and completes a request on each, so that none is left in the backlog. */
export async function openConnections(spec: LoadSpec): Promise<LoadConnection[]> {
  const connections: LoadConnection[] = [];
  const writer = new RequestWriter(spec.protocol, spec.keyBytes, spec.valueBytes);
  const readBytes = spec.connections < MANY_CONNECTIONS ? READ_BYTES_FEW : READ_BYTES_MANY;
  let left = spec.connections;
  const openSome = async () => {
    while (left > 0) {
      left--;
      const socket = await openSocket(spec.port);
      const connection = {
        socket,
        scanner: new ReplyScanner(spec.protocol, spec.valueBytes, spec.keysPerGet),
        readBuffer: new Uint8Array(readBytes),
      };
      const request = new Uint8Array(writer.requestBytesMax);
      await writeAll(socket, request.subarray(0, writer.writeGet(request, 0, 0)));
      const first = { ...connection, scanner: new ReplyScanner(spec.protocol, spec.valueBytes) };
      await readReplies(first, 1);
      if (spec.opening !== undefined) {
        await writeAll(socket, new TextEncoder().encode(spec.opening));
        await readReplies(first, 1);
      }
      if (first.scanner.errors > 0) {
        throw new Error(`a new connection got "${first.scanner.firstError}"`);
      }
      connections.push(connection);
    }
  };
  await Promise.all(
    Array.from({ length: Math.min(OPENING_AT_ONCE_MAX, spec.connections) }, openSome),
  );
  return connections;
}

/** Connects to a local server, with Nagle's algorithm off. */
export async function openSocket(port: number): Promise<Socket> {
  return socketOf(await openTcp({ hostname: "127.0.0.1", port }));
}

/** Sums the connections' counters into a result. */
export function loadResult(
  connections: readonly LoadConnection[],
  histogram: LatencyHistogram,
  counted: Pick<
    LoadResult,
    "operationsTotal" | "seconds" | "stalled" | "late" | "latencyUsP99Warm"
  >,
): LoadResult {
  let misses = 0, values = 0, errors = 0, wrongLengths = 0, firstError = "";
  for (const { scanner } of connections) {
    misses += scanner.misses;
    values += scanner.values;
    errors += scanner.errors;
    wrongLengths += scanner.wrongLengths;
    if (firstError === "") firstError = scanner.firstError;
  }
  return {
    operations: histogram.total,
    ...counted,
    misses,
    values,
    errors,
    firstError,
    wrongLengths,
    latencyUsP50: histogram.percentileUs(0.5),
    latencyUsP99: histogram.percentileUs(0.99),
    latencyUsMax: histogram.maxUs,
  };
}
