// Compares cached answers and rows with the model's, and applies answer_rule.ts.
import { checksumOf } from "../versions/named_version.ts";
import type { Marks } from "../versions/vector_marks.ts";
import { evidenceOf } from "./answer_evidence.ts";
import { type Content, contentOf, distanceBetween } from "./answer_match.ts";
import {
  applyFindings,
  FIRM_VOTES_MIN,
  hasRecentNoise,
  isUnsteady,
  mayBorrow,
  type TextDifference,
  verdictOnThree,
} from "./answer_rule.ts";
import { NO_COVERAGE, type StoredEntry } from "./check_coverage.ts";
import { MATCHES_PER_WARRANTY } from "./check_gate.ts";
import { type CheckRecord, NO_NOISE } from "./check_record.ts";
import { Checks, type Comparison } from "./checks.ts";
import { isUnbroken, type Plan } from "./warranty_rule.ts";
import {
  type Finding,
  type Knowledge,
  needsGate,
  passes,
  type Reading,
  type Sample,
  type Verdict,
} from "./sample.ts";
import { type Roles, type Sampling, spreadOver } from "./sample_choice.ts";
import { TELLING_LENGTH_MIN } from "./text_openings.ts";

const MEASURED_ROWS_MAX = 16;
/** An unsteady model's audits need second calls, and often begin a doubt. */
const UNSTEADY_AUDIT_SHARE = 0.25;
/** A check with a second call is as much rarer. */
const SECOND_CALL_PRICE = 1 / UNSTEADY_AUDIT_SHARE - 1;

/** A sample whose fresh answer has differed. */
interface Mismatch {
  /** Its position among the samples. */
  readonly at: number;
  readonly old: Content;
  readonly fresh: Content;
}

interface Judgement {
  /** One for each sample. */
  readonly verdicts: readonly Verdict[];
  /** Whether two fresh answers have differed. */
  readonly hasVaried: boolean;
}

export class AnswerChecks extends Checks {
  override allowsAudit(storedAtMs: number): boolean {
    const isSpared = isUnsteady(this.warranty.known, this.parts.clock.nowMs()) &&
      this.parts.audits.random() >= UNSTEADY_AUDIT_SHARE;
    return !isSpared && super.allowsAudit(storedAtMs);
  }

  /**
   * Without a warranty, a matched entry is replaced. It then hits for a period, and can count
   * again.
   */
  override keeps(finding: Finding): boolean {
    return super.keeps(finding) && (finding.role !== "check" || this.warranty.isValid);
  }

  /** Each mismatch of an unsteady model would cost further calls. */
  override get takesAlong(): boolean {
    return !this.#isOwnRequestOnly && !isUnsteady(this.warranty.known, this.parts.clock.nowMs());
  }

  /** Until the model has matched again, its later entries lack a warranty for the same reason. */
  override isInDoubt(storedAtMs: number): boolean {
    const { doubtedAtMs, coverage } = this.warranty.known;
    return storedAtMs <= doubtedAtMs || doubtedAtMs > coverage.roundAtMs;
  }

  protected get subject(): string {
    return `${this.parameters}${checksumOf(this.named)}`;
  }

