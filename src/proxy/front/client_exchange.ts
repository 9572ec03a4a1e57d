// A client's request and the way back for its response, in any version of HTTP.
import type { RemoteClient } from "../../server/http/request_context.ts";
import type { Ending } from "../../telemetry/proxy_requests.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { BodySource, Bytes } from "../messages/body_source.ts";
import type { Presence } from "../messages/presence.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { RequestMemory } from "../resources/waiting_output.ts";

export const STATUSES_WITHOUT_BODY: readonly number[] = [204, 205, 304];

export interface RequestHead {
  readonly method: string;
  /** The absolute URL, with the path and query as they were sent. */
  readonly url: string;
  /** The header lines in their order. Content-Length may be an earlier request's. */
  readonly lines: readonly Header[];
  /** The headers for the upstream. */
  readonly forwarded: readonly Header[];
  /** The length of the body, or −1 if it is not known in advance. */
  readonly lengthBytes: number;
}

/** The body is received only after one call of `readBody()` or `streamBody()`. */
export interface ClientExchange extends Presence {
  readonly head: RequestHead;
  readonly remote: RemoteClient;
  /** Called when the response's last byte has been sent, or cannot be sent. */
  onEnded: ((ending: Ending) => void) | null;
  /** Receives a body of known length. Rejects with a `ProxyError`, as a stream's reads do. */
  readBody(): Bytes | Promise<Bytes>;
  streamBody(): BodySource;
  /**
   * Sends the response, and closes its source. Calls `onEnd` once, when the response no longer needs
   * the body's memory. If the source fails, the response is aborted, because the SDKs take a clean
   * end for success. `memory` counts as waiting output while the client takes no more.
   */
  respond(answer: ProxyAnswer, onEnd: () => void, memory?: RequestMemory): void;
  /** Closes the connection without a response. HTTP/2 lacks this, because it has other requests. */
  disconnect?(): void;
}
