// Asks a shard group's replicas for a lookup that its primary is late with, or cannot answer.
//
// A node that serves other lookups is only busy. Asking a second node would then double the traffic
// that has delayed the first.
import { decodeReplies } from "../../server/entries/entry_messages.ts";
import type { Sweep } from "../resources/sweep.ts";
import type { ServingNodes } from "./serving_nodes.ts";

/** How long each node has to answer before the next one is asked too. */
export const NEXT_NODE_AFTER_MS = 100;
/** How long a node counts as busy after it has served a lookup. A failover delays hits by this much. */
export const BUSY_MS = 400;
const MINUS = 45;

/** A node's reply, or null if none has arrived in time. */
export type Asked = Promise<Uint8Array | null>;

export interface LookupNode {
  /** It differs from that of any other node, also of a former primary. */
  readonly name: string;
  ask(): Asked;
}

export interface LookupParts {
  readonly sweep: Pick<Sweep, "limit">;
  readonly servingNodes: ServingNodes;
}

/**
 * Returns the first reply that serves the lookup. Without one, it waits for all nodes and returns
 * the primary's result. `primary` is null if the primary cannot be asked.
 */
export async function firstAnswer(
  { sweep, servingNodes }: LookupParts,
  primary: LookupNode | null,
  replicas: readonly LookupNode[],
): Asked {
  const { promise: answered, resolve } = Promise.withResolvers<Uint8Array>();
  const pending = new Set<string>();
  const outcomes: Promise<unknown>[] = [];
  let primaryResult: Uint8Array | null = null;
  const ask = async (node: LookupNode): Promise<void> => {
    pending.add(node.name);
    const message = await node.ask();
    pending.delete(node.name);
    if (node === primary) primaryResult = message;
    if (message === null || !serves(message)) return;
    servingNodes.note(node.name);
    resolve(message);
  };
  for (const node of primary === null ? replicas : [primary, ...replicas]) {
    const outcome = ask(node);
    const ended = Promise.race([answered, outcome]);
    outcomes.push(outcome);
    let early = await sweep.limit(ended, NEXT_NODE_AFTER_MS);
    while (early === null) {
      const leftMs = BUSY_MS - Math.min(...Array.from(pending, (it) => servingNodes.silenceMs(it)));
      if (leftMs <= 0) break;
      early = await sweep.limit(ended, leftMs);
    }
    if (early instanceof Uint8Array) return early;
  }
  return await Promise.race([answered, Promise.all(outcomes).then(() => primaryResult)]);
}

function serves(message: Uint8Array): boolean {
  return message[0] !== MINUS && decodeReplies(message).every((reply) => typeof reply !== "string");
}