  protected async judge(comparison: Comparison, onDelay: () => void): Promise<Finding[]> {
    const { samples, departure } = comparison;
    const mismatches = await this.parts.pacer.run(this.#findMismatches(comparison));
    const textDifference = this.#textDifferenceOf(samples[0], mismatches);
    const { verdicts, hasVaried } = samples[0].role === "repeat"
      ? this.#judgeRepeat(samples, mismatches)
      : await this.#judgeMismatches(comparison, mismatches, textDifference, onDelay);
    const findings = samples.map((sample, i) => ({ ...sample, verdict: verdicts[i] }));
    // Such a text has confirmed nothing, even if its noise has cancelled votes.
    const reported = textDifference === "early" ? findings.map(withoutNoise) : findings;
    // The answer may be that of the model before an update.
    if (departure.markedAtMs !== this.marks.markedAtMs) return reported;
    const mayRenew: boolean = await this.mayRenew(samples[0].old);
    const suffices = reported.every(passes) &&
      (mismatches.length > 0 || await this.#countMatches(samples, mayRenew));
    const isLongText = samples[0].role === "doubted" && await this.#isLongText(samples[0].old);
    const nowMs = this.parts.clock.nowMs();
    const sentAtMs = departure.atMs;
    const call = {
      findings,
      hasVaried,
      textDifference,
      isLongText,
      mayRenew,
      suffices,
      sentAtMs,
      nowMs,
    };
    const { doubtedAtMs } = this.warranty.known;
    await this.apply((warranty) => applyFindings(warranty, call));
    const { known } = this.warranty;
    if (known.doubtedAtMs > doubtedAtMs) this.#reportDoubt();
    if (textDifference === "early" || evidenceOf(known).noiseAtMs !== nowMs) return reported;
    // The noise of some rows explains the mismatches of the others.
    return findings.map((it) => it.verdict === "same" ? it : { ...it, verdict: "noise" });
  }

  /** A batch that may be wrong is sent whole, so that it needs no second call. */
  protected override async sample<Entry extends StoredEntry>(
    plan: Plan<Entry>,
    entries: readonly Entry[],
    checks: Sampling,
  ): Promise<Roles<Entry>> {
    const roles = await super.sample(plan, entries, checks);
    if (checks === "none" || plan.due.length + plan.doubted.length === 0) return roles;
    const isWhole = this.#isOwnRequestOnly || plan.call !== "background" &&
        (entries.length <= MATCHES_PER_WARRANTY || plan.doubted.length > 0 ||
          this.scope.gate.isContested);
    const count = this.warranty.isValid ? 0 : MATCHES_PER_WARRANTY - roles.size;
    const others = plan.due.filter((entry) => !roles.has(entry));
    const { random } = this.parts.audits;
    for (const entry of isWhole ? entries : spreadOver(others, Math.max(0, count), random)) {
      roles.getOrInsert(entry, "check");
    }
    return roles;
  }

  protected knowledgeOf({ markedAtMs, retiredUntilMs }: Marks, record: CheckRecord): Knowledge {
    const hasNewMark = record.markedAtMs < markedAtMs;
    return {
      markedAtMs,
      doubtedAtMs: record.doubtedAtMs,
      clearedUntilMs: 0,
      retiredUntilMs,
      noise: hasNewMark ? NO_NOISE : record.noise,
      coverage: hasNewMark ? NO_COVERAGE : record.coverage,
      streak: record.streak,
    };
  }

  protected saveMarks({ markedAtMs, retiredUntilMs }: Marks): Promise<void> {
    const { parts: { versions }, request, subject } = this;
    return versions.marks.save(request, subject, { ...this.marks, markedAtMs, retiredUntilMs });
  }

  protected override async worthOf(whole: Reading | undefined): Promise<number> {
    return whole !== undefined && await this.#isLongText(whole) ? MATCHES_PER_WARRANTY : 1;
  }

  /** A fine-tune keeps most short texts, and an unsteady model's audits are too few to reveal it. */
  protected override async mayRenew(whole: Reading | undefined): Promise<boolean> {
    const { parts: { clock, pacer }, request: { api }, warranty } = this;
    if (whole === undefined || api.list || !isUnsteady(warranty.known, clock.nowMs())) return true;
    const { text, numbers } = await pacer.run(this.#contentOf(whole));
    const isText: boolean = api.generation !== undefined || numbers.length === 0;
    return !isText || text.length >= TELLING_LENGTH_MIN;
  }

  protected override get isGranted(): boolean {
    return this.warranty.isValid;
  }

  /** An unsteady model has many doubts that end a few requests later. */
  protected override get toleratesDoubt(): boolean {
    const { known } = this.warranty;
    return evidenceOf(known).votes < FIRM_VOTES_MIN &&
      hasRecentNoise(known, this.request.revalidateMs, this.startedAtMs);
  }

  /** Counts the samples of a check that has matched. Returns whether they complete a warranty. */
  async #countMatches(samples: readonly Sample[], mayRenew: boolean): Promise<boolean> {
    const { warranty, scope: { gate }, parts: { countedEntries } } = this;
    const due = samples.filter((it) => it.role === "check" && !warranty.vouchesFor(it));
    if (isUnbroken(warranty, due, gate, mayRenew)) return true;
    if (due.length === 0) return false;
    const worth = await this.worthOf(due[0].old);
    let count = 0;
    for (const { key, storedAtMs } of due) {
      // Concurrent batches may check the same rows.
      const name = `${gate.countId} ${storedAtMs} ${key}`;
      if (!countedEntries.has(name)) count++;
      countedEntries.add(name);
    }
    return gate.countMatches(count * worth, due.length * worth, warranty.known.markedAtMs);
  }

  /** Whether the route may have side effects. */
  get #isOwnRequestOnly(): boolean {
    return this.request.isListed || this.request.upstream.isUnrepeatable === true;
  }

  *#findMismatches({ samples, answers }: Comparison): Generator<void, Mismatch[]> {
    const mismatches: Mismatch[] = [];
    for (const [at, sample] of samples.entries()) {
      const old = yield* this.#contentOf(sample.old);
      const fresh = yield* this.#contentOf(answers[at]);
      if (distanceBetween(old, fresh) > 0) mismatches.push({ at, old, fresh });
    }
    return mismatches;
  }

