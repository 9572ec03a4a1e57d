// Applies the checks, audits and doubts of retention/ to the slots of a batch.
//
// Checks and vectors in doubt count as missing, so they share the batch's call with its new inputs.
// Audits come last and have a call of their own, because further inputs could make that one fail.
// A sample that matches keeps its entry, so that small changes of the model add up.
import { shortLived } from "../../runtime/short_lived.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { StoredVector } from "../retention/check_coverage.ts";
import { inputSize } from "../retention/input_size.ts";
import type { Finding, Sample, SampleRole } from "../retention/sample.ts";
import { SampleCalls } from "../retention/sample_calls.ts";
import { type Choice, chooseSamples } from "../retention/sample_choice.ts";
import { SampleJudge } from "../retention/sample_judge.ts";
import { type AuditSample, runAudit } from "../retention/vector_audit.ts";
import {
  freshSinceMs,
  subjectOf,
  unauditedSinceMs,
  VectorChecks,
} from "../retention/vector_checks.ts";
import { usableVectors } from "../retention/vector_match.ts";
import { answerWith, BatchInputs, type Bill } from "./batch_inputs.ts";
import type { Slot } from "./batch_outputs.ts";
import type { Output } from "./output_entries.ts";

interface CachedVector extends StoredVector {
  readonly index: number;
}

/** The vectors that are examined before other clients get a turn. */
const VECTORS_PER_STEP = 128;
/** Enough for checks, a doubt, and the checks after that. */
const SAMPLED_CALLS_MAX = 5;
const WIDTHS_MAX = 4;

