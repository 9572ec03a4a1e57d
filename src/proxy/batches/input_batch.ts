// Answers one request whose inputs are cached one by one: texts to embed, or rows to predict.
// batch_phases.ts has its phases.
//
// The first call sends the missing inputs that no other batch has claimed. A second one then waits
// for the rest, and sends them if those batches fail. A route that may have side effects never gets
// an input twice.
//
// An answer has to be complete before it can be put in order. While the model sends it slowly, the
// client gets the headers, and a space for each piece that arrives.
import { crc32 } from "node:zlib";
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import { embeds } from "../apis/api.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import { DeferredSource } from "../messages/deferred_source.ts";
import { CrossedClose, ProxyError } from "../messages/proxy_error.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { CacheableRequest, CacheResult } from "../policy/cacheable_request.ts";
import { isOutage, withStaleHint } from "../revalidation/stale_if_error.ts";
import { type BatchAnswer, BatchCall, type BatchMode } from "./batch_call.ts";
import { BatchOutcome } from "./batch_outcome.ts";
import { NEXT_PHASES, OUTPUT_CALLS_MAX, type Phase } from "./batch_phases.ts";
import { BatchProbe } from "./batch_probe.ts";
import { BatchSamples } from "./batch_samples.ts";
import { BatchSlots, type Slot } from "./batch_slots.ts";
import { mayBePositional, withClientPositions } from "./error_positions.ts";
import { findMismatch, type Output } from "./output_entries.ts";
import type { Batch } from "./request_call.ts";

/** The next phase, or the end of the batch. */
type Step = Phase | CacheResult;

/** The estimated memory of an input's key, its slot, and its parts of the answer. */
const INPUT_OVERHEAD_BYTES = 1024;
const UNSPLIT_ENDPOINTS_MAX = 1024;

export class InputBatch implements Batch {
  readonly slots: BatchSlots;
  readonly outcome: BatchOutcome;
  readonly samples: BatchSamples | null;
  /** How the next call sends the missing inputs. */
  #mode: BatchMode;
  /** Whether all outputs are from the upstream's last answer. */
  #isOneAnswer = false;
  #callCount: number = 0;
  /** The discarded outputs, if the call only checks them. */
  #checked: Map<Slot, Output> | null = null;
  /** It resolves before `#work` if the answer is slow. */
  readonly #result = Promise.withResolvers<CacheResult>();
  #work!: Promise<CacheResult>;
  #padded: DeferredSource | null = null;

  constructor(readonly parts: ProxyParts, readonly request: CacheableRequest) {
    this.slots = new BatchSlots(parts, request);
    this.outcome = new BatchOutcome(parts, request, this.slots);
    this.samples = embeds(request.api) || request.revalidateMs > 0
      ? new BatchSamples(parts, request, this.slots.distinct, this.outcome)
      : null;
    this.#mode = request.directives.refreshes ? "replacing" : "missing";
  }

  answer(): Promise<CacheResult> {
    this.#work = this.#run();
    this.#work.then(this.#result.resolve, this.#result.reject);
    return this.#result.promise;
  }

