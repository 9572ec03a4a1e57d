// Compares cached answers and rows with the model's, and applies answer_rule.ts.
import { checksumOf } from "../versions/named_version.ts";
import type { Marks } from "../versions/vector_marks.ts";
import { type Content, contentOf, distanceBetween } from "./answer_match.ts";
import {
  applyFindings,
  FIRM_VOTES_MIN,
  hasRecentNoise,
  isAmbiguous,
  isUnsteady,
  mayBorrow,
  verdictOnThree,
  votesOf,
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
  type Reading,
  type Sample,
  type Verdict,
} from "./sample.ts";
import { type Roles, type Sampling, spreadOver } from "./sample_choice.ts";

/** A model that writes so many characters again is the same. A fine-tune keeps most shorter answers. */
const TELLING_LENGTH_MIN = 200;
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

  protected get subject(): string {
    return `${this.parameters}${checksumOf(this.named)}`;
  }

  protected async judge(comparison: Comparison, onDelay: () => void): Promise<Finding[]> {
    const { samples, departure, awaited } = comparison;
    const { scope: { gate, budget, secondCalls }, request: { revalidateMs } } = this;
    const mismatches = await this.parts.pacer.run(this.#findMismatches(comparison));
    const { known } = this.warranty;
    const verdicts: Verdict[] = samples.map(() => "same");
    let hasVaried = false;
    if (samples[0].role === "repeat") {
      hasVaried = mismatches.length > 0;
      // One equal pair says little about a model that may vary.
      const isTelling = !isUnsteady(known, this.parts.clock.nowMs()) && !isAmbiguous(known);
      verdicts[0] = hasVaried ? "noise" : isTelling ? "different" : "same";
    } else if (mismatches.length > 0) {
      const isExplained = votesOf(known) === 0 &&
        hasRecentNoise(known, revalidateMs, this.parts.clock.nowMs());
      // The request's other entries may need a call of their own.
      if (awaited === "forOthers") secondCalls.pay();
      const maySendAgain = !this.#isOwnRequestOnly;
      // Until its noise is known, each batch that takes a row along would need a second call.
      const isOnCredit = samples[0].role === "audit" && awaited !== "byNobody" ||
        mayBorrow(known, secondCalls.runLength, samples.length);
      if (maySendAgain && secondCalls.begin(isOnCredit)) {
        if (samples[0].role === "check") budget.pay(SECOND_CALL_PRICE);
        if (awaited === "forItself") onDelay();
        // The requests that wait for this check would wait for a second call too.
        if (awaited !== "byNobody" && samples.some(needsGate)) gate.fail();
        for (const { at } of mismatches) verdicts[at] = "unknown";
        hasVaried = await this.#measure(comparison, mismatches, verdicts);
      } else if (!isExplained) {
        for (const { at } of mismatches) verdicts[at] = "unknown";
        secondCalls.wantsRepeat = !maySendAgain;
      }
    }
    const findings = samples.map((sample, i) => ({ ...sample, verdict: verdicts[i] }));
    // The answer may be that of the model before an update.
    if (departure.markedAtMs !== this.marks.markedAtMs) return findings;
    // A mismatch that recent noise explains grants a warranty, as that noise has.
    const suffices = verdicts.every((it) => it === "same") &&
      (mismatches.length > 0 || await this.#countMatches(samples));
    const call = {
      findings,
      hasVaried,
      suffices,
      sentAtMs: departure.atMs,
      nowMs: this.parts.clock.nowMs(),
    };
    await this.apply((warranty) => applyFindings(warranty, call));
    if (this.warranty.known.noise.measuredAtMs !== call.nowMs) return findings;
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
    if (whole === undefined) return 1;
    const { text } = await this.parts.pacer.run(this.#contentOf(whole));
    return text.length >= TELLING_LENGTH_MIN ? MATCHES_PER_WARRANTY : 1;
  }

  protected override get isGranted(): boolean {
    return this.warranty.isValid;
  }

  /** An unsteady model has many doubts that end a few requests later. */
  protected override get toleratesDoubt(): boolean {
    const { known } = this.warranty;
    return votesOf(known) < FIRM_VOTES_MIN &&
      hasRecentNoise(known, this.request.revalidateMs, this.startedAtMs);
  }

  /** Counts the samples of a check that has matched. Returns whether they complete a warranty. */
  async #countMatches(samples: readonly Sample[]): Promise<boolean> {
    const { warranty, scope: { gate }, parts: { countedEntries }, request: { api } } = this;
    const due = samples.filter((it) => it.role === "check" && !warranty.vouchesFor(it));
    if (isUnbroken(warranty, due, gate)) return true;
    if (due.length === 0) return false;
    const worth = await this.worthOf(api.list ? undefined : due[0].old);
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

  #contentOf(reading: Reading): Generator<void, Content> {
    return contentOf(reading, this.request.api);
  }
}
