// Serves the requests whose whole answer is cached: from the store, or from a shared model call.
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import { BLOCK_BYTES } from "../buffer_budget.ts";
import { ageS, decodeAnswer } from "../cache_entry.ts";
import { shortValue } from "../json_spans.ts";
import { withCacheStatus } from "../proxy_headers.ts";
import { PIECE_BYTES_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import { ProxyError } from "../proxy_error.ts";
import type { CallRouter } from "./call_router.ts";
import type { Following, Joined } from "./running_calls.ts";

/**
 * The attempts to look up a key or join its call. A key that keeps appearing and vanishing is not
 * worth more.
 */
const LOOKUPS_MAX = 3;

export class AnswerCache {
  readonly #parts: ProxyParts;
  readonly #router: CallRouter;

  constructor(parts: ProxyParts, router: CallRouter) {
    this.#parts = parts;
    this.#router = router;
  }

  /** Returns the answer, or the reason why the request has to pass through. */
  async answer(request: CacheableRequest): Promise<ProxyAnswer | BypassReason | "miss"> {
    const { budget: { isSpent }, client, keys, statistics } = this.#parts;
    const { upstream, body, model, api, directives, impliesDeparture } = request;
    const key = keys.ofAnswer(model, upstream, body);
    const field = (name: string) => shortValue(body, request.fields?.get(name));
    const needsOwnState = api === "responses" && !request.hasOptedIn && field("store") !== false;
    if (isSpent) {
      // Short hits are still served, because they hold no buffer while the client reads.
      const lengthBytes = await client.read(["STRLEN", key], request.charge);
      if (!lengthBytes || Number(lengthBytes) > BLOCK_BYTES) return "memory";
    }
    for (let lookups = 0; lookups < LOOKUPS_MAX; lookups++) {
      const value = directives.refreshes ? null : await client.read(["GET", key], request.charge);
      if (value !== null && !(value instanceof Uint8Array)) break;
      const entry = decodeAnswer(value, directives.maxAgeS);
      if (entry?.description.isKept && needsOwnState) return "stateful";
      if (entry !== null) {
        const { description } = entry, headers = withCacheStatus(description.headers, "hit");
        headers.push(["age", `${ageS(description)}`]);
        statistics.add(model, "hits");
        statistics.saved(model, description);
        return { status: 200, headers, body: [entry.body] };
      }
      if (directives.onlyIfCached) return "miss";
      if (isSpent) return "memory";
      const n = field("n"), choices = Math.max(1, typeof n === "number" ? n : 1);
      const isStreamed = field("stream") === true;
      const call = {
        key,
        model,
        api,
        choices,
        isStreamed,
        needsOwnState,
        impliesDeparture,
        upstream,
      };
      const following = this.#router.follow(call, body);
      const { result, isCollapsed } = await untilJoined(following, request.signal());
      if (typeof result === "string") {
        following.body.close();
        if (result === "stateful") return result;
        if (result === "failed") break;
        continue;
      }
      statistics.add(model, isCollapsed ? "collapsed" : "misses");
      const isRequested = directives.refreshes || decodeAnswer(value, Infinity) !== null;
      const headers = withCacheStatus(
        result.headers,
        `fwd=${isRequested ? "request" : "miss"}${
          isCollapsed ? "; collapsed" : ""
        }${result.storing}`,
      );
      const { status, lengthBytes } = result;
      if (lengthBytes === null || lengthBytes > PIECE_BYTES_MAX) {
        if (lengthBytes !== null) headers.push(["content-length", `${lengthBytes}`]);
        return { status, headers, body: following.body };
      }
      const whole = await following.body.read().finally(following.body.close);
      return { status, headers, body: whole === null ? [] : [whole] };
    }
    return "store";
  }
}

/**
 * Resolves once the request has joined the call. Leaves the call and rejects if the client
 * disconnects first.
 */
function untilJoined({ joined, body }: Following, signal: AbortSignal): Promise<Joined> {
  return new Promise((resolve, reject) => {
    const leave = () => {
      body.close();
      reject(new ProxyError("invalid", "the client has disconnected"));
    };
    if (signal.aborted) leave();
    signal.addEventListener("abort", leave);
    joined.then(resolve, reject).finally(() => signal.removeEventListener("abort", leave));
  });
}
