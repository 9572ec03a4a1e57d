// Refuses the requests that the proxy cannot serve, whoever sends them.
import { HTTP_REQUESTS_MAX } from "../../limits.ts";
import type { RequestHead } from "../front/client_exchange.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { headerValue, joinedValue } from "../messages/proxy_headers.ts";

/** Throws for a WebSocket, and for a request that has passed this proxy, whose name is `via`. */
export function checkForwardable({ lines, forwarded }: RequestHead, via: string): void {
  if (headerValue(forwarded, "via")?.includes(via)) {
    throw new ProxyError("loop", "the request has returned to this proxy: check --proxy");
  }
  if (joinedValue(lines, "upgrade")?.toLowerCase().includes("websocket")) {
    throw new ProxyError("unsupported", "WebSocket is not proxied: connect to the model server");
  }
}

/** Throws if the worker has no capacity for the last of its `openCount` requests. */
export function checkCapacity(openCount: number, hasFiles: boolean): void {
  if (!hasFiles) {
    throw new ProxyError("overloaded", "too few file descriptors are left: raise ulimit -n");
  }
  if (openCount > HTTP_REQUESTS_MAX) {
    throw new ProxyError("overloaded", `${HTTP_REQUESTS_MAX} requests are already open`);
  }
}
