// Serves the requests whose whole answer is cached. A request looks up its entry, joins a model call
// if there is none, and gets its response from one of the two.
import { shortLived } from "../../runtime/short_lived.ts";
import type { Piece } from "../answer_source.ts";
import { valueAt } from "../apis/request_kind.ts";
import { ageS, type AnswerDescription, type Entry } from "../cache_entry.ts";
import type { Presence } from "../presence.ts";
import { formerKeysOf } from "../keys/former_keys.ts";
import { ProxyError } from "../proxy_error.ts";
import { withCacheStatus } from "../proxy_headers.ts";
import { PIECE_BYTES_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, CacheResult, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import { lookUpAnswer, type Miss, needsOwnState, OUTDATED } from "./answer_lookup.ts";
import type { CallRouter } from "./call_router.ts";
import type { Following, Joined } from "./running_calls.ts";
import type { CallHead, CallRequest } from "./shared_answer.ts";
import { costOf } from "./stored_usage.ts";

/**
 * The attempts to look up a key or join its call. A key that keeps appearing and vanishing is not
 * worth more.
 */
const LOOKUPS_MAX = 3;
const STORE_FAILED: CacheResult = { kind: "bypass", reason: "store" };

export class AnswerCache {
  readonly #parts: ProxyParts;
  readonly #router: CallRouter;

  constructor(parts: ProxyParts, router: CallRouter) {
    this.#parts = parts;
    this.#router = router;
  }

  async answer(request: CacheableRequest): Promise<CacheResult> {
    const key = this.#parts.keys.ofAnswer(request);
    for (let attempt = 0; attempt < LOOKUPS_MAX; attempt++) {
      const found = refreshes(request)
        ? OUTDATED
        : await lookUpAnswer(this.#parts, request, key, attempt === 0);
      if (found.kind === "bypass") return found;
      if (found.kind === "hit") {
        return { kind: "answer", answer: this.#respondWithHit(request, found.key, found.entry) };
      }
      const result = await this.#join(request, key, found);
      if (result !== null) return result;
    }
    return STORE_FAILED;
  }

  /** Starts or shares a call. Returns null if another call has stored the answer meanwhile. */
  async #join(request: CacheableRequest, key: string, miss: Miss): Promise<CacheResult | null> {
    if (request.directives.onlyIfCached) return { kind: "notCached" };
    if (this.#parts.budget.isSpent) return { kind: "bypass", reason: "memory" };
    if (request.client.hasLeft) throw ProxyError.departed();
    const following = this.#router.follow(this.#callOf(request, key, miss), request.body);
    const joined = await untilJoined(following, request.client);
    if (joined.kind === "head") {
      const cacheStatus = this.#report(request, miss, joined.isCollapsed) + joined.head.storing;
      const headers = withCacheStatus(joined.head.headers, cacheStatus, key);
      return {
        kind: "answer",
        answer: await respondWithCall({ ...joined.head, headers }, following),
      };
    }
    following.close();
    if (joined.kind === "stateful") return { kind: "bypass", reason: "stateful" };
    return joined.ending === "found" ? null : STORE_FAILED;
  }

  #respondWithHit(
    { api, report, model }: CacheableRequest,
    key: string,
    entry: Entry<AnswerDescription>,
  ): ProxyAnswer {
    const { description, body } = entry;
    const headers = withCacheStatus(description.headers, "hit", key);
    headers.push(["age", `${ageS(description)}`]);
    this.#parts.statistics.answered(report, "hit");
    this.#parts.statistics.saved(model, costOf(api, key, entry));
    return { status: 200, headers, body: [body] };
  }

  /** Counts a request that a call answers. Returns the start of its Cache-Status. */
  #report(request: CacheableRequest, miss: Miss, isCollapsed: boolean): string {
    const { statistics, explain } = this.#parts;
    const reason = reasonOf(request, miss);
    if (isCollapsed) statistics.answered(request.report, "collapsed");
    else statistics.answered(request.report, "miss", reason ?? explain(request));
    return `fwd=${reason === "request" ? reason : "miss"}${isCollapsed ? "; collapsed" : ""}`;
  }

  #callOf(request: CacheableRequest, key: string, miss: Miss): CallRequest {
    const { api: { name, generation }, model, isListed, upstream } = request;
    const counts = generation?.choiceCount?.map((path) => Number(valueAt(request, path)) || 1) ??
      [];
    const replaced = miss.kind === "outdated" ? formerKeysOf(this.#parts.keys, request) : [];
    return {
      key,
      formerKeys: replaced.map((keyOf) => keyOf()),
      refreshes: miss.kind === "due" || refreshes(request),
      checked: miss.kind === "due" ? miss.vector : null,
      model,
      version: request.version,
      apiName: name,
      isListed,
      choices: Math.max(1, ...counts),
      isStreamed: (valueAt(request, "stream") ?? generation?.streamsByDefault) === true,
      needsOwnState: needsOwnState(request),
      upstream,
    };
  }
}

/** Stateful requests, and lists of models that serve as health checks, replay only on request. */
function isLive({ api, bypass, directives }: CacheableRequest): boolean {
  return !directives.onlyIfCached &&
    (bypass === "stateful" || api.isLive === true && directives.maxAgeS === Infinity);
}

/** Whether the request calls the model even if it has an entry. */
function refreshes(request: CacheableRequest): boolean {
  const { api, directives } = request;
  const ignoresNoCache = api.generation?.streamsWithNoCache && valueAt(request, "stream") === true;
  return isLive(request) || (ignoresNoCache ? directives.maxAgeS === 0 : directives.refreshes);
}

/** Returns why the model is called, or null if the entry is simply absent. */
function reasonOf(request: CacheableRequest, { kind }: Miss): string | null {
  if (isLive(request)) return request.bypass ?? "live";
  if (kind === "absent") return null;
  return kind === "due" ? "check" : "request";
}

/** Sends a short answer that has fully arrived in one piece, and streams any other. */
async function respondWithCall(
  { status, headers, lengthBytes }: CallHead,
  following: Following,
): Promise<ProxyAnswer> {
  if (lengthBytes === null) return { status, headers, body: following };
  if (lengthBytes > PIECE_BYTES_MAX) {
    headers.push(["content-length", `${lengthBytes}`]);
    return { status, headers, body: following };
  }
  const whole = await new Promise<Piece>(following.next);
  following.close();
  return { status, headers, body: typeof whole === "string" ? [] : [whole] };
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
