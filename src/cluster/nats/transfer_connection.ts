// A separate NATS connection for each transfer of a file. On the node's main connection, appends and
// heartbeats would queue behind megabytes of chunks, and the mandate could expire.
import type { NatsConnection } from "@nats-io/transport-node";
import { Backoff } from "../../runtime/backoff.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { GivesWay } from "../migration/group_snapshots.ts";
import { type ConnectionOptions, connectNats, socketOf } from "./connection.ts";

/** A download reads for this long, and then rests until the main connection has answered a ping. */
const READ_MS = 10;
const GIVING_WAY_READ_MS = 2;
/** It also reads for this many round trips, so that resting costs little with a distant server. */
const READ_ROUND_TRIPS = 4;
/** A paused TLS socket keeps reading until the server's flow control stops it, after up to 32 MB. */
const REST_MS_MAX = 500;

/** Runs a transfer on a connection that lasts as long as the transfer. */
export type TransferRunner = <Result>(
  transfer: (connection: NatsConnection) => Promise<Result>,
  givesWay: GivesWay,
) => Promise<Result>;

/** Returns a runner that opens a connection for each transfer, or uses `main` if that fails. */
export function createTransferRunner(
  main: NatsConnection,
  options: ConnectionOptions,
): TransferRunner {
  return async (transfer, givesWay) => {
    const own = await connectNear(main, options).catch((error) => {
      options.errors.report("open a connection for a transfer, which may delay writes", error);
      return null;
    });
    if (own !== null) readInSlices(own, main, givesWay);
    try {
      return await transfer(own ?? main);
    } finally {
      void own?.close().catch(() => {});
    }
  };
}

/**
 * While one socket always has data, Deno serves the thread's other sockets only after seconds. The
 * acknowledgements of appends would wait that long, and with them every write.
 */
function readInSlices(connection: NatsConnection, main: NatsConnection, givesWay: GivesWay): void {
  const socket = socketOf(connection)!;
  const backoff = new Backoff();
  let restsAtMs = 0;
  let roundTripMs = Infinity;
  socket.on("data", async () => {
    const nowMs = performance.now();
    if (nowMs < restsAtMs) return;
    socket.pause();
    await Promise.race([main.flush().catch(() => {}), sleep(REST_MS_MAX)]);
    roundTripMs = Math.min(roundTripMs, performance.now() - nowMs);
    if (givesWay()) await backoff.restAfter(nowMs);
    const readMs = givesWay() ? GIVING_WAY_READ_MS : READ_MS;
    restsAtMs = performance.now() + readMs + READ_ROUND_TRIPS * roundTripMs;
    socket.resume();
  });
}

/**
 * Opens another connection, preferably to the server of `main`, which is known not to be
 * partitioned from its peers.
 */
function connectNear(main: NatsConnection, options: ConnectionOptions): Promise<NatsConnection> {
  const { config } = options, url = new URL(config.cluster![0]!);
  url.host = main.getServer() || url.host;
  // A server that was discovered by its IP address may fail the check of its certificate's name.
  return connectNats({ ...options, config: { ...config, cluster: [url.href] } })
    .catch(() => connectNats(options));
}
