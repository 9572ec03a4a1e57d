// Decides whether a request's body is buffered or streamed, and charges the buffer.
import { HTTP_BODY_BYTES_START } from "../../limits.ts";
import { type BodySource, type Bytes, gather, NO_BYTES } from "../messages/body_source.ts";
import { BLOCK_BYTES, type Charge } from "../resources/buffer_budget.ts";
import { CACHED_BYTES_MAX, PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import { hasRequestBody } from "../upstream/request_head.ts";
import type { ClientExchange } from "./client_exchange.ts";

/** A longer body does not wait for buffers, because sending it takes several uncounted copies. */
const QUEUED_BODY_BYTES_MAX = 4 * 2 ** 20;

/**
 * Returns the whole body, or a source if it has to be streamed. A body of known length is read
 * whole even if it passes through, so that a slow client does not occupy the model server.
 */
export function requestBody(
  client: ClientExchange,
  mayBeCached: boolean,
  charge: Charge,
): Bytes | BodySource | Promise<Bytes | BodySource> {
  const { method, lengthBytes } = client.head;
  if (!hasRequestBody(method)) {
    if (lengthBytes !== 0) client.streamBody().close();
    return NO_BYTES;
  }
  const wholeBytesMax = charge.isExhausted ? HTTP_BODY_BYTES_START : PIECE_BYTES_MAX;
  if (lengthBytes >= 0 && lengthBytes <= wholeBytesMax) {
    charge.add(lengthBytes);
    return client.readBody();
  }
  const source = client.streamBody();
  const isStreamed = lengthBytes < 0 ? !mayBeCached : lengthBytes > CACHED_BYTES_MAX;
  if (isStreamed) return source;
  const isQueued = mayBeCached && lengthBytes <= QUEUED_BODY_BYTES_MAX;
  return Promise.resolve(isQueued && charge.reserve(Math.max(0, lengthBytes) + BLOCK_BYTES))
    .then(() => gather(source, charge, CACHED_BYTES_MAX)).finally(() => charge.endReserve());
}
