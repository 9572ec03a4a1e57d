// Serves the requests whose whole answer is cached: from the store, or from a shared model call.
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import { shortLived } from "../../runtime/short_lived.ts";
import type { Piece } from "../answer_source.ts";
import type { Presence } from "../departures.ts";
import { valueAt } from "../apis/request_kind.ts";
import { BLOCK_BYTES } from "../buffer_budget.ts";
import {
  ageS,
  type AnswerDescription,
  decodeAnswer,
  type Entry,
  isOutdated,
} from "../cache_entry.ts";
import { withCacheStatus } from "../proxy_headers.ts";
import { PIECE_BYTES_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import { ProxyError } from "../proxy_error.ts";
import type { CallRouter } from "./call_router.ts";
import type { CallRequest } from "./shared_answer.ts";
import type { Following, Joined } from "./running_calls.ts";
import { VectorChecks } from "../retention/vector_checks.ts";
import { haveSameVectors } from "../retention/vector_match.ts";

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
    const { budget: { isSpent }, keys, statistics } = this.#parts;
    const { api, directives, report } = request, key = keys.ofAnswer(request);
    // Stateful requests, and lists of models that serve as health checks, replay only on request.
    const isLive = !directives.onlyIfCached &&
      (request.bypass === "stateful" || api.isLive && directives.maxAgeS === Infinity);
    const ignoresNoCache = api.generation?.streamsWithNoCache &&
      valueAt(request, "stream") === true;
    const refreshes = isLive || (ignoresNoCache ? directives.maxAgeS === 0 : directives.refreshes);
    let formerKeys: string[] | undefined;
    for (let lookups = 0; lookups < LOOKUPS_MAX; lookups++) {
      let found = refreshes ? "outdated" as const : await this.#lookUp(request, key, lookups === 0);
      if (typeof found === "object" && "status" in found) return found;
      formerKeys ??= keys.formerOfAnswer(request);
      for (const former of formerKeys) {
        if (found === "absent") found = await this.#lookUp(request, former, false, lookups === 0);
      }
      if (typeof found === "object" && "status" in found) return found;
      if (typeof found === "string" && found !== "absent" && found !== "outdated") return found;
      const old = typeof found === "object" ? found : null;
      if (directives.onlyIfCached) return "miss";
      if (isSpent) return "memory";
      if (request.client.hasLeft) throw ProxyError.departed();
      const isRequested = found === "outdated";
      const call = callOf(request, key, refreshes || old !== null, isRequested ? formerKeys : []);
      const following = this.#router.follow(call, request.body);
      const { result, isCollapsed } = await untilJoined(following, request.client);
      if (typeof result === "string") {
        following.close();
        if (result === "stateful") return result;
        if (result !== "found") break;
        continue;
      }
      const reason = isLive ? request.bypass ?? "live" : isRequested ? "request" : old && "check";
      if (isCollapsed) statistics.answered(report, "collapsed");
      else statistics.answered(report, "miss", reason ?? this.#parts.explain(request));
      const forward = `fwd=${reason === "request" ? reason : "miss"}`;
      const cacheStatus = forward + (isCollapsed ? "; collapsed" : "") + result.storing;
      const headers = withCacheStatus(result.headers, cacheStatus, key);
      const { status, lengthBytes } = result;
      if (lengthBytes === null || lengthBytes > PIECE_BYTES_MAX) {
        if (lengthBytes !== null) headers.push(["content-length", `${lengthBytes}`]);
        return { status, headers, body: following };
      }
      const whole = await new Promise<Piece>(following.next);
      following.close();
      if (typeof whole === "string") return { status, headers, body: [] };
      if (old !== null && status === 200 && haveSameVectors(old.body, whole, "")) {
        await new VectorChecks(this.#parts, request).add([old.description.storedAtMs]);
      }
      return { status, headers, body: [whole] };
    }
    return "store";
  }

  /** Returns the hit under a key, the entry of a vector that needs a check, or why there is none. */
  async #lookUp(
    request: CacheableRequest,
    key: string,
    isLookup: boolean,
    allowsReplica = isLookup,
  ): Promise<ProxyAnswer | Entry<AnswerDescription> | BypassReason | "absent" | "outdated"> {
    const { store, statistics, budget, retention } = this.#parts, { charge, directives } = request;
    // Short hits are served even without free buffers, because they hold none while the client reads.
    const bytesMax = budget.isSpent ? BLOCK_BYTES : Infinity;
    const [value] = await store.read([key], { memory: charge, bytesMax, isLookup, allowsReplica });
    if (typeof value !== "object") return value === "failed" ? "store" : "memory";
    const entry = decodeAnswer(value, directives.maxAgeS, charge);
    if (entry === null) return isOutdated(value, directives.maxAgeS) ? "outdated" : "absent";
    if (!this.#parts.versions.accepts(request, entry)) return "absent";
    const { description, body } = entry;
    if (description.isKept && needsOwnState(request)) return "stateful";
    if (body.length > bytesMax) {
      charge.freeBlocks();
      return "memory";
    }
    if (description.storedAtMs < retention.freshSinceMs(request.api)) {
      const checks = new VectorChecks(this.#parts, request);
      if ((await checks.unvouched([description.storedAtMs])).length > 0) return entry;
    }
    const headers = withCacheStatus(description.headers, "hit", key);
    headers.push(["age", `${ageS(description)}`]);
    statistics.answered(request.report, "hit");
    statistics.saved(request.model, description);
    return { status: 200, headers, body: [body] };
  }
}

function needsOwnState(request: CacheableRequest): boolean {
  return request.api.generation?.mayBeKept === true && !request.hasOptedIn &&
    valueAt(request, "store") !== false;
}

function callOf(
  request: CacheableRequest,
  key: string,
  refreshes: boolean,
  formerKeys: readonly string[],
): CallRequest {
  const { api: { name, generation }, model, isListed, impliesDeparture, upstream } = request;
  const counts = generation?.choiceCount?.map((path) => Number(valueAt(request, path)) || 1) ?? [];
  return {
    key,
    formerKeys,
    refreshes,
    model,
    version: request.version,
    apiName: name,
    isListed,
    choices: Math.max(1, ...counts),
    isStreamed: (valueAt(request, "stream") ?? generation?.streamsByDefault) === true,
    needsOwnState: needsOwnState(request),
    impliesDeparture,
    upstream,
  };
}

/**
 * Resolves once the request has joined the call. Leaves the call and rejects if the client
 * disconnects first.
 */
function untilJoined(following: Following, client: Presence): Promise<Joined> {
  return new Promise((resolve, reject) => {
    client.onLeft = shortLived(() => {
      following.close();
      reject(ProxyError.departed());
    });
    following.joined.then((joined) => {
      client.onLeft = null;
      resolve(joined);
    }, reject);
  });
}
