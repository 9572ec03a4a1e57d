// Prepares a primary for a fuzzy scan, whose part of the log must have no rename effect.
import { sleep } from "../runtime/sleep.ts";
import type { Store } from "../store/store.ts";
import type { BatchSender } from "./batch_sender.ts";

/**
 * Waits until the renames that have passed the rename gate, which the caller has closed, are
 * committed. Returns false if this node is no longer primary. It takes no lock, because a long script
 * would keep this thread from renewing its mandate.
 */
export async function commitRenames(store: Store, sender: BatchSender): Promise<boolean> {
  const haveEnded = store.watchRunningWrites();
  while (!haveEnded()) await sleep(1);
  return await sender.flush();
}
