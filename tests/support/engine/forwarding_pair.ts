// Two groups of one node each in this thread, which forward commands to each other.
import { slotOf } from "../../../src/bytes/slots.ts";
import type { MessageRelay } from "../../../src/cluster/nats/message_relay.ts";
import type { NodeLink } from "../../../src/cluster/routing/node_link.ts";
import { NODE_TOPIC } from "../../../src/process/node_inboxes.ts";
import type {
  MemberFacts,
  RingEnd,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { EnginePath } from "./engine_path.ts";
import { connectNode, createBoard, isOfFirst, LocalPubSub } from "./node_pair.ts";

/** A log that has committed everything, so that a replica at cursor 0 is up to date. */
const IDLE_RING: RingEnd = { tail: 0, mark: () => {}, wake: () => {}, isSynced: () => true };

export interface PairedNode {
  readonly path: EnginePath;
  readonly link: NodeLink;
  readonly relay: MessageRelay;
  readonly pubSub: LocalPubSub;
  readonly clusterState: SharedClusterState;
  /** Runs one inline command, and returns its reply in RESP. */
  ask(line: string): Promise<string>;
}

export function createPair(...flags: string[]): PairedNode[] {
  const pubSub = new LocalPubSub();
  return [1, 2].map((group) => createNode(pubSub, group, flags));
}

export function createNode(
  pubSub: LocalPubSub,
  group: number,
  flags: readonly string[],
  name?: string,
): PairedNode {
  const clusterState = createBoard(group, IDLE_RING);
  const path = new EnginePath(null, flags, { cluster: clusterState });
  const relay = connectNode(path, group, pubSub, name);
  const ask = (line: string): Promise<string> => path.lateReplies(`${line}\r\n`);
  return { path, link: path.link!, relay, pubSub, clusterState, ask };
}

/** Names of keys, which belong to the first and the second group in turn. */
export function keysOf(count: number): string[] {
  const keys: string[] = [];
  for (let i = 0; keys.length < count; i++) {
    const isFirst = isOfFirst(slotOf(new TextEncoder().encode(`k${i}`)));
    if (isFirst === (keys.length % 2 === 0)) keys.push(`k${i}`);
  }
  return keys;
}

/** Sends requests with their own line endings, which select the protocol. */
export function send({ path }: PairedNode, ...lines: string[]): Promise<string> {
  return path.allReplies(new TextEncoder().encode(lines.join("")));
}

/** Changes what a node knows about the second group's member. */
export function changeOwner({ clusterState }: PairedNode, change: Partial<MemberFacts>): void {
  const facts = clusterState.facts!;
  const [own, other] = facts.groups;
  const members = [{ ...other.members[0], ...change }];
  clusterState.setFacts({ ...facts, groups: [own, { ...other, members }] });
}

/** Returns a function that gives the number of requests between the nodes since its last call. */
export function countRequests({ pubSub }: PairedNode): () => number {
  const topics: number[] = [];
  pubSub.carries = (topic) => topics.push(topic) > 0;
  return () => topics.splice(0).filter((topic) => topic !== NODE_TOPIC.answer).length;
}