  showProgress(headers: Header[] | null): void {
    if (this.#padded !== null) return this.#padded.pad();
    const { outcome, request: { charge, client } } = this;
    const pending = this.#work.then((result) => result.kind === "answer" ? result.answer : null);
    outcome.anticipate(headers === null && outcome.bill.envelope === null);
    charge.keepFor(this.#work);
    this.#padded = new DeferredSource(pending, () => client.leave());
    const answer = { status: 200, headers: headers ?? outcome.headers, body: this.#padded };
    this.#result.resolve({ kind: "answer", answer });
  }

  async #run(): Promise<CacheResult> {
    let step: Step = "lookUp";
    try {
      while (typeof step === "string") {
        const phase: Phase = step;
        const next = this.#enter(phase);
        // Most phases of a hit need no promise.
        step = next instanceof Promise ? await next : next;
        if (typeof step === "string" && !NEXT_PHASES[phase].includes(step)) {
          throw new Error(`a batch cannot go from the phase ${phase} to ${step}`);
        }
      }
    } finally {
      this.samples?.finish();
    }
    this.request.charge.endReserve();
    return step;
  }

  #enter(phase: Phase): Promise<Step> | Step {
    switch (phase) {
      case "lookUp":
        return this.#lookUp();
      case "choose": {
        const unfit = this.samples?.choose() ?? [];
        return Array.isArray(unfit) ? this.#choose(unfit) : unfit.then((it) => this.#choose(it));
      }
      case "call":
        return this.#call();
      case "verify":
        return this.#verify() ?? (this.samples?.drawAudit() ? this.#audit() : "assemble");
      case "assemble":
        this.samples?.noteHits();
        return { kind: "answer", answer: this.outcome.assemble() };
    }
  }

  async #lookUp(): Promise<Step> {
    const { directives, charge, inputs } = this.request;
    if (!await charge.reserve(0)) return this.#passThrough("memory");
    charge.add(inputs!.length * INPUT_OVERHEAD_BYTES);
    await this.slots.hash();
    const refusal = directives.refreshes ? null : await this.slots.read(this.slots.distinct, true);
    charge.endReserve();
    const isRevoked = this.request.isRefused && refusal === null &&
      this.slots.missing().length === 0;
    if (refusal === null && !isRevoked) return "choose";
    // Other requests need this memory while the model computes.
    charge.freeBlocks();
    return this.#passThrough(refusal ?? "revoked");
  }

  /** Discards the cached outputs that cannot be served, so that they count as missing. */
  #choose(unfit: readonly Slot[]): Step {
    const { slots, outcome, parts, request: { api, directives, charge } } = this;
    const checked = this.samples?.isOnlyCheck ? new Map(unfit.map((it) => [it, it.output!])) : null;
    slots.discard(unfit);
    if (slots.missing().length === 0) return "verify";
    // If the cached outputs are of two models, one call can send all inputs.
    if (!outcome.hasCalled && findMismatch(slots.present(), api) !== null) return "verify";
    if (directives.onlyIfCached) return { kind: "notCached" };
    // The answer to the whole batch replaces its cached outputs too.
    if (unfit.length === 0 && !parts.provenPaths.allowsParts(this.request)) {
      slots.discard(slots.distinct);
    }
    if (!outcome.hasCalled && slots.missing().length === slots.distinct.length) {
      outcome.cause = directives.refreshes ? "request" : "miss";
      // An answer to some inputs that cannot be split is useless, and would cost a second call.
      const isUnsplit = this.#mode === "missing" && parts.unsplitEndpoints.has(this.#endpoint);
      const isOwnRequest = unfit.length > 0 && !embeds(api);
      if (isUnsplit || isOwnRequest && this.#mode === "missing") this.#mode = "original";
    }
    this.#checked = checked;
    if (checked === null || parts.retention.staleMs(directives) === 0) slots.dropCached();
    parts.budget.endTurn(charge);
    return "call";
  }

