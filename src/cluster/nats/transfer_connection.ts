// A separate NATS connection for each snapshot transfer. On the node's main connection, appends and
// heartbeats would queue behind megabytes of chunks, and the lease could expire.
import type { NatsConnection } from "@nats-io/transport-node";
import { type ConnectionOptions, connectNats } from "./connection.ts";

/** Runs a transfer on a connection that lasts as long as the transfer. */
export type TransferRunner = <Result>(
  transfer: (connection: NatsConnection) => Promise<Result>,
) => Promise<Result>;

/** Returns a runner that opens a connection for each transfer, or uses `main` if that fails. */
export function createTransferRunner(
  main: NatsConnection,
  options: ConnectionOptions,
): TransferRunner {
  return async (transfer) => {
    const own = await connectNear(main, options).catch((error) => {
      options.errors.report("open a connection for a snapshot, which may delay writes", error);
      return null;
    });
    try {
      return await transfer(own ?? main);
    } finally {
      void own?.close().catch(() => {});
    }
  };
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
