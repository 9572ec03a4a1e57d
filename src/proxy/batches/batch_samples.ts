// The samples among a batch's cached outputs: chooses, compares and audits them. It changes no slot,
// but returns those that the batch has to discard.
//
// Blocking checks and outputs in doubt count as missing, so they share the batch's call with its new
// inputs. That call takes an audit along, and at least the oldest cached input, whose comparison keeps
// the batch from mixing two models. A batch without a call has its audit in the background.
import { embeds } from "../apis/api.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { AUDIT_WAIT_MS_MAX, checkInBackground, isWrong } from "../revalidation/background_check.ts";
import type { StoredEntry } from "../revalidation/check_coverage.ts";
import { UNATTENDED_MS_MAX } from "../revalidation/check_gate.ts";
import { type Checks, latestDateMs } from "../revalidation/checks.ts";
import { inputSize } from "../revalidation/input_size.ts";
import { isQuotaLow } from "../revalidation/rate_limits.ts";
import { needsGate, passes, type Sample, type SampleRole } from "../revalidation/sample.ts";
import { SampleCalls } from "../revalidation/sample_calls.ts";
import type { ScopeState } from "../revalidation/scope_state.ts";
import {
  checksOf,
  freshSinceMs,
  parametersOf,
  scopeStateOf,
  unauditedSinceMs,
} from "../revalidation/subjects.ts";
import { usableVectors } from "../revalidation/vector_match.ts";
import { BatchInputs, readingOf } from "./batch_inputs.ts";
import type { BatchOutcome } from "./batch_outcome.ts";
import { SAMPLED_CALLS_MAX } from "./batch_phases.ts";
import type { Slot } from "./batch_slots.ts";
import type { Output } from "./output_entries.ts";

interface CachedOutput extends StoredEntry {
  readonly index: number;
}

/** The outputs that are examined before other clients get a turn. */
const OUTPUTS_PER_STEP = 128;
const WIDTHS_MAX = 4;
/** Only a request with this many vectors of over a day waits for its audit, as an indexing job has. */
const WAITING_INPUTS_MIN = 16;

