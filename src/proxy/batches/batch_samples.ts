// The samples among a batch's cached vectors: chooses, compares and audits them. It changes no slot,
// but returns those that the batch has to discard.
//
// Checks and vectors in doubt count as missing, so they share the batch's call with its new inputs.
// An audit comes last and has a call of its own, because further inputs could make that one fail.
import { shortLived } from "../../runtime/short_lived.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { StoredVector } from "../retention/check_coverage.ts";
import { inputSize } from "../retention/input_size.ts";
import type { Sample, SampleRole } from "../retention/sample.ts";
import { SampleCalls } from "../retention/sample_calls.ts";
import { AUDIT_WAIT_MS_MAX, runAudit, unauditedSinceMs } from "../retention/vector_audit.ts";
import { freshSinceMs, subjectOf, VectorChecks } from "../retention/vector_checks.ts";
import { usableVectors } from "../retention/vector_match.ts";
import { answerWith, BatchInputs } from "./batch_inputs.ts";
import type { BatchOutcome } from "./batch_outcome.ts";
import { SAMPLED_CALLS_MAX } from "./batch_phases.ts";
import type { Slot } from "./batch_slots.ts";
import type { Output } from "./output_entries.ts";

interface CachedVector extends StoredVector {
  readonly index: number;
}

/** The vectors that are examined before other clients get a turn. */
const VECTORS_PER_STEP = 128;
const WIDTHS_MAX = 4;
/** A request with fewer old inputs, such as a search, never waits for its audit. */
const WAITING_INPUTS_MIN = 16;

