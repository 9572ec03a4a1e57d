// The slots whose keys a command lists and counts, so that each key of a cluster is seen once.
import type { Session } from "../../session.ts";
import type { SlotMask } from "../../store/store.ts";
import type { Services } from "../services.ts";

/** The mask follows migrations. A connection that has asked for stray keys sees all keys. */
export function listedSlots(
  { services, session }: { services: Services; session: Session },
): SlotMask {
  return session.readsStrayKeys === true ? null : services.cluster?.slots.listedSlots ?? null;
}
