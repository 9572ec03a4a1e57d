// Applies the warranties, audits and doubts of revalidation/ to an answer that is cached whole.
import { embeds } from "../apis/api.ts";
import { apiNamed } from "../apis/api_table.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import { jsonLengthOf } from "../content/tensor_content.ts";
import type { Bytes } from "../messages/body_source.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { AnswerInspection } from "../policy/storing_policy.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { UNCOMPARED } from "../revalidation/access_checks.ts";
import { isComparable } from "../revalidation/answer_match.ts";
import { checkInBackground } from "../revalidation/background_check.ts";
import { UNATTENDED_MS_MAX } from "../revalidation/check_gate.ts";
import { type Checks, latestDateMs } from "../revalidation/checks.ts";
import { inputSize } from "../revalidation/input_size.ts";
import type { Reading, Sample, SampleRole } from "../revalidation/sample.ts";
import { SampleCalls, type SampleInputs } from "../revalidation/sample_calls.ts";
import type { ScopeState } from "../revalidation/scope_state.ts";
import {
  checksOf,
  freshSinceMs,
  parametersOf,
  scopeStateOf,
  unauditedSinceMs,
} from "../revalidation/subjects.ts";
import type { AnswerDescription, Entry } from "../store/cache_entry.ts";
import { namedBy } from "../versions/named_version.ts";
import { hasCredential } from "../versions/scopes.ts";
import { callOf, type CallRequest, type DueEntry } from "./call_request.ts";

/**
 * A `spent` hit saves nothing, because a comparison has taken its call. A request that has `waited`
 * for other checks looks its entry up again, since one of them may have replaced it.
 */
export type Review = "hit" | "spent" | "waited" | DueReview;

export interface DueReview {
  readonly due: DueEntry;
  /** Why the model is called, as in proxy_reasons.ts. */
  readonly reason: "check" | "doubt";
  /** Returns whether the entry may stand in for an error. It is null for one in doubt or retired. */
  readonly allowsStale: (() => Promise<boolean>) | null;
}

type Answer = Entry<AnswerDescription>;

/** Decides whether an entry is served. It may start a check or an audit, for which it does not wait. */
export function reviewAnswer(
  parts: ProxyParts,
  request: CacheableRequest,
  key: string,
  entry: Answer,
): Review | Promise<Review> {
  const { storedAtMs, modelMs } = entry.description;
  const sinceMs = freshSinceMs(parts, request);
  if (request.revalidateMs === 0 && storedAtMs >= sinceMs) return "hit";
  const scope = scopeStateOf(parts, request);
  const isYoung = storedAtMs >= sinceMs + scope.leadMs(modelMs) &&
    storedAtMs <= latestDateMs(parts, request);
  if (isYoung && !scope.secondCalls.wantsRepeat) return served(request, scope, false);
  const review = new EntryReview(parts, request, key, entry, scope);
  if (isYoung) return review.repeat();
  return review.checks.holds([storedAtMs]) ? review.serve() : review.choose();
}

class EntryReview {
  readonly checks: Checks;
  readonly #parameters: string;
  readonly #reading: Reading;

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly key: string,
    readonly entry: Answer,
    readonly scope: ScopeState,
  ) {
    this.#parameters = parametersOf(parts, request);
    this.#reading = readingOf(entry);
    this.checks = checksOf(
      parts,
      request,
      scope,
      this.#parameters,
      this.#reading.named,
      entry.description.modelMs,
    );
  }

  async choose(): Promise<Review> {
    const { parts, request, key, checks } = this;
    const stored = { storedAtMs: this.entry.description.storedAtMs, size: this.#size };
    const due = { ...stored, key, parameters: this.#parameters };
    const whole = this.#reading;
    if (whole.named === UNCOMPARED) {
      // After an update of its server, only a new answer is known to be right.
      if (stored.storedAtMs <= request.version.markedAtMs) {
        const replaced = { ...due, role: "replaced", worth: null } as const;
        return { due: replaced, reason: "check", allowsStale: null };
      }
      const { url, headers } = request.upstream;
      if (!hasCredential(url, parts.keys.headers.withCredentials(headers))) return "hit";
    }
    const { client, directives } = request;
    const { state, call, roles, worth, isOnlyCheck } = await checks.choose([stored], {
      ownCall: "none",
      maySample: true,
      onlyIfCached: directives.onlyIfCached,
      client,
      whole,
    });
    if (call === "waited") return call;
    const role = roles.get(stored);
    if (role === undefined) return state === "held" ? this.serve() : this.#served(false);
    if (call === "background") return this.#check(role as SampleRole);
    parts.versions.marks.follow(request.version);
    const allowsStale = (): Promise<boolean> =>
      checks.allowsStale([stored], parts.retention.staleMs(directives));
    const reason = checks.isInDoubt(stored.storedAtMs) ? "doubt" : "check";
    return { due: { ...due, role, worth }, reason, allowsStale: isOnlyCheck ? allowsStale : null };
  }

  /** Serves an entry under its warranty. */
  serve(): Review {
    const { parts: { audits, budget }, request, entry } = this;
    const isAudited = entry.description.storedAtMs < unauditedSinceMs(this.parts, request) &&
      audits.draw([entry], request.version.scope, budget.isSpent).length > 0 &&
      this.checks.allowsAudit(entry.description.storedAtMs);
    return isAudited ? this.#check("audit") : this.#served(false);
  }

  /** Serves a young entry, and compares it if that can show whether its model repeats itself. */
  async repeat(): Promise<Review> {
    const { storedAtMs } = this.entry.description;
    const isCompared = await this.checks.takeRepeat([{ storedAtMs, size: 0 }]);
    return isCompared ? this.#check("repeat") : this.#served(false);
  }

  #check(role: SampleRole): Review {
    const { parts, request, key, entry } = this;
    const old = { ...this.#reading, body: new Uint8Array(entry.body) };
    const { storedAtMs } = entry.description;
    const sample: Sample = { storedAtMs, size: this.#size, role, key, index: 0, old };
    const inputs = wholeInput(
      parts,
      callOf(parts, request, key, [], null),
      new Uint8Array(request.body),
    );
    void checkInBackground(this.checks, [sample], request, inputs, 0);
    return this.#served(true);
  }

  #served(hasCall: boolean): Review {
    this.parts.renewals.noteUse(this.checks, this.key, this.entry.description.storedAtMs);
    return served(this.request, this.scope, hasCall);
  }

  get #size(): number {
    const { api, body } = this.request;
    return embeds(api) ? inputSize(body, { start: 0, end: body.length }) : 0;
  }
}

