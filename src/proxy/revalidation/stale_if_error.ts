// The failures of a check after which `stale-if-error` (RFC 5861) may serve its entries.
import { ProxyError } from "../messages/proxy_error.ts";

/**
 * The proxy reports a failed connection as 502, and a timeout as 504. Text Embeddings Inference
 * reports a failure of its model as 424.
 */
export function isOutage(status: number): boolean {
  return status === 408 || status === 424 || status === 429 || status >= 500;
}

/** Explains why a request fails although its answer is cached. */
export function withStaleHint({ kind, message }: Pick<ProxyError, "kind" | "message">): ProxyError {
  return new ProxyError(
    kind,
    `${message}; the cached answer has no warranty, because the model has not confirmed it ` +
      "lately: to serve it anyway, set or raise --proxy-stale-if-error",
  );
}