export class BatchSamples {
  /** Null until an output needs them. They are those of one model's name. */
  checks: Checks | null = null;
  /** Whether the last choice has discarded outputs only to get their warranty. */
  isOnlyCheck: boolean = false;
  /** The cached inputs that the batch's call takes along. They cause no call by themselves. */
  along: readonly Slot[] = [];
  readonly scope: ScopeState;
  #named: string = "";
  /** The samples that await the answer of the batch's own call. */
  readonly #pending = new Map<Slot, Sample>();
  /** The outputs for the call in the background. */
  #background = new Map<CachedOutput, SampleRole>();
  #parameters: string | null = null;
  readonly #parametersOf = (): string => {
    this.#parameters ??= parametersOf(this.parts, this.request, this.outcome.slots.restHash);
    return this.#parameters;
  };
  /** As of the request's arrival. Outputs that grow old during its calls need no check. */
  readonly #freshSinceMs: number;
  /** It becomes 0 with the request's one draw. */
  #unauditedSinceMs: number;
  /** It counts from the arrival, so that a request that was slow anyway gets no slower. */
  readonly #waitsUntilMs: number;
  /** The calls that may yet have samples. After them, doubtful outputs are simply replaced. */
  #callsLeft = SAMPLED_CALLS_MAX;
  #hasMismatch = false;
  /** Whether a comparison has not confirmed its output. */
  #isUnconfirmed = false;
  /** The worth of a check that has begun at the gate, if nothing else is going to end it. */
  #heldWorth: number | null = null;

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly slots: readonly Slot[],
    readonly outcome: BatchOutcome,
  ) {
    this.scope = scopeStateOf(parts, request);
    this.#freshSinceMs = freshSinceMs(parts, request);
    this.#unauditedSinceMs = unauditedSinceMs(parts, request);
    this.#waitsUntilMs = parts.sweep.nowMs() + AUDIT_WAIT_MS_MAX;
  }

  /**
   * Returns the slots that have to be computed again. It needs no promise if all have a warranty.
   */
  choose(): Promise<Slot[]> | Slot[] {
    const unfit = this.#chooseUnfit();
    return Array.isArray(unfit) ? this.#takeAlong(unfit) : unfit.then((it) => this.#takeAlong(it));
  }

  #chooseUnfit(): Promise<Slot[]> | Slot[] {
    const { slots, request: { api, version }, parts: { versions: { marks } } } = this;
    this.isOnlyCheck = false;
    this.finish();
    for (const slot of this.#pending.keys()) if (slot.output !== null) this.#pending.delete(slot);
    const discarded = this.outcome.hasCalled ? [] : this.#takeOtherWidth();
    if (marks.timeOf(version) !== version.markedAtMs) {
      // Another request has found a mismatch, so the answers may be of the model before it.
      const computed = slots.filter(({ isComputed }) => isComputed);
      // The verification then asks for all inputs in one call, unless it has such an answer.
      if (computed.length === slots.length || computed.length > 0 && this.#callsLeft <= 0) {
        return [];
      }
      for (const slot of computed) discarded.push(slot);
      marks.follow(version);
    }
    const freshSinceMs = this.#freshSinceMs + this.scope.leadMs(this.#modelMs);
    // A doubt about rows sets no mark.
    const sinceMs = this.#isUnconfirmed && !embeds(api)
      ? Infinity
      : Math.max(freshSinceMs, version.markedAtMs + 1);
    const latestMs = latestDateMs(this.parts, this.request);
    const first = slots.find((slot) => isOutside(slot, sinceMs, latestMs));
    if (first === undefined) {
      return this.scope.secondCalls.wantsRepeat ? this.#chooseRepeat() : discarded;
    }
    const timesMs: number[] = [];
    for (const slot of slots) {
      if (isOutside(slot, sinceMs, latestMs) && timeOf(slot) !== timesMs.at(-1)) {
        timesMs.push(timeOf(slot));
      }
    }
    if (this.#checksFor(first).holds(timesMs)) return discarded;
    return this.#chooseOld(sinceMs, new Set(discarded));
  }

  /** Chooses the audit's inputs if the batch calls the model anyway. Returns `unfit`. */
  #takeAlong(unfit: Slot[]): Slot[] {
    const { slots, outcome, parts: { audits, retention }, request } = this;
    this.along = [];
    if (unfit.length === 0 && slots.every(({ output }) => output !== null)) return unfit;
    const { model, directives, revalidateMs } = request;
    const isOff = audits.share === 0 || revalidateMs === 0 || directives.onlyIfCached;
    if (isOff || outcome.hasCalled) return unfit;
    const discarded = new Set(unfit);
    const untilMs = retention.hasChosenAge(model, directives) ? this.#freshSinceMs : Infinity;
    const cached = [...slots.keys()]
      .filter((index) => isBefore(slots[index], untilMs) && !discarded.has(slots[index]));
    if (cached.length === 0) return unfit;
    const oldest = cached.reduce((a, b) => timeOf(slots[b]) < timeOf(slots[a]) ? b : a);
    const hasSamples = this.#pending.size > 0;
    if (!(hasSamples ? this.checks! : this.#checksFor(slots[oldest])).takesAlong) return unfit;
    const drawn = this.#draw(cached.filter((index) => namedBy(slots[index]) === this.#named));
    const along = new Set(hasSamples ? drawn : [oldest, ...drawn]);
    this.along = [...along].map((index) => this.#take(this.#outputAt(index), "audit"));
    return unfit;
  }

  /** Takes a sample of each width, before a mixed batch is computed again. */
  takeWidths(): void {
    const indexes = new Map<number, number>();
    this.slots.forEach(({ output }, index) => {
      if (output !== null && indexes.size < WIDTHS_MAX) indexes.getOrInsert(widthOf(output), index);
    });
    if (indexes.size < 2 || !embeds(this.request.api)) return;
    indexes.forEach((index) => this.#take(this.#outputAt(index), "width"));
  }

  /** Compares the samples among a call's outputs. Returns the keys whose entries stay. */
  async compare(
    outputs: ReadonlyMap<Slot, Output>,
    sentAtMs: number,
    headers: readonly Header[],
  ): Promise<ReadonlySet<string>> {
    const { parts, request, slots } = this;
    const { api, version, charge, client } = request;
    const samples = [...this.#pending.values()].filter(({ index }) => outputs.has(slots[index]));
    const keptKeys = new Set<string>();
    const [first] = outputs.values();
    if (embeds(api)) parts.widths.note(version.scope, widthOf(first), this.#parametersOf);
    if (samples.length > 0) {
      const checks = this.checks!;
      const hasOthers = slots.some(({ isComputed }) => !isComputed);
      const endsAtMs = parts.sweep.nowMs() + UNATTENDED_MS_MAX;
      const isWanted = (): boolean =>
        embeds(api) ? !client.hasLeft : parts.sweep.nowMs() < endsAtMs;
      if (samples.some(needsGate)) this.#heldWorth = null;
      if (this.along.length > 0 && isQuotaLow(headers)) {
        parts.audits.pause("audits", version.scope.id);
      }
      const findings = await checks.compare({
        samples,
        answers: samples.map(({ index }) => readingOf(request, outputs.get(slots[index])!)),
        calls: new SampleCalls(parts, request, this.#inputsOf(request), charge, isWanted),
        departure: { atMs: sentAtMs, markedAtMs: version.markedAtMs },
        awaited: hasOthers ? "forOthers" : "forItself",
      });
      findings.forEach((finding, i) => {
        const { index, key, role, storedAtMs } = samples[i];
        this.#pending.delete(slots[index]);
        this.#hasMismatch ||= finding.verdict === "different";
        this.#isUnconfirmed ||= !passes(finding);
        // Further samples would prove as little.
        const isVain = finding.verdict === "renamed" || finding.verdict === "unknown";
        if (isVain && role !== "width") this.#callsLeft = 0;
        if (!checks.keeps(finding)) return;
        keptKeys.add(slots[index].key);
        parts.renewals.noteUse(checks, key, storedAtMs);
      });
      const widths = findings.filter(({ role }) => role === "width");
      const isVarying = widths.length > 0 && !widths.some(isWrong);
      if (isVarying) parts.widths.noteVarying(version.scope);
    }
    if (this.#hasMismatch) this.outcome.reason = "changed";
    // The answer differs from the old vectors, so it is of the model after the mark.
    if (this.#hasMismatch) parts.versions.marks.follow(version);
    return keptKeys;
  }

  /** Draws the outputs to audit, unless a check is due in the background. Returns whether there are any. */
  drawAudit(): boolean {
    const { slots, outcome, request: { upstream } } = this;
    if (this.#background.size > 0) return true;
    // A batch gets no more calls than a direct connection would make.
    if (this.checks === null || outcome.hasCalled || outcome.isStale) return false;
    const drawn = this.#draw(slots.keys());
    if (drawn.length === 0) return false;
    for (const index of upstream.isUnrepeatable ? slots.keys() : drawn) {
      this.#background.set(this.#outputAt(index), "audit");
    }
    return true;
  }

  /** Starts the call in the background. Returns the slots that are known to be wrong. */
  async audit(): Promise<{ hasWaited: boolean; wrong: Slot[] }> {
    const { parts: { budget }, request, slots, outcome } = this;
    const checks = this.checks!;
    const chosen = [...this.#background].sort(([a], [b]) => a.index - b.index);
    const samples = chosen.map(([output, role]) => this.#sampleOf(output, role));
    const { dayOldBeforeMs } = checks.warranty;
    const waits =
      slots.filter((slot) => isBefore(slot, dayOldBeforeMs)).length >= WAITING_INPUTS_MIN &&
      (samples[0].role === "audit" || checks.warranty.isValid);
    const inputs = this.#inputsOf({ ...request, body: new Uint8Array(request.body) });
    this.#background.clear();
    this.#heldWorth = null;
    for (const { index } of samples) outcome.audited.add(slots[index]);
    budget.endTurn(request.charge);
    const untilMs = waits ? this.#waitsUntilMs : 0;
    const findings = await checkInBackground(checks, samples, request, inputs, untilMs);
    if (findings === null) return { hasWaited: waits, wrong: [] };
    if (!outcome.hasCalled) outcome.reason = "audit";
    const wrong = chosen.filter((_, i) => isWrong(findings[i]));
    return { hasWaited: true, wrong: wrong.map(([output]) => this.#take(output, "doubted")) };
  }

  /** Ends the check whose call has failed. */
  noteFailure(): void {
    if (this.#heldWorth !== null) this.scope.gate.fail();
    this.#heldWorth = null;
  }

  /** Returns whether these outputs may stand in for an error of the model. */
  allowsStale(outputs: readonly Output[]): Promise<boolean> {
    const entries = outputs.map(({ description: { storedAtMs } }) => ({ storedAtMs, size: 0 }));
    return this.checks!.allowsStale(entries, this.parts.retention.staleMs(this.request.directives));
  }

  /** Ends a check that has not taken place. Call it when the batch has ended, in any way. */
  finish(): void {
    if (this.#heldWorth !== null) this.scope.gate.cancel(this.#heldWorth);
    this.#heldWorth = null;
  }

  /** Notes the cached outputs that are served. */
  noteHits(): void {
    const { checks, outcome, parts: { renewals } } = this;
    if (outcome.isStale) return;
    let count = 0;
    for (const slot of this.slots) {
      if (slot.isComputed) continue;
      count++;
      if (checks !== null) renewals.noteUse(checks, slot.storedKey, timeOf(slot));
    }
    if (count === 0 || this.request.directives.onlyIfCached) return;
    this.scope.noteHit(count, outcome.hasCalled || outcome.audited.size > 0);
  }

  async #chooseOld(sinceMs: number, discarded: Set<Slot>): Promise<Slot[]> {
    const { slots, outcome, request: { api, client, directives: { onlyIfCached } } } = this;
    const checks = this.checks!;
    const maySample = this.#callsLeft > 0;
    const needsCall = discarded.size > 0 || slots.some(({ output }) => output === null);
    // A check of rows may take the young ones too.
    const untilMs = embeds(api) ? sinceMs : Infinity;
    const latestMs = latestDateMs(this.parts, this.request);
    const outputs: CachedOutput[] = [];
    await this.parts.pacer.forEach(slots, OUTPUTS_PER_STEP, (slot, index) => {
      // The verification finds the outputs of another model.
      if (
        !isOutside(slot, untilMs, latestMs) || discarded.has(slot) || namedBy(slot) !== this.#named
      ) return;
      // What the batch has computed needs no check, but a later mismatch puts it in doubt.
      const isSettled = slot.isComputed && (!maySample || checks.trusts(timeOf(slot)));
      if (!isSettled) outputs.push(this.#outputAt(index));
    });
    const ownCall = outcome.hasCalled ? "made" : needsCall ? "needed" : "none";
    const limits = { ownCall, maySample, onlyIfCached, client } as const;
    let choice = await checks.choose(outputs, limits);
    while (choice.call === "waited") choice = await checks.choose(outputs, limits);
    const { state, call, roles, worth, isOnlyCheck } = choice;
    this.#heldWorth = worth;
    // An entry without a warranty gets a check instead of an audit.
    if (state !== "held" && call !== "blocking") this.#unauditedSinceMs = 0;
    if (call === "background") this.#background = roles as Map<CachedOutput, SampleRole>;
    else for (const [output, role] of roles) discarded.add(this.#take(output, role));
    if (discarded.size > 0) this.#callsLeft--;
    this.isOnlyCheck = isOnlyCheck;
    return [...discarded];
  }

  /** Returns those of these slots' indexes that the request's one audit takes. */
  #draw(indexes: Iterable<number>): number[] {
    const { parts: { audits, budget }, request: { upstream, version }, slots } = this;
    const old: number[] = [];
    for (const index of indexes) {
      if (isBefore(slots[index], this.#unauditedSinceMs)) old.push(index);
    }
    this.#unauditedSinceMs = 0;
    if (old.length === 0) return old;
    const candidates = upstream.isUnrepeatable ? old.slice(0, 1) : old;
    const drawn = audits.draw(candidates, version.scope, budget.isSpent);
    return drawn.length > 0 && this.checks!.allowsAudit(timeOf(slots[drawn[0]])) ? drawn : [];
  }

  /** The time that the model has once taken for the batch's outputs. */
  get #modelMs(): number {
    let sumMs = 0;
    for (const { output } of this.slots) sumMs += output?.description.modelMs ?? 0;
    return sumMs;
  }

  async #chooseRepeat(): Promise<Slot[]> {
    const { slots } = this;
    if (slots.some(({ output, isComputed }) => output === null || isComputed)) return [];
    const outputs = slots.map((_, index) => this.#outputAt(index));
    if (await this.#checksFor(slots[0]).takeRepeat(outputs)) {
      for (const output of outputs) this.#background.set(output, "repeat");
    }
    return [];
  }

  /** Takes a dense vector as a sample if the model's latest had another width. */
  #takeOtherWidth(): Slot[] {
    const { request, parts: { widths } } = this;
    const index = this.slots.findIndex(({ output }) => output !== null);
    const output = this.slots[index]?.output;
    const isSuspect = output && !request.directives.onlyIfCached &&
      widths.contradicts(request.version.scope, widthOf(output), this.#parametersOf) &&
      usableVectors(readingOf(request, output).body, vectorFormat(request)) !== null;
    if (!isSuspect) return [];
    this.outcome.reason ??= "check";
    return [this.#take(this.#outputAt(index), "width")];
  }

  #take(output: CachedOutput, role: SampleRole | "replaced"): Slot {
    const slot = this.slots[output.index];
    if (this.checks === null) this.#checksFor(slot);
    if (role === "check" || role === "replaced" && this.#callsLeft <= 0) {
      this.outcome.reason ??= "check";
    } else if (role !== "width" && role !== "audit") this.outcome.reason = "changed";
    if (role !== "replaced") this.#pending.set(slot, this.#sampleOf(output, role));
    return slot;
  }

  #sampleOf(cached: CachedOutput, role: SampleRole): Sample {
    const { output, storedKey: key } = this.slots[cached.index];
    const old = readingOf(this.request, output!);
    // The new output is copied too.
    this.request.charge.add(2 * old.body.length);
    return { ...cached, role, key, old };
  }

  #outputAt(index: number): CachedOutput {
    const { api, body, inputs } = this.request;
    const slot = this.slots[index];
    const size = embeds(api) ? inputSize(body, inputs![slot.position]) : 0;
    return { index, storedAtMs: timeOf(slot), size };
  }

  #inputsOf(request: CacheableRequest): BatchInputs {
    return new BatchInputs(this.parts, request, this.slots, this.outcome.bill);
  }

  #checksFor(slot: Slot): Checks {
    if (this.checks === null || namedBy(slot) !== this.#named) {
      this.#named = namedBy(slot);
      this.checks = checksOf(
        this.parts,
        this.request,
        this.scope,
        this.#parametersOf(),
        this.#named,
        this.#modelMs,
      );
    }
    return this.checks;
  }
}

function isBefore(slot: Slot, unixMs: number): boolean {
  return slot.output !== null && timeOf(slot) < unixMs;
}

/** Whether an output is old, or dated in the future. */
function isOutside(slot: Slot, sinceMs: number, latestMs: number): boolean {
  return slot.output !== null && (timeOf(slot) < sinceMs || timeOf(slot) > latestMs);
}

function timeOf({ output }: Slot): number {
  return output!.description.storedAtMs;
}

function namedBy({ output }: Slot): string {
  return output!.description.model;
}

/** Returns 0 if the entry does not say. */
function widthOf({ description }: Output): number {
  return description.width ?? description.length ?? 0;
}
