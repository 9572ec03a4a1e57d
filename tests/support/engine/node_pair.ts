// Two shard groups of one node each, in this thread. Their workers reach each other without a
// network.
import { rangesOf, SLOTS } from "../../../src/bytes/slots.ts";
import { MessageRelay } from "../../../src/cluster/nats/message_relay.ts";
import type { PubSub } from "../../../src/cluster/nats/message_transport.ts";
import {
  createClusterMemory,
  type GroupOfSlots,
  NODE_PRIMARY,
  type RingEnd,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { NodeInboxes } from "../../../src/process/node_inboxes.ts";
import type { EnginePath } from "./engine_path.ts";

export const turn = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 0));
/** Whether group 1 owns the slot. Group 2 owns the others. */
export const isOfFirst = (slot: number): boolean => slot < SLOTS / 2;

export class LocalPubSub implements PubSub {
  readonly #listeners: [RegExp, (subject: string, bytes: Uint8Array) => void][] = [];

  /** Sees the topic of each message between nodes, at its last chunk. False loses the message. */
  carries: (topic: number) => boolean = () => true;

  publish(subject: string, bytes: Uint8Array): void {
    const [topic, , chunksLeft] = new Int32Array(bytes.slice(0, 12).buffer);
    if (chunksLeft === 0 && !this.carries(topic)) return;
    for (const [pattern, take] of this.#listeners) if (pattern.test(subject)) take(subject, bytes);
  }

  subscribe(subject: string, take: (subject: string, bytes: Uint8Array) => void): void {
    const pattern = subject.replaceAll(".", "\\.").replaceAll("*", "[^.]+");
    this.#listeners.push([new RegExp(`^${pattern}$`), take]);
  }
}

/** Creates the shared state of the primary of group 1 or 2, at `10.0.0.<group>:7001`. */
export function createBoard(group: number, ring: RingEnd | null = null): SharedClusterState {
  const clusterState = new SharedClusterState(createClusterMemory(), ring);
  const groups: GroupOfSlots[] = [1, 2].map((number) => ({
    number,
    slots: rangesOf((slot) => isOfFirst(slot) === (number === 1)),
    members: [{
      node: `n${number}`,
      address: `10.0.0.${number}:7001`,
      role: "primary",
      health: "alive",
      ports: { plain: `10.0.0.${number}:7001` },
      inbox: `n${number}`,
      sequence: 1,
      epoch: 1,
    }],
  }));
  clusterState.role = NODE_PRIMARY;
  clusterState.setFacts({
    name: "test",
    epoch: 1,
    groups,
    members: groups[group - 1]!.members,
    skipped: 0,
    loads: 0,
    problem: null,
  });
  clusterState.slots.setOwners(
    group,
    Uint16Array.from({ length: SLOTS }, (_, i) => isOfFirst(i) ? 1 : 2),
  );

  return clusterState;
}

/** Connects a worker, which was created with the shared state of `group`, to the other node. */
export function connectNode(
  path: EnginePath,
  group: number,
  pubSub: PubSub,
  node = `n${group}`,
): MessageRelay {
  const inboxes = new NodeInboxes(path.nodeInboxes, null, turn);
  const relay = new MessageRelay({
    pubSub,
    root: "mayfly.test",
    node,
    group,
    chunkBytesMax: 1000,
    inboxes,
    isPrimary: () => true,
  });
  void inboxes.reader.run();
  path.link!.serve(path.engine, null, (error) => {
    throw error;
  });
  return relay;
}
