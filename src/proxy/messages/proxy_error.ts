// The proxy's own errors, in the form that the SDKs of both OpenAI and Anthropic parse.
import type { ProxyAnswer } from "./answer_source.ts";

/** The status and `error.type` of each kind. */
const KINDS = {
  invalid: [400, "invalid_request_error"],
  unauthorized: [401, "authentication_error"],
  forbidden: [403, "permission_error"],
  notFound: [404, "not_found_error"],
  uploadTimeout: [408, "timeout_error"],
  urlTooLong: [414, "invalid_request_error"],
  // The providers' SDKs do not retry this status, and no test expects it of a model server.
  notRecorded: [424, "not_recorded_error"],
  damagedRecording: [424, "not_recorded_error"],
  // A client that can use HTTP instead of a WebSocket, such as Codex, does so at once.
  unsupported: [426, "invalid_request_error"],
  headersTooLarge: [431, "invalid_request_error"],
  internal: [500, "api_error"],
  upstreamFailed: [502, "upstream_error"],
  overloaded: [503, "overloaded_error"],
  stopping: [503, "overloaded_error"],
  upstreamTimeout: [504, "timeout_error"],
  notCached: [504, "not_cached_error"],
  loop: [508, "loop_error"],
} as const;
export type ErrorKind = keyof typeof KINDS;

/**
 * Errors that a repeated request would get again. Without `x-should-retry: false`, the SDKs retry
 * any 5xx.
 */
const NOT_RETRYABLE: readonly ErrorKind[] = [
  "notRecorded",
  "damagedRecording",
  "unsupported",
  "notCached",
  "loop",
];

/** Returns an error's name in Cache-Status and the log, such as `upstream-failed`. */
export function errorName(kind: ErrorKind): string {
  return kind.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** An error of the proxy itself. `ProxyService` catches it and sends it as the response. */
export class ProxyError extends Error {
  constructor(readonly kind: ErrorKind, message: string) {
    super(message);
  }

  /** Hides an unexpected error, which the caller logs. */
  static of(error: unknown): ProxyError {
    return error instanceof ProxyError ? error : new ProxyError("internal", "see the log");
  }

  /** Ends a request whose client has left, and so never sees it. */
  static departed(): ProxyError {
    return new ProxyError("invalid", "the client has disconnected");
  }

  /** Ends a request whose body has stalled or was cut. */
  static incomplete(): ProxyError {
    return new ProxyError("uploadTimeout", "the request body is incomplete");
  }

  /** Whether the request has no usable recording. */
  get isMiss(): boolean {
    return this.kind === "notRecorded" || this.kind === "damagedRecording";
  }

  get status(): number {
    return KINDS[this.kind][0];
  }

  get answer(): ProxyAnswer {
    return { status: this.status, headers: this.headers, body: [this.body] };
  }

  get headers(): [string, string][] {
    const headers: [string, string][] = [["content-type", "application/json"]];
    if (NOT_RETRYABLE.includes(this.kind)) headers.push(["x-should-retry", "false"]);
    if (this.kind === "unauthorized") headers.push(["www-authenticate", "Bearer"]);
    // Free the descriptor, and let a load balancer choose another server.
    if (this.status === 503) headers.push(["connection", "close"]);
    return headers;
  }

  get body(): Uint8Array<ArrayBuffer> {
    const error = { type: KINDS[this.kind][1], message: `mayfly: ${this.message}` };
    return new TextEncoder().encode(JSON.stringify({ type: "error", error }));
  }
}

/**
 * The upstream has closed a client's kept connection just as its next request was sent. The client's
 * connection is then closed too, because many clients recover from that, but not from a 502.
 */
export class CrossedClose extends ProxyError {
  constructor(message: string) {
    super("upstreamFailed", message);
  }
}
