// Compares cached vectors with the model's, and applies vector_rule.ts.
import type { Marks } from "../versions/vector_marks.ts";
import type { StoredEntry } from "./check_coverage.ts";
import { type CheckRecord, EMPTY_RECORD } from "./check_record.ts";
import { Checks, type Comparison } from "./checks.ts";
import { convertRecord, FORMER_RECORD_BYTES_MAX } from "./former_checks.ts";
import type { Plan } from "./warranty_rule.ts";
import { COMPANIONS_MIN, measureNoise, toleranceFor } from "./model_noise.ts";
import type { Answer, ComparedSample, Finding, Knowledge } from "./sample.ts";
import type { Roles, Sampling } from "./sample_choice.ts";
import { differenceOf } from "./vector_match.ts";
import { applyAnswer, knowledgeOf } from "./vector_rule.ts";
import { isNoisy, verdictOn } from "./vector_verdict.ts";

/** The samples that are parsed before other clients get a turn. */
const SAMPLES_PER_STEP = 4;

export class VectorChecks extends Checks {
  /** A doubt covers the vectors of all names. */
  protected get subject(): string {
    return this.parameters;
  }

  protected async judge({ samples, answers, calls, departure }: Comparison): Promise<Finding[]> {
    const { parts: { pacer, retention, statistics, audits }, request: { model }, subject } = this;
    const { format } = calls.inputs;
    const compared: ComparedSample[] = [];
    await pacer.forEach(samples, SAMPLES_PER_STEP, (sample, i) => {
      compared.push({ ...sample, ...differenceOf(sample.old.body, answers[i].body, format) });
    });
    const { known } = this.warranty;
    const hasCompanions = calls.inputs.count > COMPANIONS_MIN;
    const answer: Answer = {
      samples: compared,
      measured: null,
      hasCompanions,
      sentAfterMs: departure.markedAtMs,
      warranty: this.warranty,
      nowMs: this.parts.clock.nowMs(),
    };
    const [farthest] = compared.filter((it) => verdictOn(it, known, answer, retention) === null)
      .sort((a, b) => b.distance - a.distance);
    const at = compared.indexOf(farthest);
    const measured = at >= 0 && (hasCompanions || !audits.isPaused("measurements", subject))
      ? await measureNoise(calls, samples, at, answers[at].body, farthest.distance)
      : null;
    const findings = await this.#apply({ ...answer, measured, nowMs: this.parts.clock.nowMs() });
    for (const { role, verdict } of findings) {
      if (role === "audit") statistics.add(model, "audits");
      if (verdict === "different") statistics.add(model, "mismatches");
    }
    const isUndecided = measured !== null && findings[at].verdict === "unknown";
    if (typeof measured === "number" && isNoisy(measured, retention)) {
      // Rounding keeps later measurements from repeating the line.
      const percent = Math.ceil(toleranceFor(Math.max(measured, known.noise.distance)) * 10) * 10;
      this.#warn(
        "gives one input different vectors in different batches, as int8 models do; checks may " +
          `miss a change of up to ${percent} %, such as a fine-tune, so declare those with MODELVERSION`,
      );
    } else if (isUndecided && !hasCompanions && !calls.hasFailed) {
      // The next small request would measure again, and so cost more than no cache.
      audits.pause("measurements", subject);
      this.#warn(
        "has changed an old vector, but fewer than three inputs cannot tell noise from a change; " +
          "such requests miss until a larger one measures the noise, or you set --proxy-vector-tolerance",
      );
    }
    return findings;
  }

  protected override sample<Entry extends StoredEntry>(
    plan: Plan<Entry>,
    entries: readonly Entry[],
    checks: Sampling,
  ): Promise<Roles<Entry>> {
    // One of a pair would probably prove nothing, and the other would need a second call.
    const isUndecidedPair = entries.length === 2 && checks === "fewest" &&
      this.parts.audits.isPaused("measurements", this.subject);
    return super.sample(plan, entries, isUndecidedPair ? "all" : checks);
  }

  protected knowledgeOf(marks: Marks, record: CheckRecord): Knowledge {
    return knowledgeOf(marks, record);
  }

  protected saveMarks(marks: Marks): Promise<void> {
    const { parts: { versions, statistics }, request, subject } = this;
    const retires = marks.retiredUntilMs > this.marks.retiredUntilMs;
    if (retires) statistics.add(request.model, "retirements");
    return versions.marks.save(request, subject, marks);
  }

  protected override get isNameConfirmed(): boolean {
    return this.scope.gate.hasPassed(this.named);
  }

  /** Up to 0.10.0, one record served for all the names in a subject's answers. */
  protected override async readFormer(): Promise<CheckRecord> {
    const { records } = this.parts;
    const record = await records.readStored(`${this.subject}:3:checks`);
    if (record !== null) return record;
    const value = await records.readValue(`${this.subject}:checks`, FORMER_RECORD_BYTES_MAX);
    if (value === null) return EMPTY_RECORD;
    const { known, sinceMs } = this.warranty;
    return knowledgeOf(known, convertRecord(value, sinceMs, known.markedAtMs));
  }

  async #apply(answer: Answer): Promise<Finding[]> {
    let findings: Finding[] | undefined;
    await this.apply(({ known }) => {
      const result = applyAnswer(known, answer, this.parts.retention);
      findings ??= result.findings;
      return result.known;
    });
    return findings!;
  }

  #warn(text: string): void {
    this.parts.log.warnOnce(`${this.modelText} ${text}`);
  }
}
