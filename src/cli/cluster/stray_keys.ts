// Counts, selects and drops stray keys for the command-line tools. These are keys that a cluster
// node holds in slots of other shard groups.
import { parseRanges, slotOf, slotsOf } from "../../bytes/slots.ts";
import { counted } from "../../config/counted.ts";
import { askOnce, type Endpoint } from "../client/connection.ts";
import { sleep } from "../../runtime/sleep.ts";

const POLL_MS = 250;
/** The time limit for a drop, which scans the whole keyspace twice. */
const DROP_MS_MAX = 600_000;

/** Makes a connection read stray keys instead of being redirected. */
export const READ_STRAY_KEYS: readonly string[] = ["CLUSTER", "STRAYKEYS", "READ"];

export async function countStrayKeys(node: Endpoint): Promise<number> {
  return await askOnce(node, ["CLUSTER", "STRAYKEYS", "COUNT"]) as number;
}

/** Returns a test for whether a key of this node is a stray key. */
export async function strayKeyFilter(node: Endpoint): Promise<(key: Uint8Array) => boolean> {
  const ranges = parseRanges(await askOnce(node, ["CLUSTER", "STRAYKEYS", "SLOTS"]) as string);
  const slots = new Set(slotsOf(ranges));
  return (key) => slots.has(slotOf(key));
}

/** Deletes a primary's stray keys and waits until they are gone. Returns a line for the user. */
export async function dropStrayKeys(primary: Endpoint): Promise<string> {
  const count = await countStrayKeys(primary), endMs = performance.now() + DROP_MS_MAX;
  if (count === 0) return `${primary.name} holds no stray keys\n`;
  await askOnce(primary, ["CLUSTER", "STRAYKEYS", "DROP"]);
  while (await countStrayKeys(primary) > 0) {
    if (performance.now() > endMs) throw new Error(`${primary.name} still holds stray keys`);
    await sleep(POLL_MS);
  }
  return `${primary.name}: dropped ${counted(count, "stray key")}\n`;
}