  #textDifferenceOf({ role, key }: Sample, [mismatch]: readonly Mismatch[]): TextDifference {
    if (mismatch === undefined || this.request.api.list) return "none";
    const { old, fresh } = mismatch;
    if (old.text === fresh.text) return "none";
    // Only a check can grant a warranty or end a doubt.
    const isExplainable = !needsGate({ role }) ||
      this.parts.openings.startsAlike(this.key, key, old, fresh);
    return isExplainable ? "explainable" : "early";
  }

  /** A request's repeats have one verdict together. */
  #judgeRepeat(samples: readonly Sample[], mismatches: readonly Mismatch[]): Judgement {
    const { known } = this.warranty;
    const verdicts: Verdict[] = samples.map(() => "same");
    const hasVaried = mismatches.length > 0;
    // One equal pair says little about a model that may vary.
    const mayVary = isUnsteady(known, this.parts.clock.nowMs()) || evidenceOf(known).isAmbiguous;
    if (hasVaried) verdicts[0] = "noise";
    else if (!mayVary) verdicts[0] = "different";
    return { verdicts, hasVaried };
  }

  /** Makes a second call, if there are mismatches and it is affordable. */
  async #judgeMismatches(
    comparison: Comparison,
    mismatches: readonly Mismatch[],
    textDifference: TextDifference,
    onDelay: () => void,
  ): Promise<Judgement> {
    const { samples, awaited } = comparison;
    const { scope: { gate, budget, secondCalls }, warranty: { known } } = this;
    const matches: Judgement = { verdicts: samples.map(() => "same"), hasVaried: false };
    if (mismatches.length === 0) return matches;
    const verdicts = [...matches.verdicts];
    for (const { at } of mismatches) verdicts[at] = "unknown";
    const isExplained = evidenceOf(known).votes === 0 &&
      hasRecentNoise(known, this.request.revalidateMs, this.parts.clock.nowMs());
    // The request's other entries may need a call of their own.
    if (awaited === "forOthers") secondCalls.pay();
    // More noise would end no doubt about texts, so no hits would repay the call.
    const mayRepay = !isExplained || textDifference === "none";
    // Until its noise is known, each batch that takes a row along would need a second call.
    const isOnCredit = samples[0].role === "audit" && awaited !== "byNobody" ||
      mayRepay && mayBorrow(known, secondCalls.runLength, samples.length);
    if (this.#isOwnRequestOnly || !secondCalls.begin(isOnCredit)) {
      if (isExplained && textDifference !== "early") return matches;
      secondCalls.wantsRepeat = this.#isOwnRequestOnly;
      return { verdicts, hasVaried: false };
    }
    if (samples[0].role === "check") budget.pay(SECOND_CALL_PRICE);
    if (awaited === "forItself") onDelay();
    // The requests that wait for this check would wait for a second call too.
    if (awaited !== "byNobody" && samples.some(needsGate)) gate.fail();
    return { verdicts, hasVaried: await this.#measure(comparison, mismatches, verdicts) };
  }

  /** Sets the verdicts that a second call allows. Returns whether it has differed from the first. */
  async #measure(
    { samples, calls }: Comparison,
    mismatches: readonly Mismatch[],
    verdicts: Verdict[],
  ): Promise<boolean> {
    // Another batch shows the noise of a model whose results depend on their companions.
    const chosen = mismatches.filter((_, i) => i % 2 === 0).slice(0, MEASURED_ROWS_MAX);
    const seconds = await calls.ask(chosen.map(({ at }) => samples[at].index));
    this.scope.secondCalls.end();
    let hasVaried = false;
    for (const [i, { at, old, fresh }] of seconds === null ? [] : chosen.entries()) {
      // Another model's answer says nothing about this one's noise.
      if (seconds![i].named !== samples[at].old.named) continue;
      const second = await this.parts.pacer.run(this.#contentOf(seconds![i]));
      const noise = distanceBetween(fresh, second);
      verdicts[at] = verdictOnThree(
        distanceBetween(old, fresh),
        distanceBetween(old, second),
        noise,
      );
      hasVaried ||= noise > 0;
    }
    return hasVaried;
  }

  async #isLongText(reading: Reading): Promise<boolean> {
    if (this.request.api.list) return false;
    const { text } = await this.parts.pacer.run(this.#contentOf(reading));
    return text.length >= TELLING_LENGTH_MIN;
  }

  /** An unsteady model has many doubts, so the line appears at most once an hour. */
  #reportDoubt(): void {
    const { audits, log } = this.parts;
    const line = `${this.modelText} has not repeated a cached answer; its earlier entries are in ` +
      "doubt, and are computed again";
    if (audits.isPaused("reports", line)) return;
    audits.pause("reports", line);
    log.inform(line);
  }

  #contentOf(reading: Reading): Generator<void, Content> {
    return contentOf(reading, this.request.api);
  }
}

function withoutNoise(finding: Finding): Finding {
  return finding.verdict === "noise" ? { ...finding, verdict: "unknown" } : finding;
}
