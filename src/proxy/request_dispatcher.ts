// Classifies an admitted request, and takes it to `AnswerCache` or `InputBatch` if it is cacheable.
// Other requests pass through, and so do those that the two cannot serve.
import type { Engine } from "../engine/engine.ts";
import type { BypassReason } from "../telemetry/table/proxy_rows.ts";
import type { RoutedRequest } from "./admission/request_router.ts";
import { AnswerCache } from "./answers/answer_cache.ts";
import { CallHomes } from "./answers/call_homes.ts";
import { CallRouter } from "./answers/call_router.ts";
import { LISTED } from "./apis/api_table.ts";
import { type Endpoint, pathReason } from "./apis/endpoints.ts";
import { requestDirectives } from "./apis/gateway_directives.ts";
import { classify } from "./apis/request_kind.ts";
import { InputBatch } from "./batches/input_batch.ts";
import { passThrough } from "./calls/pass_through.ts";
import { parseBody } from "./content/body_reader.ts";
import { AnswerKeys, UNPACED_BYTES_MAX } from "./keys/answer_keys.ts";
import type { ProxyAnswer } from "./messages/answer_source.ts";
import { type BodySource, type Bytes, NO_BYTES } from "./messages/body_source.ts";
import { ProxyError } from "./messages/proxy_error.ts";
import type { RequestReport } from "./outcomes/request_report.ts";
import type { CacheableRequest, CacheResult } from "./policy/cacheable_request.ts";
import { mayHaveSideEffects, needsOwnState, RequestPolicy } from "./policy/request_policy.ts";
import type { ServiceParts } from "./service_parts.ts";
import { sentBy } from "./upstream/upstream.ts";

/** What belongs to one client's request from its arrival on. */
type RequestState = Pick<CacheableRequest, "client" | "charge" | "report">;

export class RequestDispatcher {
  readonly #parts: ServiceParts;
  readonly #policy: RequestPolicy;
  readonly #answers: AnswerCache;

  constructor(
    parts: ServiceParts,
    { config, settings, bus, metrics, workerIndex }: Engine["services"],
  ) {
    const homes = new CallHomes(metrics.memory.callHomes, workerIndex);
    this.#parts = parts;
    this.#policy = new RequestPolicy(config, settings);
    this.#answers = new AnswerCache(parts, new CallRouter(parts, bus, homes));
  }

  answer(
    routed: RoutedRequest,
    body: Bytes | BodySource,
    state: RequestState,
  ): Promise<ProxyAnswer> {
    if (!routed.isCached) return this.#passThrough(routed, body, "path", state);
    if (body instanceof Uint8Array) return this.#useCache(routed, body, state);
    return this.#passThrough(routed, body, this.#parts.budget.isSpent ? "memory" : "size", state);
  }