export class BatchSamples {
  /** Null until a vector needs them. */
  checks: VectorChecks | null = null;
  /** The samples that await the model's answer. */
  readonly #pending = new Map<Slot, Sample>();
  readonly #subject = shortLived((): string => subjectOf(this.parts, this.request));
  /** As of the request's arrival. Vectors that grow old during its calls need no check. */
  readonly #freshSinceMs: number;
  /** It becomes 0 with the request's one draw. */
  #unauditedSinceMs: number;
  /** It counts from the arrival, so that a request that was slow anyway gets no slower. */
  readonly #waitsUntilMs: number;
  /** The calls that may yet have samples. After them, doubtful vectors are simply replaced. */
  #callsLeft = SAMPLED_CALLS_MAX;
  #hasMismatch = false;

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly slots: readonly Slot[],
    readonly outcome: BatchOutcome,
  ) {
    this.#freshSinceMs = freshSinceMs(parts, request);
    this.#unauditedSinceMs = unauditedSinceMs(parts, request);
    this.#waitsUntilMs = parts.sweep.nowMs() + AUDIT_WAIT_MS_MAX;
  }

  /** Returns the slots whose outputs cannot be served. It needs no promise if all vectors are young. */
  choose(): Promise<Slot[]> | Slot[] {
    const { slots, request: { version }, parts: { versions: { marks } } } = this;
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
    const sinceMs = Math.max(this.#freshSinceMs, version.markedAtMs + 1);
    const hasOld = slots.some((slot) => isBefore(slot, sinceMs));
    return hasOld ? this.#chooseOld(sinceMs, new Set(discarded)) : discarded;
  }

  /** Takes a sample of each width, before a mixed batch is computed again. */
  takeWidths(): void {
    const indexes = new Map<number, number>();
    this.slots.forEach(({ output }, index) => {
      if (output !== null && indexes.size < WIDTHS_MAX) indexes.getOrInsert(widthOf(output), index);
    });
    if (indexes.size > 1) indexes.forEach((index) => this.#take(this.#vectorAt(index), "width"));
  }

  /** Compares the samples among the slots that a call has computed. Returns the keys whose entries stay. */
  async compare(computed: readonly Slot[]): Promise<ReadonlySet<string>> {
    const { parts, request, slots } = this;
    const { version, charge, client } = request;
    const samples = [...this.#pending.values()].filter(({ index }) => slots[index].isComputed);
    const keptKeys = new Set<string>();
    parts.widths.note(version.scope, widthOf(computed[0].output!), this.#subject);
    if (samples.length > 0) {
      const calls = new SampleCalls(parts, request, this.#inputsIn(request.body), charge, () => {
        return !client.hasLeft;
      });
      const answers = samples.map(({ index }) => answerWith(request, slots[index].output!));
      const checks = await this.#readChecks();
      const findings = await checks.compare(samples, answers, calls, version.markedAtMs);
      const renew = checks.renewer();
      findings.forEach((finding, i) => {
        const { index, key, role, storedAtMs } = samples[i];
        this.#pending.delete(slots[index]);
        this.#hasMismatch ||= finding.verdict === "different";
        // Further samples would prove as little.
        if (finding.verdict === "unknown" && role !== "width") this.#callsLeft = 0;
        if (!checks.keeps(finding)) return;
        keptKeys.add(slots[index].key);
        renew(key, storedAtMs);
      });
      const widths = findings.filter(({ role }) => role === "width");
      const isVarying = widths.length > 0 && !widths.some(({ hasOtherWidth }) => hasOtherWidth);
      if (isVarying) parts.widths.noteVarying(version.scope);
    }
    if (this.#hasMismatch) {
      this.outcome.reason = "changed";
      // The answer differs from the old vectors, so it is of the model after the mark.
      parts.versions.marks.follow(version);
    }
    return keptKeys;
  }

  get isAuditDue(): boolean {
    return this.slots.some((slot) => this.#isAuditable(slot));
  }

  /** May audit some old vectors. Returns the slots that are known to be wrong. */
  async audit(): Promise<{ hasWaited: boolean; wrong: Slot[] }> {
    const { parts: { audits, budget }, request, slots, outcome } = this;
    const checks = await this.#readChecks();
    const old = [...slots.keys()].filter((index) => this.#isAuditable(slots[index]));
    const drawn = audits.draw(old, request.version.scope, budget.isSpent);
    const vectors = drawn.map((index) => this.#vectorAt(index));
    this.#unauditedSinceMs = 0;
    if (vectors.length === 0) return { hasWaited: false, wrong: [] };
    const samples = vectors.map((vector) => this.#sampleOf(vector, "audit"));
    const untilMs = old.length < WAITING_INPUTS_MIN ? 0 : this.#waitsUntilMs;
    const inputsIn = (body: Bytes): BatchInputs => this.#inputsIn(body);
    for (const { index } of vectors) outcome.audited.add(slots[index]);
    budget.endTurn(request.charge);
    const findings = await runAudit(checks, samples, request, inputsIn, untilMs);
    if (findings === null) return { hasWaited: untilMs > 0, wrong: [] };
    if (!outcome.hasCalled) outcome.reason = "audit";
    const wrong = vectors.filter((_, i) => findings[i].verdict === "different");
    return { hasWaited: true, wrong: wrong.map((vector) => this.#take(vector, "doubted")) };
  }

  async #chooseOld(sinceMs: number, discarded: Set<Slot>): Promise<Slot[]> {
    const checks = await this.#readChecks();
    const maySample = this.#callsLeft > 0;
    const vectors: CachedVector[] = [];
    await this.parts.pacer.forEach(this.slots, VECTORS_PER_STEP, (slot, index) => {
      if (!isBefore(slot, sinceMs) || discarded.has(slot)) return;
      // What the batch has computed needs no check, but a later mismatch puts it in doubt.
      const isSettled = slot.isComputed && (!maySample || checks.trusts(timeOf(slot)));
      if (!isSettled) vectors.push(this.#vectorAt(index));
    });
    const choice = await checks.choose(vectors, maySample);
    for (const [vector, role] of choice) discarded.add(this.#take(vector, role));
    if (discarded.size > 0) this.#callsLeft--;
    return [...discarded];
  }

  /** Takes a dense vector as a sample if the model's latest had another width. */
  #takeOtherWidth(): Slot[] {
    const { request, parts: { widths } } = this;
    const index = this.slots.findIndex(({ output }) => output !== null);
    const output = this.slots[index]?.output;
    const isSuspect = output && !request.directives.onlyIfCached &&
      widths.contradicts(request.version.scope, widthOf(output), this.#subject) &&
      usableVectors(answerWith(request, output), vectorFormat(request)) !== null;
    if (!isSuspect) return [];
    this.outcome.reason ??= "check";
    return [this.#take(this.#vectorAt(index), "width")];
  }

  #take(vector: CachedVector, role: SampleRole | "replaced"): Slot {
    const slot = this.slots[vector.index];
    if (role === "check" || role === "replaced" && this.#callsLeft <= 0) {
      this.outcome.reason ??= "check";
    } else if (role !== "width") this.outcome.reason = "changed";
    if (role !== "replaced") this.#pending.set(slot, this.#sampleOf(vector, role));
    return slot;
  }

  #sampleOf(vector: CachedVector, role: SampleRole): Sample {
    const { output, storedKey: key } = this.slots[vector.index];
    const old = answerWith(this.request, output!);
    // The new vector is copied too.
    this.request.charge.add(2 * old.length);
    return { ...vector, role, key, old };
  }

  #vectorAt(index: number): CachedVector {
    const { body, inputs } = this.request;
    const slot = this.slots[index];
    return { index, storedAtMs: timeOf(slot), size: inputSize(body, inputs![slot.position]) };
  }

  #inputsIn(body: Bytes): BatchInputs {
    return new BatchInputs(this.parts, { ...this.request, body }, this.slots, this.outcome.bill);
  }

  #isAuditable(slot: Slot): boolean {
    return !slot.isComputed && isBefore(slot, this.#unauditedSinceMs);
  }

  async #readChecks(): Promise<VectorChecks> {
    this.checks ??= await new VectorChecks(this.parts, this.request, this.#subject()).read();
    return this.checks;
  }
}

function isBefore(slot: Slot, unixMs: number): boolean {
  return slot.output !== null && timeOf(slot) < unixMs;
}

function timeOf({ output }: Slot): number {
  return output!.description.storedAtMs;
}

/** Returns 0 if the entry does not say. */
function widthOf({ description }: Output): number {
  return description.width ?? description.length ?? 0;
}
