// Finds out whether a server has lost keys during a transfer. Its replies do not show that.
import { counted } from "../../config/counted.ts";
import { askOnce, type Endpoint } from "../client/connection.ts";

/**
 * Returns a function that throws if one of the nodes has restarted since this call, or if a target
 * has evicted keys. It returns a description of each other node's evictions. A restart invalidates
 * SCAN cursors, and may lose writes. A node whose INFO cannot be read at first is not checked.
 */
export async function watchServers(
  nodes: readonly Endpoint[],
  areTargets = false,
  askInfo: (node: Endpoint) => Promise<unknown> = (node) => askOnce(node, ["INFO"]),
): Promise<() => Promise<string[]>> {
  const read = (node: Endpoint): Promise<string> => askInfo(node).then(String, () => "");
  const runIdOf = (info: string): string | undefined => /^run_id:(\w+)/m.exec(info)?.[1];
  const before = await Promise.all(nodes.map(read));
  return async () => {
    const losses: string[] = [];
    for (const [i, node] of nodes.entries()) {
      const after = before[i] && await read(node), count = evictedIn(after) - evictedIn(before[i]);
      if (runIdOf(after) !== runIdOf(before[i])) {
        throw new Error(`${node.name} has restarted or stopped, so keys may be missing: try again`);
      }
      if (count <= 0) continue;
      const loss = `${node.name} has evicted ${counted(count, "key")}`;
      if (!areTargets) losses.push(loss);
      else throw new Error(`${loss} during the import: raise its maxmemory, and import again`);
    }
    return losses;
  };
}

/** Returns the number of evicted keys in a reply to INFO. */
export function evictedIn(info: string): number {
  return Number(/^evicted_keys:(\d+)/m.exec(info)?.[1] ?? 0);
}
