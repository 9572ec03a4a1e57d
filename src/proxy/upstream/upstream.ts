// The interface through which the proxy reaches model servers.
import type { BodySource, Bytes } from "../messages/body_source.ts";
import type { Presence } from "../messages/presence.ts";
import type { ProxyError } from "../messages/proxy_error.ts";
import type { Header } from "../messages/proxy_headers.ts";

export interface UpstreamRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: readonly Header[];
  /** The Accept-Encoding, by default `identity`. Unlike `headers`, it is in no key or recording. */
  readonly encodings?: string | undefined;
  /** Whether the request may have side effects, and so must not be sent twice. */
  readonly isUnrepeatable?: boolean;
  /** The model that it names, if the proxy has read that. */
  readonly model?: string | undefined;
  /** Whether its answer is only compared with cached entries. */
  readonly isAudit?: boolean;
  /** The client connection on which it has arrived. In another worker it is a copy, without methods. */
  readonly sender?: Presence | undefined;
}

/** Returns the request to send for a client. */
export function sentBy(
  { connection: sender, encodings }: Presence,
  { method, url, headers }: UpstreamRequest,
  isUnrepeatable: boolean,
  model?: string,
): UpstreamRequest {
  return { method, url, headers, encodings, isUnrepeatable, model, sender };
}

export interface AnswerHead {
  readonly status: number;
  /** The end-to-end headers. The body is decompressed, unless Content-Encoding is among them. */
  readonly headers: Header[];
  /** The length of the body that the sink gets, or Infinity if it is unknown. */
  readonly lengthBytes: number;
  /** The length before decompression, or Infinity. Set only if the body is decompressed. */
  readonly encodedBytes?: number;
  /** Whether the body ends with the connection, so that a truncated one looks complete. */
  readonly isCloseDelimited: boolean;
}

/**
 * Receives an answer: its head, its pieces, and one of `onEnd()` and `onFailure()`. The callbacks
 * run in a microtask, never within a method of `Upstream` or `Exchange`, and may call those methods.
 * All that one read of the socket yields is passed on synchronously.
 */
export interface AnswerSink {
  onHead(head: AnswerHead): void;
  /** Takes all that has arrived, up to a limit. The bytes are valid only during the call. */
  onData(piece: Uint8Array): void;
  onEnd(): void;
  onFailure(error: ProxyError): void;
}

/** A running request. Its methods are idempotent, and have no effect once it has ended. */
export interface Exchange {
  /** Stops reading. The sink may still get the rest of the current read, including the end. */
  pause(): void;
  resume(): void;
  /** Ends the request. The sink gets nothing more. */
  cancel(): void;
}

export interface Upstream {
  /** Sends a request. The body must stay unchanged until the exchange has ended. Never throws. */
  send(request: UpstreamRequest, body: Bytes | BodySource, sink: AnswerSink): Exchange;
  /** Whether a request of any worker awaits the first byte of a body from the server of this URL. */
  isAwaited(url: string): boolean;
}
