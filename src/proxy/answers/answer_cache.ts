// Serves the requests whose whole answer is cached. A request looks up its entry, joins a model call
// if there is none, and gets its response from one of the two.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { pathReason } from "../apis/endpoints.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import { replaceId, withOwnId } from "../content/answer_id.ts";
import { sharedWithNewId, storedWithNewId } from "../content/response_id.ts";
import { AnswerKeys } from "../keys/answer_keys.ts";
import type { Piece, ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { type Header, withTokensSaved } from "../messages/proxy_headers.ts";
import type { Forwarded } from "../outcomes/outcome.ts";
import type { CacheableRequest, CacheResult } from "../policy/cacheable_request.ts";
import { acceptsOldAnswer, isLive, needsNewId, refreshes } from "../policy/request_policy.ts";
import { isPrivate } from "../policy/storing_policy.ts";
import { PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import { isOutage, withStaleHint } from "../revalidation/stale_if_error.ts";
import { ageS } from "../store/cache_entry.ts";
import { type FoundEntry, lookUpAnswer, type Miss, OUTDATED } from "./answer_lookup.ts";
import { cancelCheck } from "./answer_review.ts";
import { callOf, type CallRequest } from "./call_request.ts";
import type { CallRouter } from "./call_router.ts";
import { costOf } from "./earlier_entries.ts";
import { type Following, hasOwnCall, type Joined } from "./running_calls.ts";
import { SentBodies } from "./sent_bodies.ts";
import type { CallHead } from "./shared_answer.ts";
import { withZeroUsage } from "./zero_usage.ts";

type JoinedCall = Extract<Joined, { kind: "head" }>;

/**
 * The attempts to look up a key or join its call. A key that keeps appearing and vanishing is not
 * worth more.
 */
const LOOKUPS_MAX = 3;
/** Errors whose text may quote the ID of a tensor request, as Triton's does. */
const QUOTING_STATUSES: readonly number[] = [400, 422, 500];
const STORE_FAILED: CacheResult = { kind: "bypass", reason: "store" };

export class AnswerCache {
  readonly #parts: ProxyParts;
  readonly #router: CallRouter;
  readonly #sent = new SentBodies();

  constructor(parts: ProxyParts, router: CallRouter) {
    this.#parts = parts;
    this.#router = router;
  }

  async answer(request: CacheableRequest): Promise<CacheResult> {
    const keys = new AnswerKeys(this.#parts.keys, this.#parts.pacer, request);
    const key = typeof keys.current === "string" ? keys.current : await keys.current;
    for (let attempt = 0; attempt < LOOKUPS_MAX; attempt++) {
      const found = refreshes(request)
        ? OUTDATED
        : await lookUpAnswer(this.#parts, request, key, keys, this.#sent, attempt === 0);
      if (found.kind === "bypass") return found;
      if (found.kind === "hit") {
        const answer = this.#respondWithHit(request, found);
        return { kind: "answer", answer: answer instanceof Promise ? await answer : answer };
      }
      request.wasStored = this.#parts.storedKeys.has(key);
      const replaced = found.kind === "outdated" ? await keys.allFormer() : [];
      const checked = found.kind === "due" ? found.due : null;
      const call = callOf(this.#parts, request, key, replaced, checked);
      const result = await this.#join(request, call, found);
      if (result !== null) return result;
    }
    return STORE_FAILED;
  }

  /** Starts or shares a call. Returns null if another call has stored the answer meanwhile. */
  async #join(
    request: CacheableRequest,
    call: CallRequest,
    miss: Miss,
  ): Promise<CacheResult | null> {
    if (request.directives.onlyIfCached) return { kind: "notCached" };
    const fetchesUrl = call.isAboutUrl && !acceptsOldAnswer(request.directives);
    const reason = fetchesUrl ? "url" : this.#parts.budget.isSpent ? "memory" : null;
    // Nobody should wait for a check that does not take place.
    if (reason !== null || request.client.hasLeft) cancelCheck(this.#parts, call);
    if (reason !== null) return { kind: "bypass", reason };
    if (request.client.hasLeft) throw ProxyError.departed();
    const following = this.#router.follow(call, request.body);
    // A check may outlast its request.
    void following.joined.then((joined) => {
      if (hasOwnCall(joined)) request.report.noteCall();
    }, this.#parts.logError);
    const joined = await whilePresent(following.joined, following, request.client);
    if (joined.kind === "head") {
      if (miss.kind === "due" && isOutage(joined.head.status)) {
        const answer = await this.#replaceError(request, call.key, miss, joined);
        if (answer !== null) {
          following.close();
          return { kind: "answer", answer };
        }
      }
      const id = request.content?.requestId;
      const isForOneClient = joined.head.storing === "shape" || joined.head.storing === "vary" ||
        isPrivate(this.#parts, request.upstream, joined.head.headers) ||
        id !== undefined && QUOTING_STATUSES.includes(joined.head.status);
      if (joined.isCollapsed && isForOneClient) {
        following.close();
        return { kind: "bypass", reason: "answer" };
      }
      let answer = await respondWithCall(joined.head, following);
      if (joined.isCollapsed && needsNewId(request, this.#parts.isRecording)) {
        answer = sharedWithNewId(answer, request.charge);
      }
      const own = id === undefined
        ? null
        : await whilePresent(withOwnId(answer, id, request.charge), following, request.client);
      if (own?.isChecked === false && joined.isCollapsed) {
        following.close();
        return { kind: "bypass", reason: "memory" };
      }
      request.report.settle(this.#outcomeOf(request, call.key, miss, joined));
      return { kind: "answer", answer: own?.answer ?? answer };
    }
    following.close();
    if (joined.kind === "stateful") return { kind: "bypass", reason: "stateful" };
    return joined.ending === "found" ? null : STORE_FAILED;
  }

  /** Returns the entry that stands in for a check's error, or that error with a hint, or null. */
  async #replaceError(
    request: CacheableRequest,
    key: string,
    miss: Extract<Miss, { kind: "due" }>,
    joined: JoinedCall,
  ): Promise<ProxyAnswer | null> {
    const { error } = joined.head;
    if (miss.allowsStale === null) return null;
    if (await miss.allowsStale()) {
      return await this.#respondWithHit(request, { ...miss.found, isStale: true });
    }
    if (error === undefined) return null;
    request.report.settle(this.#outcomeOf(request, key, miss, joined));
    return withStaleHint(error).answer;
  }

  #respondWithHit(
    request: CacheableRequest,
    { key, entry, isSpent, isStale }: FoundEntry,
  ): ProxyAnswer | Promise<ProxyAnswer> {
    const { api, report, model, content, charge } = request;
    const { statistics, pacer, zeroesHitUsage, isRecording } = this.#parts;
    const { description } = entry;
    const id = content?.requestId;
    const savedCount = isSpent ? 0 : 1;
    this.#sent.offer(key, entry, charge);
    report.settle({
      kind: "hit",
      key,
      ageS: ageS(description),
      inputCount: 1,
      savedCount,
      isStale,
    });
    if (!isSpent) statistics.saved(model, costOf(request, key, entry));
    const own = needsNewId(request, isRecording) ? storedWithNewId(entry, charge) : entry;
    if (!zeroesHitUsage) return hitAnswer(own.description.headers, [own.body], id);
    return pacer.run(withZeroUsage(api, own, charge)).then(({ headers, body }) =>
      hitAnswer(withTokensSaved(headers, savedCount * description.tokens), body, id)
    );
  }

  #outcomeOf(request: CacheableRequest, key: string, miss: Miss, joined: JoinedCall): Forwarded {
    const { isCollapsed, head: { storing, error } } = joined;
    const isForeign = storing === "shape";
    const isAskedFor = miss.kind === "outdated" && !isLive(request) && !isForeign;
    return {
      kind: "forwarded",
      cause: isAskedFor ? "request" : "miss",
      isCollapsed,
      storing,
      error: error?.kind,
      key,
      reason: isCollapsed ? undefined : this.#reasonFor(request, miss, isForeign),
      isDoubted: miss.kind === "due" && miss.reason === "doubt",
      inputCount: 1,
    };
  }

  /** Returns why the model was called. */
  #reasonFor(request: CacheableRequest, miss: Miss, isForeign: boolean): string {
    if (isForeign) return pathReason(request.upstream);
    if (isLive(request)) return request.bypass ?? "live";
    if (miss.kind === "absent") return this.#parts.explain(request);
    return miss.kind === "due" ? miss.reason : "request";
  }
}

/** `id` is that of a tensor request. */
function hitAnswer(headers: Header[], body: Bytes[], id: string | undefined): ProxyAnswer {
  if (!id) return { status: 200, headers, body };
  return { status: 200, ...replaceId(headers, body.length === 1 ? body[0] : joinBytes(body), id) };
}

/** Sends a short answer that has fully arrived in one piece, and streams any other. */
async function respondWithCall(
  { status, headers, lengthBytes }: CallHead,
  following: Following,
): Promise<ProxyAnswer> {
  if (lengthBytes === null) return { status, headers, body: following };
  if (lengthBytes > PIECE_BYTES_MAX) {
    return { status, headers: [...headers, ["content-length", `${lengthBytes}`]], body: following };
  }
  const whole = await new Promise<Piece>(following.next);
  following.close();
  return { status, headers, body: typeof whole === "string" ? [] : [whole] };
}

/** Resolves as `pending` does. Leaves the call and rejects if the client disconnects first. */
function whilePresent<Result>(
  pending: Promise<Result>,
  following: Following,
  client: Presence,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    client.onLeft = () => {
      following.close();
      reject(ProxyError.departed());
    };
    if (client.hasLeft) client.onLeft();
    pending.then((result) => {
      client.onLeft = null;
      resolve(result);
    }, reject);
  });
}
