// Applies lease_rule.ts for one request: reads what is known about its subject, chooses the samples,
// and stores what their comparison has shown. Its subclasses compare vectors and answers.
import { remembered } from "../../bytes/memoized.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import { checksumOf } from "../versions/named_version.ts";
import type { Marks } from "../versions/vector_marks.ts";
import { lapsedBefore, type StoredEntry } from "./check_coverage.ts";
import type { CheckGate } from "./check_gate.ts";
import type { CheckedRequest, CheckParts } from "./check_parts.ts";
import { type CheckRecord, EMPTY_RECORD, NO_NOISE } from "./check_record.ts";
import { Lease } from "./lease.ts";
import { type GateState, type Plan, planChecks } from "./lease_rule.ts";
import {
  type Departure,
  type Finding,
  type Knowledge,
  passes,
  type Reading,
  type Sample,
} from "./sample.ts";
import type { SampleCalls } from "./sample_calls.ts";
import { chooseSamples, type Roles, type Sampling } from "./sample_choice.ts";
import { stateOf } from "./vector_rule.ts";

/** How long a request waits for another's check, before it makes its own. */
const WAIT_MS_MAX = 2000;
/** The gate of a request with `only-if-cached`. */
const NO_CALLS: GateState = {
  isSteady: false,
  isBusy: true,
  isExcused: false,
  hasFreeChecks: false,
  isPaid: false,
};

export interface Choice<Entry> extends Pick<Plan<Entry>, "call" | "hasUncovered"> {
  readonly roles: Roles<Entry>;
}

export interface ChoiceLimits {
  /** Whether the request has to call the model for other inputs. */
  readonly needsCall: boolean;
  /** If not, the entries that need a check are replaced without a comparison. */
  readonly maySample: boolean;
  readonly onlyIfCached: boolean;
}

/** The fresh answers for some samples. */
export interface Comparison {
  readonly samples: readonly Sample[];
  readonly answers: readonly Reading[];
  readonly calls: SampleCalls;
  readonly departure: Departure;
  /** Whether a client waits for these answers, or also to learn whether its other entries hit. */
  readonly awaited: "byNobody" | "forItself" | "forOthers";
}

const recordKeyOf = remembered((parameters: string, named: string): string =>
  `${parameters}:${checksumOf(named)}:checks`
);

export abstract class Checks {
  /** It is fixed, so that a lease does not lapse during a slow request. */
  readonly startedAtMs: number = Date.now();
  /** The record's key. Each name of a model has a lease of its own. */
  readonly key: string;
  /** The record as it was read, with this request's own findings. */
  #record: CheckRecord | null;
  #hasRead: boolean = false;
  #last: { record: CheckRecord; revision: unknown; lease: Lease } | null = null;

  constructor(
    readonly parts: CheckParts,
    readonly request: CheckedRequest,
    readonly gate: CheckGate,
    readonly parameters: string,
    readonly named: string,
  ) {
    this.key = recordKeyOf(parameters, named);
    this.#record = parts.records.copyOf(this.key, gate);
  }

  get lease(): Lease {
    const record = this.#record ?? EMPTY_RECORD;
    const { revision } = this.parts.versions.marks;
    if (this.#last?.record !== record || this.#last.revision !== revision) {
      this.#last = { record, revision, lease: this.#leaseOf(this.marks, record) };
    }
    return this.#last.lease;
  }

