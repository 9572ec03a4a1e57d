// `mayfly cluster set-format`: raises the format level of every shard group.
import type { Endpoint } from "../client/connection.ts";
import { despiteFailover, Topology } from "./topology.ts";

/**
 * Each primary checks all nodes of the cluster, so the first one refuses if any node is too old. A
 * group without slots is left out, because it takes the level of its first slots.
 */
export async function setFormatLevel(seed: Endpoint, level: number): Promise<string> {
  await despiteFailover(async () => {
    const topology = await Topology.settled(seed);
    for (const group of topology.owners) {
      await topology.askPrimary(group, ["CLUSTER", "SETFORMAT", String(level)]);
    }
  });
  return `the cluster's format level is ${level}\n`;
}
