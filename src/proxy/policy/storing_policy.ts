// Decides whether an answer may be stored: by its status and headers, and a whole answer also by its
// content. A batch's outputs are judged in batches/request_call.ts.
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import type { AnswerTerms } from "../apis/answer_terms.ts";
import { apiNamed, LISTED } from "../apis/api_table.ts";
import type { CacheKeys } from "../keys/cache_key.ts";
import { cacheDirectives, type Header, headerValue, listItems } from "../messages/proxy_headers.ts";
import { isStreamType } from "../messages/stream_types.ts";
import type { ProxyLog } from "../outcomes/proxy_log.ts";
import type { HitLimits } from "../store/cache_entry.ts";
import type { AnswerHead, UpstreamRequest } from "../upstream/upstream.ts";
import { hasCredential } from "../versions/scopes.ts";
import { AnswerCheck, type StreamEnd } from "./answer_check.ts";
import { isUntypedStream } from "./listed_answers.ts";
import type { ProvenPaths } from "./proven_paths.ts";
import { flows, lacksLength, readShaped } from "./shape_check.ts";

/** What a request says about a complete answer. */
export interface ExpectedAnswer {
  readonly upstream: UpstreamRequest;
  readonly model: string;
  readonly apiName: string;
  readonly isListed: boolean;
  readonly choices: number;
  readonly terms: AnswerTerms;
  readonly isStreamed: boolean;
  /** What completes a stream, if the transport proves the end of its body. */
  readonly streamEnd: StreamEnd;
  /** A form's `response_format`, or the `vectorFormat()` of a request for vectors. */
  readonly responseFormat: string;
  /** Whether the model server may keep the answer, and the client has not agreed to share one. */
  readonly needsOwnState: boolean;
}

export interface StoringParts {
  readonly provenPaths: ProvenPaths;
  readonly log: ProxyLog;
  readonly keys: CacheKeys;
  /** Whether the cache serves as a recording, which keeps doubtful answers too. */
  readonly isRecording: boolean;
  /** Null leaves it to the upstream's host. */
  readonly ignoresNoStore: boolean | null;
}

/** Listing this path, to store speech without a length, must not delay the first audio. */
const SPEECH_URL = /^[^?]*\/audio\/speech(?:\?|$)/;
/** The providers that send `no-store` with ordinary answers. */
const ALWAYS_NO_STORE = /^https?:\/\/api\.(?:cohere\.(?:com|ai)|groq\.com)(?::\d+)?\//;

/** Returns why an answer must not be stored, whatever its content, or null. */
export function storingObstacle(
  parts: StoringParts,
  request: UpstreamRequest,
  head: AnswerHead,
): UnstoredReason | null {
  const { status, headers } = head;
  if (status !== 200) return "status";
  if (cacheDirectives(headers).noStore && !ignoresNoStore(parts, request)) return "no-store";
  if (isPrivate(parts, request, headers)) return "private";
  if ((headerValue(headers, "content-encoding") ?? "identity") !== "identity") return "encoding";
  const varies = unkeyedVary(parts, head)
    .some((name) => name === "*" || headerValue(request.headers, name) !== undefined);
  return varies ? "vary" : null;
}

/** Whether an answer with these headers is for one user, although its key is that of any client. */
export function isPrivate(
  parts: StoringParts,
  request: UpstreamRequest,
  answerHeaders: readonly Header[],
): boolean {
  return cacheDirectives(answerHeaders).isPrivate &&
    !hasCredential(request.url, parts.keys.headers.of(request.headers)) &&
    !ignoresNoStore(parts, request);
}

function ignoresNoStore(parts: StoringParts, { url }: UpstreamRequest): boolean {
  return parts.ignoresNoStore ?? ALWAYS_NO_STORE.test(url);
}

/** Returns the limits that an answer's headers, and the expiry of its content, put on its hits. */
export function hitLimits(
  parts: StoringParts,
  head: AnswerHead,
  contentExpiresAtMs: number = Infinity,
): HitLimits {
  // Providers send `max-age=0` with ordinary answers.
  const maxAgeS = parts.isRecording ? Infinity : cacheDirectives(head.headers).maxAgeS || Infinity;
  const expiresAtMs = Math.min(contentExpiresAtMs, Date.now() + 1000 * maxAgeS);
  const variesBy = unkeyedVary(parts, head);
  return { ...expiresAtMs < Infinity && { expiresAtMs }, ...variesBy.length > 0 && { variesBy } };
}

