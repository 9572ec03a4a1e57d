// The servers that hold a source's keys: one, or all primaries of a cluster.
import { askOnce, type Endpoint } from "../client/connection.ts";
import { ClusterMap, SlotsUnserved } from "./cluster_map.ts";
import type { RetryingEndpoint } from "./retrying_connection.ts";
import { watchServers } from "./server_checks.ts";

export interface SourceNodes {
  readonly nodes: readonly RetryingEndpoint[];
  /** In a cluster: the node of each slot. */
  readonly owners?: readonly (Endpoint | undefined)[];
  /** Describes each node's evictions, and throws if the servers changed. Call it after reading. */
  verify(): Promise<string[]>;
}

export async function singleNode(node: RetryingEndpoint): Promise<SourceNodes> {
  return { nodes: [node], verify: await watchServers([node]) };
}

/** Returns the server at `seed`, or its cluster's primaries. Throws if some slots have none. */
export async function findSourceNodes(seed: RetryingEndpoint): Promise<SourceNodes> {
  const map = await ClusterMap.read(seed);
  if (map === null) return singleNode(seed);
  if (!map.isComplete) throw new SlotsUnserved(seed);
  const checkNodes = () => Promise.all(map.primaries.map((node) => checkNode(node, map)));
  await checkNodes();
  const checkRestarts = await watchServers(map.primaries);
  return {
    nodes: map.primaries,
    owners: map.owners,
    verify: () => checkNodes().then(checkRestarts),
  };
}

/** Throws unless the node itself confirms its slots. */
async function checkNode(node: Endpoint, map: ClusterMap): Promise<void> {
  if ((await ClusterMap.read(node))?.slotsOf(node) !== map.slotsOf(node)) {
    throw clusterChangedError(`the slots of ${node.name} have changed`);
  }
  // Redis marks a slot whose keys are being moved as `[slot->-node]`.
  if (String(await askOnce(node, ["CLUSTER", "NODES"])).includes("->-")) {
    throw clusterChangedError(`${node.name} is migrating slots`);
  }
}

function clusterChangedError(what: string): Error {
  return new Error(`${what}, so keys may be missing: try again when the cluster is stable`);
}
