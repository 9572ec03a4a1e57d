// The slots whose keys a command lists and counts, so that each key of a cluster is seen once.
import type { Session } from "../../session.ts";
import type { SlotMask } from "../../store/store.ts";
import type { Services } from "../services.ts";

/**
 * Returns the mask of the slots whose keys the client may list, or null for all. The mask is
 * updated as slots migrate. A connection that has asked for stray keys gets null.
 */
export function listedSlots(
  { services, session }: { services: Services; session: Session },
): SlotMask {
  return session.readsStrayKeys === true ? null : services.cluster?.slots.listedSlots ?? null;
}
