// Relays a request that is not cached. It ends when its client leaves.
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { BodySource, Bytes } from "../messages/body_source.ts";
import type { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import type { AnswerHead, Upstream, UpstreamRequest } from "../upstream/upstream.ts";
import { AnswerBuffer } from "./answer_buffer.ts";

/** Resolves when the headers have arrived. Close the body before `charge` is released. */
export async function passThrough(
  upstream: Upstream,
  request: UpstreamRequest,
  body: Bytes | BodySource,
  charge: Charge,
  client: Presence,
): Promise<ProxyAnswer> {
  if (client.hasLeft) {
    if ("close" in body) body.close();
    throw ProxyError.departed();
  }
  const { promise, resolve, reject } = Promise.withResolvers<AnswerHead>();
  const buffer = new AnswerBuffer(charge, () => exchange.cancel()), reader = buffer.addReader();
  let hasEnded = false;
  const exchange = upstream.send(request, body, {
    onHead: resolve,
    onData(piece) {
      buffer.append(piece);
      buffer.publish();
    },
    onEnd() {
      hasEnded = true;
      buffer.finish("end");
    },
    onFailure(error) {
      reject(error);
      buffer.finish("cut");
    },
  });
  buffer.overflow(exchange);
  client.onLeft = () => {
    buffer.finish("cut");
    reader.close();
    reject(ProxyError.departed());
  };
  const { status, headers } = await promise;
  // A streamed response costs twice as much. The answer to HEAD must keep its Content-Length.
  return { status, headers, body: hasEnded && request.method !== "HEAD" ? [buffer.bytes] : reader };
}
