// Applies warranty_rule.ts for one request: reads what is known about its subject, chooses the
// samples, and stores what their comparison has shown. Its subclasses compare vectors and answers.
import { remembered } from "../../bytes/memoized.ts";
import { shownUrl } from "../../config/proxy_settings.ts";
import { embeds } from "../apis/api.ts";
import type { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import { checksumOf, shortened } from "../versions/named_version.ts";
import type { Marks } from "../versions/vector_marks.ts";
import { lapsedBefore, type StoredEntry } from "./check_coverage.ts";
import { MATCHES_PER_WARRANTY } from "./check_gate.ts";
import type { CheckedRequest, CheckParts } from "./check_parts.ts";
import { type CheckRecord, EMPTY_RECORD, NO_NOISE } from "./check_record.ts";
import { Warranty, type WarrantyTerms } from "./warranty.ts";
import { SKEW_MS_MAX } from "./warranty_clock.ts";
import { type Circumstances, type Plan, planChecks, type WarrantyState } from "./warranty_rule.ts";
import {
  type Departure,
  type Finding,
  type Knowledge,
  needsGate,
  passes,
  type Reading,
  type Sample,
} from "./sample.ts";
import type { SampleCalls } from "./sample_calls.ts";
import { chooseSamples, type Roles, type Sampling } from "./sample_choice.ts";
import type { GateState, ScopeState } from "./scope_state.ts";
import { stateOf } from "./vector_rule.ts";

/** The gate of a request with `only-if-cached`. */
const NO_CALLS: GateState = {
  isSteady: false,
  isBusy: true,
  isCounting: false,
  hasFreeChecks: false,
  isPaid: false,
};

export interface Choice<Entry> {
  readonly state: WarrantyState;
  /** After a request has `waited` for the checks of others, it has to choose again. */
  readonly call: Plan<Entry>["call"] | "waited";
  readonly roles: Roles<Entry>;
  /** What the check that has begun at the gate is worth, or null if none has. */
  readonly worth: number | null;
  /** Whether the call only asks for a warranty, so that `stale-if-error` may cover its failure. */
  readonly isOnlyCheck: boolean;
}

export interface ChoiceLimits extends Pick<Circumstances, "ownCall"> {
  /** If not, the entries that need a check are replaced without a comparison. */
  readonly maySample: boolean;
  readonly onlyIfCached: boolean;
  readonly client: Presence;
  /** The entry, if it is a whole answer. */
  readonly whole?: Reading;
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
  /** The record's key. Each name of a model has a warranty of its own. */
  readonly key: string;
  readonly #terms: WarrantyTerms;
  /** The record as it was read, with this request's own findings. */
  #record: CheckRecord | null;
  #hasRead: boolean = false;
  #last: { record: CheckRecord; revision: unknown; warranty: Warranty } | null = null;

  constructor(
    readonly parts: CheckParts,
    readonly request: CheckedRequest,
    readonly scope: ScopeState,
    readonly parameters: string,
    readonly named: string,
    readonly modelMs: number,
    readonly startedAtMs: number,
  ) {
    this.#terms = {
      nowMs: startedAtMs,
      periodMs: request.revalidateMs,
      leadMs: scope.leadMs(modelMs),
      resumedAtMs: scope.resumedAtMs,
      hasVectors: embeds(request.api),
    };
    this.key = recordKeyOf(parameters, named);
    this.#record = parts.records.copyOf(this.key, scope);
  }

  get warranty(): Warranty {
    const record = this.#record ?? EMPTY_RECORD;
    const { revision } = this.parts.versions.marks;
    if (this.#last?.record !== record || this.#last.revision !== revision) {
      this.#last = { record, revision, warranty: this.#warrantyOf(this.marks, record) };
    }
    return this.#last.warranty;
  }

  /** Whether the entries of these times are known to hit. If not, `choose()` finds out. */
  holds(timesMs: readonly number[]): boolean {
    if (this.#record === null) return false;
    const { warranty } = this;
    const latestMs = this.#latestMs;
    return timesMs.every((storedAtMs) => {
      const entry = { storedAtMs, size: 0 };
      return storedAtMs >= warranty.dayOldBeforeMs && storedAtMs <= latestMs &&
        this.trusts(storedAtMs) && warranty.vouchesFor(entry) && !warranty.isExpiring(entry);
    });
  }

  /** Repeat it after each call, until it needs none. The caller has to compare the samples. */
  async choose<Entry extends StoredEntry>(
    entries: readonly Entry[],
    limits: ChoiceLimits,
  ): Promise<Choice<Entry>> {
    const { scope: { gate, budget }, modelMs } = this;
    // Another node may have renewed the warranty.
    if (this.#record === null || !this.#hasRead && this.#plan(entries, limits).call !== "none") {
      await this.read();
    }
    const mayRenew: boolean = await this.mayRenew(limits.whole);
    const lapsedWorth = mayRenew && this.warranty.isRecent
      ? MATCHES_PER_WARRANTY
      : await this.worthOf(limits.whole);
    // Nothing is awaited between the plan and the gate, or all waiting requests would begin a check.
    const plan = this.#plan(entries, limits, mayRenew);
    const { state, call, retired, doubted, due } = plan;
    const idle = { state, roles: new Map(), worth: null, isOnlyCheck: false };
    if (call === "none" || call === "background" && this.parts.budget.isSpent) {
      return { ...idle, call: "none" };
    }
    const maySample = limits.maySample && !limits.onlyIfCached;
    const isOnlyCheck = call === "blocking" && maySample && limits.ownCall === "none" &&
      retired.length + doubted.length === 0;
    if (isOnlyCheck && gate.isAwaited(modelMs)) {
      await this.#wait(limits.client);
      return { ...idle, call: "waited" };
    }
    const dueWorth = state === "lapsed" ? lapsedWorth : MATCHES_PER_WARRANTY;
    const worth = maySample && due.length + doubted.length > 0
      ? Math.min(MATCHES_PER_WARRANTY, due.length * dueWorth)
      : null;
    if (worth !== null) gate.begin(worth, modelMs);
    const roles = await this.sample(plan, entries, maySample ? "fewest" : "none");
    if (state === "rationed") budget.pay(roles.size);
    return { state, call, roles, worth, isOnlyCheck };
  }

  /**
   * Whether entries may stand in for a check that has failed, up to `staleMs` after their warranty.
   */
  async allowsStale(entries: readonly StoredEntry[], staleMs: number): Promise<boolean> {
    const { parts: { versions, clock }, request } = this;
    if (staleMs === 0) return false;
    // Another request may have found a change meanwhile.
    const { warranty } = await this.read();
    const sinceMs = Math.max(1, clock.nowMs() - staleMs - request.revalidateMs);
    return versions.isCurrent(request) &&
      entries.every((entry) =>
        this.trusts(entry.storedAtMs) && warranty.confirmedAtMs(entry, this.#latestMs) >= sinceMs
      );
  }

  /** Returns whether to compare these young entries, to learn whether their model repeats itself. */
  async takeRepeat(entries: readonly StoredEntry[]): Promise<boolean> {
    const { doubtedAtMs } = (await this.read()).warranty.known;
    const { secondCalls } = this.scope;
    if (!secondCalls.wantsRepeat || entries.some(({ storedAtMs }) => storedAtMs <= doubtedAtMs)) {
      return false;
    }
    secondCalls.wantsRepeat = false;
    return doubtedAtMs > 0;
  }

  async read(): Promise<this> {
    this.#record = await this.parts.records.read(this.key, this.scope, () => this.readFormer());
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
    return stateOf(this.warranty.known, storedAtMs) === "trusted";
  }

  /** Whether a sample's entry stays as it is, so that small changes of the model add up. */
  keeps({ role, verdict, storedAtMs }: Finding): boolean {
    return verdict === "same" && role !== "doubted" && this.trusts(storedAtMs);
  }

  /** Whether its use extends the TTL of an entry of this time. */
  renews(storedAtMs: number): boolean {
    const { api, model } = this.request;
    return this.parts.retention.isRenewed(api, model) && this.trusts(storedAtMs);
  }

  /** Whether an audit takes place that has drawn an entry of this time. Vectors may stay for a year. */
  allowsAudit(storedAtMs: number): boolean {
    const { scope, warranty } = this;
    return storedAtMs < warranty.dayOldBeforeMs || scope.budget.takeAudit();
  }

  /** Whether a whole answer of this time misses because its model has not repeated itself. */
  isInDoubt(_storedAtMs: number): boolean {
    return false;
  }

  /** Whether a batch that calls the model anyway takes cached inputs along. */
  get takesAlong(): boolean {
    return true;
  }

  /** The text that identifies the subject in its marks. */
  protected abstract get subject(): string;
  /** Compares samples with answers of the model that they name, and applies the findings. */
  protected abstract judge(comparison: Comparison, onDelay: () => void): Promise<Finding[]>;
  /** Joins the marks with what they leave of a record. */
  protected abstract knowledgeOf(marks: Marks, record: CheckRecord): Knowledge;
  /** Saves the part of the knowledge that must outlast its record. */
  protected abstract saveMarks(known: Marks): Promise<void>;

  /** Returns the role of each of the plan's entries that is computed again, and of any others. */
  protected sample<Entry extends StoredEntry>(
    plan: Plan<Entry>,
    _entries: readonly Entry[],
    checks: Sampling,
  ): Promise<Roles<Entry>> {
    const { pacer, clock, audits: { random } } = this.parts;
    const { known, renewedSinceMs } = this.warranty;
    const current = { ...known, coverage: lapsedBefore(known.coverage, renewedSinceMs) };
    return pacer.run(chooseSamples(current, plan, { checks, nowMs: clock.nowMs(), random }));
  }

  protected readFormer(): Promise<CheckRecord> | CheckRecord {
    return EMPTY_RECORD;
  }

  /**
   * Returns how many matches an equal answer for an entry counts as, once the warranty has lapsed.
   */
  protected worthOf(_whole: Reading | undefined): Promise<number> | number {
    return MATCHES_PER_WARRANTY;
  }

  /** Whether one equal answer for an entry renews a warranty that has not lapsed. */
  protected mayRenew(_whole: Reading | undefined): Promise<boolean> | boolean {
    return true;
  }

  /** Whether the checks that have just passed are all that the warranty has needed. */
  protected get isGranted(): boolean {
    return true;
  }

  /** Whether the entries in doubt still hit under their warranty. */
  protected get toleratesDoubt(): boolean {
    return false;
  }

  /** Whether the check of another subject counts for this one. */
  protected get isNameConfirmed(): boolean {
    return false;
  }

  /** The model and its upstream, as the log names them. */
  protected get modelText(): string {
    const { model, version } = this.request;
    return `the model ${JSON.stringify(shortened(model))} at ${shownUrl(version.base)}`;
  }

  protected get marks(): Marks {
    return this.parts.versions.marks.of(this.request.version, this.subject);
  }

  /** Applies a rule. The result holds for this worker, and its marks for all, even if the store fails. */
  protected async apply(rule: (warranty: Warranty) => Knowledge): Promise<void> {
    const { records, retention, sweep } = this.parts;
    const { api, model, revalidateMs } = this.request;
    this.#record = records.copyOf(this.key, this.scope) ?? this.#record;
    const { warranty } = this;
    const before = warranty.known;
    const own = rule(warranty);
    if (own === before) return;
    this.#record = own;
    // A mismatch must be known at once. The end of a doubt depends on other requests' counts too.
    await this.saveMarks({ ...own, clearedUntilMs: before.clearedUntilMs });
    // The coverage must last for as long as the entries that are used under it.
    const ttlMs = revalidateMs + retention.ttlMs(api, model);
    const writing = records.write(this.key, this.scope, { own, ttlMs }, (stored) => {
      const { marks } = this;
      // A later mark cancels the findings.
      if (marks.markedAtMs !== own.markedAtMs) return this.knowledgeOf(marks, stored ?? own);
      return stored === null ? own : rule(this.#warrantyOf(before, stored));
    });
    await this.saveMarks(await sweep.limit(writing, HOLD_MS) ?? own);
  }

  async #compare(comparison: Comparison, onDelay: () => void): Promise<Finding[]> {
    const { samples, answers, departure } = comparison;
    const isCheck = samples.some(needsGate);
    const { gate, secondCalls } = this.scope;
    if (isCheck) gate.checkMs = this.parts.clock.nowMs() - departure.atMs;
    const isRenamed = samples.every(({ role, old: { named } }, i) =>
      role !== "width" && named !== "" && named !== answers[i].named
    );
    let findings: Finding[] = samples.map((sample) => ({ ...sample, verdict: "renamed" }));
    if (this.#record === null) await this.read();
    if (isRenamed) await this.apply(withoutWarranty);
    else findings = await this.judge(comparison, onDelay);
    if (!isCheck) return findings;
    const hasGranted = this.isGranted && samples.some(({ role }) => role === "check");
    if (findings.every(passes)) gate.pass(this.named, hasGranted);
    else gate.contest();
    secondCalls.noteCheck(samples.length);
    return findings;
  }

  /** Waits until the running checks have granted a warranty, or are no longer expected to. */
  async #wait(client: Presence): Promise<void> {
    const { gate } = this.scope;
    const { countId } = gate;
    while (gate.countId === countId && gate.isAwaited(this.modelMs)) {
      await this.parts.sweep.sleep(0);
      if (client.hasLeft) throw ProxyError.departed();
    }
    this.#hasRead = false;
  }

  #plan<Entry extends StoredEntry>(
    entries: readonly Entry[],
    limits: ChoiceLimits,
    mayRenew: boolean = true,
  ): Plan<Entry> {
    const { ownCall, maySample, onlyIfCached } = limits;
    return planChecks(this.warranty, entries, {
      ownCall: ownCall === "none" && (!maySample || onlyIfCached) ? "needed" : ownCall,
      latestMs: this.#latestMs,
      toleratesDoubt: this.toleratesDoubt,
      mayRenew,
      isNameConfirmed: this.isNameConfirmed,
      gate: onlyIfCached ? NO_CALLS : this.scope.gateState,
    });
  }

  get #latestMs(): number {
    return latestDateMs(this.parts, this.request);
  }

  /** A warranty that is dated in the future has lapsed. */
  #warrantyOf(marks: Marks, record: CheckRecord): Warranty {
    const known = this.knowledgeOf(marks, record);
    if (known.coverage.roundAtMs <= this.#latestMs) return new Warranty(known, this.#terms);
    return new Warranty(
      { ...known, coverage: lapsedBefore(known.coverage, Infinity) },
      this.#terms,
    );
  }
}

/** Returns the Unix time after which the date of an entry or a warranty lies in the future. */
export function latestDateMs({ clock }: CheckParts, { revalidateMs }: CheckedRequest): number {
  return revalidateMs === 0 ? Infinity : clock.nowMs() + SKEW_MS_MAX;
}

function withoutWarranty({ known }: Warranty): Knowledge {
  if (known.coverage.roundAtMs === 0) return known;
  return { ...known, noise: NO_NOISE, coverage: lapsedBefore(known.coverage, Infinity) };
}