  async #useCache(
    routed: RoutedRequest,
    body: Bytes,
    state: RequestState,
  ): Promise<ProxyAnswer> {
    const { client, charge, report } = state;
    const { pacer, versions, explain, retention, refusedClients } = this.#parts;
    const { target, base, endpoints } = routed;
    const { proxyKeptNames } = this.#policy.config;
    const parsing = parseBody(routed, body, proxyKeptNames, pacer);
    const parsed = parsing instanceof Promise ? await parsing : parsing;
    const directives = requestDirectives(routed.directives, target.headers, parsed, endpoints);
    const kind = classify(endpoints, parsed, (model) => this.#policy.optsIn(model, directives));
    // An upload is only hashed, which waits for its own time slices.
    const scannedBytes = parsed.fields ? body.length : Math.min(body.length, UNPACED_BYTES_MAX);
    const turn = pacer.admit(kind.inputs?.length ?? 0, scannedBytes);
    if (turn !== null) await turn;
    report.model = kind.model;
    const reason = this.#policy.bypassReason(kind, parsed, directives);
    if (reason !== null) return await this.#passThrough(routed, body, reason, state);
    const isStateful = kind.bypass === "stateful";
    const version = versions.of(base, target, kind, !directives.onlyIfCached && !isStateful);
    const isProbe = kind.api.shape !== undefined &&
      !this.#parts.provenPaths.has({ upstream: target, api: kind.api, model: kind.model });
    // Spreading `kind` would be several times slower.
    const request: CacheableRequest = {
      api: kind.api,
      model: kind.model,
      isListed: kind.isListed,
      hasOptedIn: kind.hasOptedIn,
      inputs: kind.inputs,
      labels: kind.labels,
      edits: kind.edits,
      bypass: kind.bypass,
      body,
      fields: parsed.fields,
      content: kind.api.list ? null : parsed.content,
      isProbe,
      needsOwnState: needsOwnState(kind, parsed),
      revalidateMs: retention.revalidateMs(kind, parsed, directives),
      isRefused: !directives.onlyIfCached && refusedClients.has(target, kind.model),
      wasStored: false,
      upstream: sentBy(client, target, mayHaveSideEffects(kind.api, kind.bypass), kind.model),
      version: version instanceof Promise ? await version : version,
      directives,
      charge,
      report,
      client,
    };
    if (!request.version.isKnown) {
      return await this.#passThrough(routed, body, kind.bypass ?? "store", state);
    }
    const former = kind.labels ? await this.#formerFrame(request, endpoints) : null;
    const result = former ??
      await (kind.api.list
        ? new InputBatch(this.#parts, request).answer()
        : this.#answers.answer(request));
    if (result.kind === "answer") return result.answer;
    if (result.kind === "notCached") {
      return notCached(report, explain(request), "the answer is not cached");
    }
    // The reason decides whether the request may be sent twice.
    const cause = result.reason === "store" ? kind.bypass ?? "store" : result.reason;
    return await this.#passThrough(routed, body, cause, state);
  }

  #passThrough(
    routed: RoutedRequest,
    body: Bytes | BodySource,
    reason: BypassReason,
    { client, charge, report }: RequestState,
  ): Promise<ProxyAnswer> {
    const { upstream, versions } = this.#parts;
    const { target, base, directives } = routed;
    const explained = reason === "path" && !routed.isBypassed ? pathReason(target) : reason;
    if (directives.onlyIfCached) {
      if (!(body instanceof Uint8Array)) body.close();
      return Promise.resolve(notCached(report, explained, `it is not cacheable (${reason})`));
    }
    report.settle({ kind: "bypass", cause: reason, reason: explained });
    const isUnrepeatable = body !== NO_BYTES &&
      mayHaveSideEffects(routed.endpoints.at(0)?.api, reason);
    const isClassified = routed.isCached && body instanceof Uint8Array;
    return versions.relay(base, target, body, (presence = client) =>
      passThrough(
        upstream,
        sentBy(client, target, isUnrepeatable, isClassified ? report.model : undefined),
        body,
        charge,
        presence,
      ));
  }

  /** Returns a hit from the releases that cached a frame with an index whole, on a listed path. */
  async #formerFrame(
    frame: CacheableRequest,
    endpoints: readonly Endpoint[],
  ): Promise<CacheResult | null> {
    const listed = endpoints.filter(({ api }) => api === LISTED);
    const { keys, store, pacer } = this.#parts;
    if (listed.length === 0) return null;
    const directives = { ...frame.directives, onlyIfCached: true };
    const whole = { ...frame, ...classify(listed, frame, () => true), directives, revalidateMs: 0 };
    if (directives.refreshes && !frame.directives.onlyIfCached) {
      const wholeKeys = new AnswerKeys(keys, pacer, whole);
      await store.delete([await wholeKeys.current, ...await wholeKeys.allFormer()]);
    }
    const result = await this.#answers.answer(whole);
    return result.kind === "answer" ? result : null;
  }
}

/** Answers a request with `only-if-cached` that would need the model. */
function notCached(report: RequestReport, reason: string, problem: string): ProxyAnswer {
  const error = new ProxyError(
    "notCached",
    `the request has Cache-Control: only-if-cached, but ${problem}`,
  );
  report.settle({ kind: "error", error: error.kind, reason });
  return error.answer;
}
