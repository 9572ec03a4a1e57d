// Asks a shard group's replicas for a lookup that its primary is late with, or cannot answer.
import { decodeReplies } from "../../server/entries/entry_messages.ts";
import type { Sweep } from "../resources/sweep.ts";

/** How long each node has to answer before the next one is asked too. */
export const NEXT_NODE_AFTER_MS = 100;
const MINUS = 45;

/** A node's reply, or null if none has arrived in time. */
export type Asked = Promise<Uint8Array | null>;

/**
 * Returns the first reply that serves the lookup. Without one, it waits for all nodes and returns
 * the primary's result. `primary` is null if the primary was not asked.
 */
export async function firstAnswer(
  sweep: Pick<Sweep, "limit">,
  primary: Asked | null,
  replicas: readonly (() => Asked)[],
): Asked {
  const { promise: answered, resolve } = Promise.withResolvers<Uint8Array>();
  const outcomes: Promise<unknown>[] = [];
  const nodes = primary === null ? replicas : [() => primary, ...replicas];
  for (const ask of nodes) {
    const outcome = ask().then((message) =>
      message !== null && serves(message) && resolve(message)
    );
    outcomes.push(outcome);
    const early = await sweep.limit(Promise.race([answered, outcome]), NEXT_NODE_AFTER_MS);
    if (early instanceof Uint8Array) return early;
  }
  return await Promise.race([answered, Promise.all(outcomes).then(() => primary)]);
}

function serves(message: Uint8Array): boolean {
  return message[0] !== MINUS && decodeReplies(message).every((reply) => typeof reply !== "string");
}
