// What the tables' manager asks of the cluster thread, which has the connection to JetStream.
import { askClusterThread } from "../../../commands/cluster/operator_commands.ts";
import type { Services } from "../../../commands/services.ts";
import type { TableStorageRequest } from "../../../process/cluster_requests.ts";
import { NODE_PRIMARY } from "../../../process/shared_cluster_state.ts";
import { TableError } from "../../../tables/table_error.ts";

/** The cluster thread has its own timeouts, and the largest file takes hours. */
const TIMEOUT_MS = 86_400_000;

/** Rejects with a `TableError`. */
export async function askStorage<Value = void>(
  services: Services,
  request: TableStorageRequest,
): Promise<Value> {
  const { error, value } = await askClusterThread(services, request, TIMEOUT_MS);
  if (error !== null) throw new TableError(error);
  return value as Value;
}

/** A standalone server counts as one. */
export function isPrimary({ cluster }: Services): boolean {
  return cluster === null || cluster.role === NODE_PRIMARY;
}
