// The differences between the WebSockets of the runtimes.
import { adapter } from "./adapter.ts";
import { runtimeCore } from "./core.ts";
import { noteFallback } from "./fallbacks.ts";

type Opaque = Record<symbol, unknown>;

/**
 * Drops the connection, because the runtime waits indefinitely for the reply to a close frame. If
 * Deno's internals differ, it stays open until the client closes it.
 */
export function forceClose(socket: WebSocket): void {
  if (adapter !== null) return adapter.dropWebSocket(socket);
  const inner = socket as unknown as Opaque;
  const number = Object.getOwnPropertySymbols(inner)
    .find(({ description }) => description === "[[rid]]");
  const resource = number === undefined ? undefined : inner[number];
  if (typeof resource === "number" && runtimeCore !== null) runtimeCore.tryClose(resource);
  else noteFallback("websocket-close");
}

/** Deno copies each message into a buffer of the connection, which never shrinks. */
export const keepsLongestMessage: boolean = adapter === null;