  async #call(): Promise<Step> {
    const { slots } = this;
    // A path that has entries was proven before, and a check sends its request unchanged too.
    if (this.request.isProbe && this.#checked === null) {
      return await new BatchProbe(this).result.promise;
    }
    this.#callCount++;
    const isLast = this.#callCount >= OUTPUT_CALLS_MAX;
    if (isLast) slots.discard(slots.distinct);
    const call = new BatchCall(this, isLast ? "replacing" : this.#mode);
    this.#mode = "missing";
    let answer: BatchAnswer | null;
    try {
      answer = await this.#answerOf(call);
    } catch (error) {
      if (!(error instanceof ProxyError) || !isOutage(error.status)) throw error;
      if (await this.#recover(error.status)) return "verify";
      throw this.#checked === null || error instanceof CrossedClose ? error : withStaleHint(error);
    }
    if (answer?.envelope === null) {
      if (!await this.#recover(answer.status)) return await this.#leaveUnsplit(answer);
      if ("next" in answer.body) answer.body.close();
      return "verify";
    }
    if (isLast) return "assemble";
    if (slots.missing().length > 0) return "call";
    const refusal = await slots.readDropped();
    if (refusal !== null) return this.#passThrough(refusal);
    return slots.missing().length > 0 ? "call" : "choose";
  }

  /** Notes a call that has failed. Returns whether the checked outputs stand in for its error. */
  async #recover(status: number): Promise<boolean> {
    const { slots, samples, outcome } = this;
    samples?.noteFailure();
    const checked = this.#checked;
    const hasFresh = slots.distinct.some(({ isComputed }) => isComputed);
    if (checked === null || hasFresh || !isOutage(status)) return false;
    if (!await samples!.allowsStale([...checked.values(), ...slots.present()])) return false;
    slots.restore(checked);
    for (const slot of checked.keys()) outcome.audited.add(slot);
    this.#isOneAnswer = false;
    outcome.hasCalled = false;
    outcome.reason = null;
    outcome.isStale = true;
    return true;
  }

  /** Returns null if the outputs are of one model. Otherwise they are all computed again. */
  #verify(): Step | null {
    const { slots, request, parts: { versions, log, provenPaths } } = this;
    if (this.#isOneAnswer) return null;
    const isCurrent = !this.outcome.hasCalled || versions.isCurrent(request);
    const mismatch = findMismatch(slots.present(), request.api);
    if (isCurrent && mismatch === null) return null;
    if (isCurrent) {
      const [{ key }] = slots.distinct;
      const prefix = key.slice(0, key.lastIndexOf(":") + 1);
      log.warnOnce(
        `the proxy found outputs ${mismatch} under one name, and computes such batches again; ` +
          `after a change, remove the old outputs with DELPREFIX ${prefix}`,
      );
      this.samples?.takeWidths();
    }
    if (!slots.distinct.some((slot) => slots.maySend(slot))) {
      if (mismatch === null) return null;
      // The makers' servers have no side effects.
      if (!provenPaths.allowsParts(request)) throw this.#rejectParts("are of two models");
      provenPaths.suspend(request);
      slots.allowResending();
    }
    slots.discard(slots.distinct);
    this.#mode = "replacing";
    return "choose";
  }

  async #audit(): Promise<Step> {
    const { hasWaited, wrong } = await this.samples!.audit();
    this.slots.discard(wrong);
    return hasWaited ? "choose" : "assemble";
  }

  /** Returns null if other calls have computed the missing outputs. */
  async #answerOf(call: BatchCall): Promise<BatchAnswer | null> {
    this.outcome.hasCalled = true;
    const answer = await call.result.promise;
    this.#isOneAnswer = answer !== null && answer.sent.length >= this.slots.distinct.length;
    if (answer?.envelope) this.parts.unsplitEndpoints.delete(this.#endpoint);
    return answer;
  }

  /** Ends the sequence after an error, or an answer that lacks the API's shape. */
  #leaveUnsplit(unsplit: BatchAnswer): Step {
    const { slots, request: { api, upstream }, parts: { unsplitEndpoints } } = this;
    const { status, body, sent } = unsplit;
    // In OpenAI's format such an answer is a passing fault, not another API on the same path.
    const isOdd = status === 200 && !("next" in body) && !api.list!.isIndexed;
    if (isOdd && unsplitEndpoints.size < UNSPLIT_ENDPOINTS_MAX) {
      unsplitEndpoints.add(this.#endpoint);
    }
    const isForAll = sent.length === slots.ordered.length || !mayBePositional(status);
    if (!isForAll && (status === 200 || !upstream.isUnrepeatable)) {
      if ("next" in body) body.close();
      if (upstream.isUnrepeatable) throw this.#rejectParts("do not all have the API's shape");
      return this.#passThrough("answer");
    }
    this.outcome.settle(false);
    const answer = isForAll ? unsplit : withClientPositions(unsplit, slots.ordered);
    return { kind: "answer", answer };
  }

  /** Stops splitting batches, and returns this one's error. `cause` completes "its answers". */
  #rejectParts(cause: string): ProxyError {
    this.parts.provenPaths.suspend(this.request);
    return new ProxyError(
      "upstreamFailed",
      `the model server got this batch in parts, and its answers ${cause}; ` +
        "a retry is forwarded unchanged",
    );
  }

  /** Passes the request through, or sends it unchanged if it is too late for that. */
  #passThrough(reason: BypassReason): Step {
    const { slots } = this;
    const isPossible = this.#padded === null && slots.distinct.every((slot) => slots.maySend(slot));
    if (isPossible) return { kind: "bypass", reason };
    this.#mode = "original";
    return "call";
  }

  get #endpoint(): number {
    return crc32(`${this.request.report.path} ${this.request.model}`);
  }
}