/** Shortens a TTL to the expiry of its entry. An entry without a TTL is kept for replays. */
export function limitedTtlMs(ttlMs: number, { expiresAtMs = Infinity }: HitLimits): number {
  return Math.min(ttlMs, Math.max(1, Math.floor(expiresAtMs - Date.now())));
}

/** Returns the names in an answer's `Vary` that its key does not cover, including `*`. */
function unkeyedVary({ keys, isRecording }: StoringParts, { headers }: AnswerHead): string[] {
  const vary = headerValue(headers, "vary");
  if (vary === undefined || isRecording) return [];
  return listItems(vary).filter((name) => name === "*" || keys.headers.omitsTracing(name));
}

/** The inspection of a whole answer, from its headers on. */
export class AnswerInspection {
  /** Feed it the pieces of a stream. */
  readonly check: AnswerCheck;
  /** Whether the answer is a stream of events. */
  readonly isLive: boolean;
  /** Whether its client may use each piece at once. */
  readonly flows: boolean;
  /** Why it must not be stored, whatever its content. */
  obstacle: UnstoredReason | null;
  readonly #parts: StoringParts;

  constructor(parts: StoringParts, readonly request: ExpectedAnswer, readonly head: AnswerHead) {
    const { isListed, isStreamed, choices, apiName, upstream } = request;
    const type = headerValue(head.headers, "content-type") ?? "";
    const isStream = isStreamType(type);
    const api = isListed && !isStream ? LISTED : apiNamed(apiName);
    this.#parts = parts;
    this.check = new AnswerCheck(api, type, choices, request.terms);
    // Gemini may stream with the content type of plain JSON.
    this.isLive = isStream || isStreamed && api.generation?.streamsByDefault === true;
    const mayFlow = api.shape !== undefined || isListed && SPEECH_URL.test(upstream.url);
    this.flows = this.isLive || mayFlow && flows(head);
    const isUnknownStream = isStream
      ? !this.check.hasEvents && !api.shape?.lastEvent
      : isListed && head.status === 200 && isUntypedStream(head);
    this.obstacle = isUnknownStream ? "stream" : storingObstacle(parts, upstream, head);
    if (lacksLength(api.shape, head)) this.obstacle ??= "length";
  }

  /** Whether a stream has shown that it will not be stored, so that no retry may share it. */
  get needsRetry(): boolean {
    return this.check.hasFailed || this.check.hasLastEvent && this.#retryReason !== null;
  }

  /** Returns why the content of the answer must not be stored, or null. */
  findFlaw(body: Uint8Array): UnstoredReason | null {
    const { check, head } = this;
    const { apiName, upstream, model, responseFormat, streamEnd } = this.request;
    const api = apiNamed(apiName);
    const { shape } = api;
    if (shape !== undefined) {
      const answer = readShaped(shape, head, body, responseFormat);
      this.#parts.provenPaths.note({ upstream, api, model }, typeof answer === "object");
      if (typeof answer === "string") return answer;
      return check.isObjectComplete(answer) ? null : "incomplete";
    }
    const isComplete = check.hasEvents
      ? check.isStreamComplete(head.isCloseDelimited ? "event" : streamEnd)
      : body.length > 0 && check.isBodyComplete(body, responseFormat);
    if (check.unknownReason !== null) {
      this.#parts.log.warnOnce(
        `the proxy does not store answers that end with the reason ${check.unknownReason}, ` +
          "because they are not known to be complete",
      );
    }
    if (!isComplete) return "incomplete";
    if (head.isCloseDelimited && !check.showsEnd) return "unframed";
    if (check.isKept && this.request.needsOwnState) return "stateful";
    return this.#retryReason;
  }

  get #retryReason(): UnstoredReason | null {
    if (this.check.isSingleUse) return "single-use";
    return this.#parts.isRecording ? null : this.check.doubt;
  }
}
