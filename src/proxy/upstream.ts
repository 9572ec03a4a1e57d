// Promises on top of the callbacks of `UpstreamClient`.
import type { BodySource, Bytes } from "./body_source.ts";
import { ProxyError } from "./proxy_error.ts";
import { cacheDirectives, headerValue } from "./proxy_headers.ts";
import type { AnswerHead, UpstreamRequest } from "./upstream/upstream.ts";
import type { UpstreamClient } from "./upstream/upstream_client.ts";

export interface UpstreamAnswer extends AnswerHead {
  readonly body: BodySource;
}

/** Returns why an answer must not be stored, as far as its status and headers tell, or null. */
export function storingObstacle({ status, headers }: UpstreamAnswer): string | null {
  if (status !== 200) return "status";
  if (cacheDirectives(headers).noStore) return "no-store";
  return (headerValue(headers, "content-encoding") ?? "identity") === "identity"
    ? null
    : "encoding";
}

export class Upstream {
  constructor(readonly client: UpstreamClient) {}

  /** Resolves when the headers have arrived. This and the body reject only with a ProxyError. */
  send(
    request: UpstreamRequest,
    body: Bytes | BodySource,
    signal: AbortSignal,
  ): Promise<UpstreamAnswer> {
    if (signal.aborted) return Promise.reject(new ProxyError("invalid", "the client has left"));
    const { promise, resolve, reject } = Promise.withResolvers<UpstreamAnswer>();
    const queue: (Bytes | ProxyError | "closed" | null)[] = [];
    const cancelled = () => new ProxyError("upstreamFailed", "the request was cancelled");
    let wake = () => {};
    const push = (item: typeof queue[number]) => {
      if (queue.push(item) > 1) exchange.pause();
      wake();
    };
    const read = async () => {
      if (queue.length === 0) {
        exchange.resume();
        await new Promise<void>((resolve) => wake = resolve);
      }
      const [item] = queue;
      if (item === "closed") throw cancelled();
      if (item instanceof ProxyError) throw item;
      if (item !== null) queue.shift();
      return item;
    };
    const close = () => {
      exchange.cancel();
      queue.length = 0;
      push("closed");
    };
    const exchange = this.client.send(request, body, {
      onHead: (head) => resolve({ ...head, body: { read, close } }),
      onData: (piece) => push(piece.slice()),
      onEnd: () => push(null),
      onFailure(error) {
        reject(error);
        push(error);
      },
    });
    signal.addEventListener("abort", () => {
      close();
      reject(cancelled());
    });
    return promise;
  }
}
