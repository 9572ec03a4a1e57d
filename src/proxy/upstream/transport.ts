// The interface between an exchange and the connection or `fetch` that carries it.
import type { BodySource, Bytes } from "../messages/body_source.ts";
import { OWN_IDLE_MS_MAX, UNREPEATABLE_IDLE_MS_MAX } from "../resources/proxy_limits.ts";
import type { AnswerHead, Exchange, UpstreamRequest } from "./upstream.ts";

/** A transport must not be used after `cancel()`, or after it has called `onEnd()`. */
export interface Transport extends Exchange {
  readonly isConnecting: boolean;
  /** Whether it advances only while the runtime's event loop runs. */
  readonly needsRuntime: boolean;
  /** Whether it decompresses gzip and br itself. It keeps their headers in any case. */
  readonly decodes: boolean;
  /** Starts the request. Throws if it is invalid. */
  send(user: TransportUser): void;
}

export interface Breakage {
  /** A reused connection that has ended before a byte of the answer is stale. */
  readonly kind: "connect" | "cut" | "stale";
  readonly error: unknown;
  /** Whether a stale connection was its sender's own, and has ended with the request unread. */
  readonly isCrossed?: boolean;
}

/** A transport calls these methods in a microtask. */
export interface TransportUser {
  readonly request: UpstreamRequest;
  readonly body: Bytes | Omit<BodySource, "close">;
  readonly via: string;
  /** False if the request may have side effects, or its body cannot be read again. */
  readonly isRepeatable: boolean;
  /** Whether the answer should arrive in short pieces, of which a stalled client holds several. */
  readonly needsShortPieces: boolean;
  onHead(head: AnswerHead): void;
  onData(piece: Uint8Array): void;
  onEnd(breakage: Breakage | null): void;
}

/**
 * Whether the server may have refused a request without reading its body. It would then take that body
 * for the start of the connection's next request, and could quote it to another client.
 */
export function mayLeaveBodyUnread({ body }: TransportUser, status: number): boolean {
  return status >= 300 && (body instanceof Uint8Array ? body.length : body.lengthBytes) !== 0;
}

/**
 * Returns how long a client's own connection may idle after an answer with this Keep-Alive header. A
 * direct client could heed a shorter timeout, but the header does not pass a proxy.
 */
export function ownIdleMsMax(keepAlive: string): number {
  return /\btimeout="?[01]\b/i.test(keepAlive) ? UNREPEATABLE_IDLE_MS_MAX : OWN_IDLE_MS_MAX;
}