export class Revalidation {
  /** Why it has called the model, as in proxy_reasons.ts. */
  reason: "audit" | "check" | "changed" | null = null;
  /** The keys of the samples whose entries must not be replaced. */
  readonly keptKeys = new Set<string>();
  /** The slots whose cached vectors have saved nothing. */
  readonly audited = new Set<Slot>();
  /** The cost of its own calls. */
  readonly bill: Bill = { sentCount: 0, envelope: null };
  /** Null until a vector needs them. */
  checks: VectorChecks | null = null;
  readonly #samples = new Map<Slot, Sample>();
  readonly #subject = shortLived((): string => subjectOf(this.parts, this.request));
  /** As of the request's arrival. Vectors that grow old during its calls need no check. */
  readonly #freshSinceMs: number;
  readonly #unauditedSinceMs: number;
  #callsLeft = SAMPLED_CALLS_MAX;
  #hasMismatch = false;
  #isAuditDue: boolean;
  readonly #startedAtMs: number;

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly slots: readonly Slot[],
  ) {
    this.#freshSinceMs = freshSinceMs(parts, request);
    this.#unauditedSinceMs = unauditedSinceMs(parts, request);
    this.#isAuditDue = !request.directives.onlyIfCached;
    this.#startedAtMs = parts.sweep.nowMs();
  }

  /** Call it first, so that the batch does not count as mixed because of retired vectors. */
  discardRetired(): void {
    const { version } = this.request;
    if (version.markedAtMs === 0) return;
    const { retiredUntilMs } = this.parts.versions.marks.standingOf(version, this.#subject());
    for (const slot of this.slots) {
      if (!hasOutput(slot) || timeOf(slot) > retiredUntilMs) continue;
      discard(slot);
      this.reason = "changed";
    }
  }

  /** Empties the slots whose vectors cannot hit. */
  begin(): Promise<void> | void {
    const { directives, version } = this.request;
    const suspect = directives.onlyIfCached ? -1 : this.#findOtherWidth();
    if (suspect >= 0) this.#take(new Map([[this.#vectorAt(suspect), "width"]]));
    // The batch's calls are still to come, so they follow any mark since the request's arrival.
    version.markedAtMs = this.parts.versions.marks.timeOf(version);
    return this.#review();
  }

  /** Empties the slots that cannot hit after what the calls have shown. Returns false if none. */
  async resume(): Promise<boolean> {
    const { slots, request: { version } } = this;
    const markedAtMs = this.parts.versions.marks.timeOf(version);
    this.#samples.clear();
    this.#callsLeft--;
    if (markedAtMs !== version.markedAtMs) {
      // Another request has found a mismatch, so the answers may be of the model before it.
      const computed = slots.filter(({ isComputed }) => isComputed);
      if (this.#callsLeft < 0 || computed.length === slots.length) return false;
      computed.forEach(discard);
      this.keptKeys.clear();
      version.markedAtMs = markedAtMs;
    }
    await this.#review();
    return !slots.every(hasOutput);
  }

  /** Takes a sample of each width before a mixed batch is computed again. */
  sampleWidths(): void {
    const indexes = new Map<number, number>();
    this.slots.forEach(({ output }, index) => {
      if (output !== null && indexes.size < WIDTHS_MAX) indexes.getOrInsert(widthOf(output), index);
    });
    for (const index of indexes.size > 1 ? indexes.values() : []) {
      this.#samples.set(this.slots[index], this.#sampleOf(this.#vectorAt(index), "width"));
    }
  }

  /** Judges the samples among the slots that a call has just computed. */
  async compare(computed: readonly Slot[]): Promise<void> {
    const { parts, request } = this;
    const { version, charge, client } = request;
    parts.widths.note(version.scope, widthOf(computed[0].output!), this.#subject);
    const samples = [...this.#samples.values()].filter(({ index }) => this.slots[index].isComputed);
    if (samples.length > 0) {
      if (client.hasLeft) parts.audits.noteImpatient(version.scope);
      const inputs = new BatchInputs(parts, request, this.slots, this.bill);
      const calls = new SampleCalls(parts, request, inputs, charge, () => !client.hasLeft);
      const answers = samples.map(({ index }) => answerWith(request, this.slots[index].output!));
      const judge = new SampleJudge(await this.#readChecks(), calls);
      this.#apply(await judge.judge(samples, answers, version.markedAtMs));
    }
    // The answer differs from the old vectors, so it is of the model after the mark.
    if (this.#hasMismatch) version.markedAtMs = parts.versions.marks.timeOf(version);
  }

  /** Returns nothing to wait for if all vectors are young. */
  #review(): Promise<void> | void {
    const sinceMs = Math.max(this.#uncheckedSinceMs, this.#unauditedSinceMs);
    if (this.slots.some((slot) => isBefore(slot, sinceMs))) return this.#reviewOld();
  }

  async #reviewOld(): Promise<void> {
    const { slots, parts, request } = this;
    this.#take(await this.#choose());
    if (!this.#isAuditDue || !slots.every(hasOutput)) return;
    this.#isAuditDue = false;
    const old = [...slots.keys()].filter((i) =>
      !slots[i].isComputed && isBefore(slots[i], this.#unauditedSinceMs)
    );
    const drawn = parts.audits.draw(old, request.version.scope);
    if (drawn.length > 0) await this.#audit(drawn.map((index) => this.#vectorAt(index)));
  }

  async #audit(vectors: readonly CachedVector[]): Promise<void> {
    const { parts, request, slots, bill } = this;
    const samples = vectors.map((vector) => this.#sampleOf(vector, "audit"));
    const inputsIn = (body: Bytes): BatchInputs =>
      new BatchInputs(parts, { ...request, body }, slots, bill);
    parts.budget.endTurn(request.charge);
    const checks = await this.#readChecks();
    const findings = await runAudit(checks, samples, request, inputsIn, this.#startedAtMs);
    if (findings !== null && !slots.some(({ isSent }) => isSent)) this.reason ??= "audit";
    for (const { index } of findings ?? []) this.audited.add(slots[index]);
    const wrong = vectors.filter((_, i) => findings?.[i].verdict === "different");
    const { markedAtMs } = checks.standing;
    if (wrong.length === 0 && markedAtMs === request.version.markedAtMs) return;
    request.version.markedAtMs = markedAtMs;
    this.#take(new Map(wrong.map((vector) => [vector, "doubted"])));
    this.#take(await this.#choose());
  }

  #apply(findings: readonly Finding[]): void {
    const checks = this.checks!;
    const renew = checks.renewer();
    for (const finding of findings) {
      const { index, role, verdict, storedAtMs } = finding;
      const slot = this.slots[index];
      this.#samples.delete(slot);
      if (verdict === "different") {
        this.reason = "changed";
        this.#hasMismatch = true;
      } else if (verdict === "unknown" && (role === "check" || role === "doubted")) {
        this.#callsLeft = 0;
      }
      if (!checks.keeps(finding)) continue;
      this.keptKeys.add(slot.key);
      renew(slot.storedKey, storedAtMs);
    }
    const widths = findings.filter(({ role }) => role === "width");
    if (widths.length > 0 && !widths.some(({ hasOtherWidth }) => hasOtherWidth)) {
      this.parts.widths.noteVarying(this.request.version.scope);
    }
  }

  async #choose(): Promise<Choice<CachedVector>> {
    const sinceMs = this.#uncheckedSinceMs;
    const isOld = (slot: Slot): boolean => isBefore(slot, sinceMs);
    if (!this.slots.some(isOld)) return new Map();
    const checks = await this.#readChecks();
    const { distrustedUntilMs } = checks.standing;
    const vectors: CachedVector[] = [];
    await this.parts.pacer.forEach(this.slots, VECTORS_PER_STEP, (slot, index) => {
      // Computing a vector once more could go on for as long as two replicas disagree.
      const isSettled = slot.isComputed &&
        (this.#callsLeft < 0 || timeOf(slot) > distrustedUntilMs);
      if (isOld(slot) && !isSettled) vectors.push(this.#vectorAt(index));
    });
    return await chooseSamples(checks, vectors, this.#callsLeft > 0);
  }

  get #uncheckedSinceMs(): number {
    return Math.max(this.#freshSinceMs, this.parts.versions.marks.timeOf(this.request.version) + 1);
  }

  /** Returns the index of a dense vector that is unlike the model's latest, or −1. */
  #findOtherWidth(): number {
    const { request, parts: { widths } } = this;
    const index = this.slots.findIndex(hasOutput);
    const output = this.slots[index]?.output;
    if (!output || !widths.contradicts(request.version.scope, widthOf(output), this.#subject)) {
      return -1;
    }
    return usableVectors(answerWith(request, output), vectorFormat(request)) === null ? -1 : index;
  }

  #take(choice: Choice<CachedVector>): void {
    for (const [vector, role] of choice) {
      const slot = this.slots[vector.index];
      if (role === "doubted" || role === "replaced" && this.#callsLeft > 0) this.reason = "changed";
      else this.reason ??= "check";
      if (role !== "replaced") this.#samples.set(slot, this.#sampleOf(vector, role));
      this.keptKeys.delete(slot.key);
      discard(slot);
    }
  }

  #sampleOf(vector: CachedVector, role: SampleRole): AuditSample {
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

  async #readChecks(): Promise<VectorChecks> {
    this.checks ??= await VectorChecks.read(this.parts, this.request, this.#subject());
    return this.checks;
  }
}

function hasOutput({ output }: Slot): boolean {
  return output !== null;
}

function isBefore(slot: Slot, unixMs: number): boolean {
  return hasOutput(slot) && timeOf(slot) < unixMs;
}

function timeOf({ output }: Slot): number {
  return output!.description.storedAtMs;
}

/** Returns 0 if the entry does not say. */
function widthOf({ description }: Output): number {
  return description.width ?? description.length ?? 0;
}

function discard(slot: Slot): void {
  slot.discardedAtMs = timeOf(slot);
  slot.output = null;
  slot.isComputed = false;
}