  /** Whether the entries of these times are known to hit. If not, `choose()` finds out. */
  holds(timesMs: readonly number[]): boolean {
    if (this.#record === null) return false;
    const { lease } = this;
    if (lease.stage === "aged" && this.gate.isPaid) return false;
    return timesMs.every((storedAtMs) =>
      storedAtMs >= lease.dayOldBeforeMs && stateOf(lease.known, storedAtMs) === "trusted" &&
      lease.vouchesFor({ storedAtMs, size: 0 })
    );
  }

  /** Repeat it after each call, until it needs none. The caller has to compare the samples. */
  async choose<Entry extends StoredEntry>(
    entries: readonly Entry[],
    limits: ChoiceLimits,
  ): Promise<Choice<Entry>> {
    const { gate, parts: { sweep, budget } } = this;
    const isAwaited = (): boolean => gate.isBusy && !gate.isContested && !gate.isExcused;
    // Another node may have renewed the lease.
    if (this.#record === null || !this.#hasRead && this.#plan(entries, limits).call !== "none") {
      await this.read();
    }
    let plan = this.#plan(entries, limits);
    if (plan.mayWait && isAwaited()) {
      const endsAtMs = sweep.nowMs() + WAIT_MS_MAX;
      while (isAwaited() && sweep.nowMs() < endsAtMs) await sweep.sleep(0);
      await this.read();
      plan = this.#plan(entries, limits);
    }
    const { call, hasUncovered } = plan;
    if (call === "none" || call === "background" && budget.isSpent) {
      return { call: "none", hasUncovered, roles: new Map() };
    }
    const maySample = limits.maySample && !limits.onlyIfCached;
    if (maySample && plan.due.length + plan.doubted.length > 0) gate.begin();
    const roles = await this.sample(plan, entries, maySample ? "fewest" : "none");
    if (plan.isPaid) gate.pay(roles.size);
    return { call, hasUncovered, roles };
  }

  /** Returns whether to compare these young entries, to learn whether their model repeats itself. */
  async takeRepeat(entries: readonly StoredEntry[]): Promise<boolean> {
    const { doubtedAtMs } = (await this.read()).lease.known;
    const { gate } = this;
    if (!gate.wantsRepeat || entries.some(({ storedAtMs }) => storedAtMs <= doubtedAtMs)) {
      return false;
    }
    gate.wantsRepeat = false;
    return doubtedAtMs > 0;
  }

  async read(): Promise<this> {
    this.#record = await this.parts.records.read(this.key, this.gate, () => this.readFormer());
    this.#hasRead = true;
    return this;
  }

  /**
   * Returns a finding for each sample. If a client waits only `forItself`, a comparison of answers that
   * needs a second call goes on in the background, and its findings are `unknown`.
   */
  compare(comparison: Comparison): Promise<Finding[]> {
    const { samples, calls } = comparison;
    const early = Promise.withResolvers<Finding[]>();
    const findings = this.#compare(comparison, () => {
      early.resolve(samples.map((sample) => ({ ...sample, verdict: "unknown" })));
      findings.catch(this.parts.logError);
    });
    calls.charge.keepFor(findings);
    return Promise.race([findings, early.promise]);
  }

  /** Whether an entry of this time is neither in doubt nor retired. */
  trusts(storedAtMs: number): boolean {
    return stateOf(this.lease.known, storedAtMs) === "trusted";
  }

  /** Whether a sample's entry stays as it is, so that small changes of the model add up. */
  keeps({ role, verdict, storedAtMs }: Finding): boolean {
    return verdict === "same" && role !== "doubted" && this.trusts(storedAtMs);
  }

  /** Whether its use extends the TTL of an entry of this time. */
  renews(storedAtMs: number): boolean {
    const { api, model } = this.request;
    return this.parts.retention.isRenewed(api, model) && !this.gate.isExcused &&
      this.trusts(storedAtMs);
  }

  /** Whether an audit takes place that has drawn an entry of this time. Vectors may stay for a year. */
  allowsAudit(storedAtMs: number): boolean {
    const { gate, lease } = this;
    return !gate.isExcused && (storedAtMs < lease.dayOldBeforeMs || gate.takeAudit());
  }

  /** The text that identifies the subject in its marks. */
  protected abstract get subject(): string;
  /** Compares samples with answers of the model that they name, and applies the findings. */
  protected abstract judge(comparison: Comparison, onDelay: () => void): Promise<Finding[]>;
  /** Joins the marks with what they leave of a record. */
  protected abstract knowledgeOf(marks: Marks, record: CheckRecord): Knowledge;
  /** Saves the part of the knowledge that must outlast its record. */
  protected abstract saveMarks(known: Marks): Promise<void>;
  /** Whether the entries in doubt must not be served, even if the model fails. */
  protected abstract isDoubtFirm(known: Knowledge): boolean;

  /** Returns the role of each of the plan's entries that is computed again, and of any others. */
  protected sample<Entry extends StoredEntry>(
    plan: Plan<Entry>,
    _entries: readonly Entry[],
    checks: Sampling,
  ): Promise<Roles<Entry>> {
    const { pacer, audits: { random } } = this.parts;
    const { known, periodStartMs } = this.lease;
    const current = { ...known, coverage: lapsedBefore(known.coverage, periodStartMs) };
    return pacer.run(chooseSamples(current, plan, { checks, nowMs: Date.now(), random }));
  }

  protected readFormer(): Promise<CheckRecord> | CheckRecord {
    return EMPTY_RECORD;
  }

  protected leaseMs(_known: Knowledge): number {
    return this.request.revalidateMs;
  }

  protected get marks(): Marks {
    return this.parts.versions.marks.of(this.request.version, this.subject);
  }

  /** Applies a rule. The result holds for this worker, and its marks for all, even if the store fails. */
  protected async apply(rule: (lease: Lease) => Knowledge): Promise<void> {
    const { records, retention, sweep } = this.parts;
    const { api, model, revalidateMs } = this.request;
    this.#record = records.copyOf(this.key, this.gate) ?? this.#record;
    const { lease } = this;
    const before = lease.known;
    const own = rule(lease);
    if (own === before) return;
    this.#record = own;
    // A mismatch must be known at once. The end of a doubt depends on other requests' counts too.
    await this.saveMarks({ ...own, clearedUntilMs: before.clearedUntilMs });
    // The coverage must last for as long as the entries that are used under it.
    const ttlMs = revalidateMs + retention.ttlMs(api, model);
    const writing = records.write(this.key, this.gate, { own, ttlMs }, (stored) => {
      const { marks } = this;
      // A later mark cancels the findings.
      if (marks.markedAtMs !== own.markedAtMs) return this.knowledgeOf(marks, stored ?? own);
      return stored === null ? own : rule(this.#leaseOf(before, stored));
    });
    await this.saveMarks(await sweep.limit(writing, HOLD_MS) ?? own);
  }

  async #compare(comparison: Comparison, onDelay: () => void): Promise<Finding[]> {
    const { samples, answers } = comparison;
    const isRenamed = samples.every(({ role, old: { named } }, i) =>
      role !== "width" && named !== "" && named !== answers[i].named
    );
    let findings: Finding[] = samples.map((sample) => ({ ...sample, verdict: "renamed" }));
    if (this.#record === null) await this.read();
    if (isRenamed) await this.apply(withoutLease);
    else findings = await this.judge(comparison, onDelay);
    const hasChecks = samples.some(({ role }) => role === "check");
    if (hasChecks || samples.some(({ role }) => role === "doubted")) {
      if (findings.every(passes)) this.gate.pass(this.named, samples.length, hasChecks);
      else this.gate.contest(samples.length);
    }
    return findings;
  }

  #plan<Entry extends StoredEntry>(entries: readonly Entry[], limits: ChoiceLimits): Plan<Entry> {
    const { lease } = this;
    return planChecks(lease, entries, {
      needsCall: limits.needsCall || !limits.maySample || limits.onlyIfCached,
      areChecksOn: this.request.revalidateMs > 0,
      isDoubtFirm: this.isDoubtFirm(lease.known),
      isNameConfirmed: this.gate.hasPassed(this.named),
      gate: limits.onlyIfCached ? NO_CALLS : this.gate,
    });
  }

  #leaseOf(marks: Marks, record: CheckRecord): Lease {
    const known = this.knowledgeOf(marks, record);
    return new Lease(known, this.request, this.leaseMs(known), this.startedAtMs);
  }
}

function withoutLease({ known }: Lease): Knowledge {
  if (known.coverage.roundAtMs === 0) return known;
  return { ...known, noise: NO_NOISE, coverage: lapsedBefore(known.coverage, Infinity) };
}
