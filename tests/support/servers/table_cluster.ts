// A cluster of three groups for the tests of tables.
import { type NodeGroup, untilReply } from "./node_group.ts";
import type { RunningServer } from "./server.ts";

export interface ThreeGroups {
  /** By group. The first has the slot of the name `users`. */
  readonly primaries: readonly RunningServer[];
  /** The replica of the first group, and that of the second. */
  readonly replicas: readonly RunningServer[];
}

export async function giveSlots(
  cluster: NodeGroup,
  from: RunningServer,
  group: number,
  slots: string,
): Promise<void> {
  await untilReply(from, /^\+OK/, "CLUSTER", "GIVE", `${group}`, slots);
  for (const node of cluster.nodes) {
    await untilReply(node, new RegExp(`slots,${slots}`), "CLUSTER", "GROUPS");
  }
}

export async function startThreeGroups(
  cluster: NodeGroup,
  ...flags: string[]
): Promise<ThreeGroups> {
  const first = await cluster.addPair(...flags);
  const second = await cluster.addPair("--cluster-group", "2", ...flags);
  const third = await cluster.primary([await cluster.add("--cluster-group", "3", ...flags)]);
  await giveSlots(cluster, first[0], 2, "0-5460");
  await giveSlots(cluster, first[0], 3, "5461-10922");
  return { primaries: [first[0], second[0], third], replicas: [first[1], second[1]] };
}
