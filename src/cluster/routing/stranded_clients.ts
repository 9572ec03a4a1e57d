// Makes clients look for the primary again when they keep sending to a node that has lost its log.
//
// Such a node may have been replaced without knowing it. It can name no successor, and an error
// alone makes few client libraries ask another node.
import type { Session } from "../../session.ts";

/** A connection is closed if its commands are rejected again after this long. */
const CLOSE_AFTER_MS = 1000;

export class StrandedClients {
  readonly #firstRejectedAtMs = new WeakMap<Session, number>();

  /** Notes a rejected command. Sentinel clients look for the primary only when they reconnect. */
  reject(session: Session, nowMs: number): void {
    const firstMs = this.#firstRejectedAtMs.get(session);
    if (firstMs === undefined) this.#firstRejectedAtMs.set(session, nowMs);
    else if (nowMs - firstMs >= CLOSE_AFTER_MS) session.isClosing = true;
  }
}

/**
 * Returns a redirection without a host for node-redis, or null for other clients. Its cluster
 * client reloads the slot map only after MOVED, and ignores the address.
 */
export function reloadHint({ libraryName, localAddress }: Session, slot: number): string | null {
  if (!libraryName.startsWith("node-redis")) return null;
  return `MOVED ${slot} ${localAddress.slice(localAddress.lastIndexOf(":"))}`;
}
