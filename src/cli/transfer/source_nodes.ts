// The servers that hold a source's keys: one, or all primaries of a cluster.
import { askOnce, type Endpoint } from "../client/connection.ts";
import { ClusterMap, SlotsUnserved } from "./cluster_map.ts";
import type { RetryingEndpoint } from "./retrying_connection.ts";

export interface SourceNodes {
  readonly nodes: readonly RetryingEndpoint[];
  /**
   * Throws if the cluster has changed, so that keys may have been missed. Call it after reading.
   */
  verify(): Promise<void>;
}

export function singleNode(node: RetryingEndpoint): SourceNodes {
  return { nodes: [node], verify: () => Promise.resolve() };
}

/** Returns the server at `seed`, or its cluster's primaries. Throws if some slots have none. */
export async function findSourceNodes(seed: Endpoint): Promise<SourceNodes> {
  const map = await ClusterMap.read(seed);
  if (map === null) return singleNode(seed);
  if (!map.isComplete) throw new SlotsUnserved(seed);
  const runIds = await Promise.all(map.primaries.map((node) => checkNode(node, map)));
  const verify = async () => {
    for (const [i, node] of map.primaries.entries()) {
      if (await checkNode(node, map) !== runIds[i]) {
        throw clusterChangedError(`${node.name} has restarted`);
      }
    }
  };
  return { nodes: map.primaries, verify };
}

/**
 * Throws unless the node itself confirms its slots. Returns its run ID, since a restart invalidates
 * SCAN cursors.
 */
async function checkNode(node: Endpoint, map: ClusterMap): Promise<string | undefined> {
  if ((await ClusterMap.read(node))?.slotsOf(node) !== map.slotsOf(node)) {
    throw clusterChangedError(`the slots of ${node.name} have changed`);
  }
  // Redis marks a slot whose keys are being moved as `[slot->-node]`.
  if (String(await askOnce(node, ["CLUSTER", "NODES"])).includes("->-")) {
    throw clusterChangedError(`${node.name} is migrating slots`);
  }
  return /run_id:(\w+)/.exec(String(await askOnce(node, ["INFO", "server"])))?.[1];
}

function clusterChangedError(what: string): Error {
  return new Error(`${what}, so keys may be missing: try again when the cluster is stable`);
}