/** The answer of a call that has computed an entry again. */
export interface FreshAnswer {
  readonly request: CallRequest;
  readonly requestBody: Bytes;
  readonly entry: Answer;
  readonly sentAtMs: number;
  readonly charge: Charge;
}

/** Compares a call's answer with the entry that was due. Returns whether that stays. */
export async function confirmAnswer(
  parts: ProxyParts,
  { request: call, requestBody, entry, sentAtMs, charge }: FreshAnswer,
  old: Answer | null,
): Promise<boolean> {
  const { key, parameters, role, storedAtMs, size } = call.checked!;
  const request = { ...call, api: apiNamed(call.apiName) };
  if (role === "replaced" || old?.description.storedAtMs !== storedAtMs) {
    cancelCheck(parts, call);
    return false;
  }
  const scope = scopeStateOf(parts, request);
  const reading = readingOf(old);
  const checks = checksOf(parts, request, scope, parameters, reading.named, 0, sentAtMs);
  const endsAtMs = parts.sweep.nowMs() + UNATTENDED_MS_MAX;
  const isWanted = (): boolean => parts.sweep.nowMs() < endsAtMs;
  const inputs = wholeInput(parts, call, requestBody);
  const [finding] = await checks.compare({
    samples: [{ storedAtMs, size, role, key, index: 0, old: reading }],
    answers: [readingOf(entry)],
    calls: new SampleCalls(parts, request, inputs, charge, isWanted),
    departure: { atMs: sentAtMs, markedAtMs: request.version.markedAtMs },
    awaited: "forItself",
  });
  // The answer differs from the old vector, so it is of the model after the mark.
  if (finding.verdict === "different") parts.versions.marks.follow(request.version);
  if (!checks.keeps(finding)) return false;
  parts.renewals.noteUse(checks, key, storedAtMs);
  return true;
}

/** Ends the check of a request that makes no call of its own, or whose client has left. */
export function cancelCheck(parts: ProxyParts, call: CallRequest): void {
  const worth = call.checked?.worth ?? null;
  if (worth !== null) scopeStateOf(parts, call).gate.cancel(worth);
}

/** Ends the check of a call whose answer cannot be compared. */
export function failCheck(parts: ProxyParts, call: CallRequest): void {
  if (call.checked !== null && call.checked.worth !== null) scopeStateOf(parts, call).gate.fail();
}

function served({ directives }: CacheableRequest, scope: ScopeState, hasCall: boolean): Review {
  if (!directives.onlyIfCached) scope.noteHit(1, hasCall);
  return hasCall || scope.secondCalls.takeUncounted() ? "spent" : "hit";
}

function readingOf(entry: Answer): Reading {
  return readingWith(entry.description.headers, entry.body, namedBy(entry));
}

function readingWith(headers: readonly Header[], body: Uint8Array, named: string): Reading {
  const type = headerValue(headers, "content-type") ?? "";
  const jsonBytes = jsonLengthOf(headers) || undefined;
  const isBinary = !isComparable({ body, type, jsonBytes });
  return { body, type, jsonBytes, named: isBinary ? UNCOMPARED : named };
}

/** Returns the inputs of a request that is cached whole, and so counts as one. */
function wholeInput(parts: ProxyParts, request: CallRequest, body: Bytes): SampleInputs {
  return {
    count: 1,
    format: request.responseFormat,
    bodyFor: () => body,
    split(answer, _, head): Promise<Reading[] | null> {
      const inspection = new AnswerInspection(parts, request, head);
      const { check } = inspection;
      if (check.hasEvents) check.feed(answer);
      // Faulty vectors are judged like those of a batch.
      const flaw = inspection.findFlaw(answer);
      const isBroken = flaw === "unframed" ||
        flaw === "incomplete" && !embeds(apiNamed(request.apiName));
      return Promise.resolve(isBroken ? null : [readingWith(head.headers, answer, check.named)]);
    },
  };
}
