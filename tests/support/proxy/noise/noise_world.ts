// One worker's checks of whole answers, in front of a noisy model and on a simulated clock.
//
// The checks are the real ones. The store, HTTP and the steps of answer_review.ts are replaced, so
// that thousands of runs take minutes.
import { AnswerChecks } from "../../../../src/proxy/revalidation/answer_checks.ts";
import { AuditSchedule } from "../../../../src/proxy/revalidation/audit_schedule.ts";
import type { CheckedRequest, CheckParts } from "../../../../src/proxy/revalidation/check_parts.ts";
import { type CheckRecord, EMPTY_RECORD } from "../../../../src/proxy/revalidation/check_record.ts";
import type { ChoiceLimits, Comparison } from "../../../../src/proxy/revalidation/checks.ts";
import type { SampleRole } from "../../../../src/proxy/revalidation/sample.ts";
import { ScopeState } from "../../../../src/proxy/revalidation/scope_state.ts";
import { TextOpenings } from "../../../../src/proxy/revalidation/text_openings.ts";
import { SharedSet } from "../../../../src/proxy/resources/shared_set.ts";
import type { Scope } from "../../../../src/proxy/versions/scopes.ts";
import type { Marks } from "../../../../src/proxy/versions/vector_marks.ts";
import { fractionOf, mix, NoisyAnswer, type NoisyModel } from "./noisy_models.ts";

/** What has happened since the change of the weights. */
export interface NoiseResult {
  /** The hits that the new weights would have answered differently. */
  oldCount: number;
  /** Those that came over 90 s after the change. */
  lateCount: number;
  callCount: number;
  hasRetired: boolean;
}

const PERIOD_MS: number = 60_000;
const LATE_MS: number = 90_000;
const CALL_MS: number = 400;
/** A server pads each batch to the next of these sizes. */
const BATCH_SIZES: readonly number[] = [1, 2, 4, 8, 16, 24, 32];
/** The promises of one event settle within so many turns. */
const TURNS_PER_EVENT: number = 32;
const SCOPE: Scope = { id: "s", words: [1, 1] };
const REQUEST = {
  api: { generation: {} },
  model: "m",
  version: { scope: SCOPE, base: "http://model.invalid" },
  upstream: {},
  revalidateMs: PERIOD_MS,
} as CheckedRequest;

export class NoiseWorld {
  readonly result: NoiseResult = { oldCount: 0, lateCount: 0, callCount: 0, hasRetired: false };
  #nowMs: number = 1_800_000_000_000;
  #drawCount: number = 0;
  #change: number = 0;
  #changedAtMs: number = Infinity;
  #marks: Marks = { markedAtMs: 0, doubtedAtMs: 0, clearedUntilMs: 0, retiredUntilMs: 0 };
  /** The next one is last. */
  readonly #timers: { readonly atMs: number; run(): void }[] = [];
  readonly #callTimesMs: number[] = [];
  readonly #entries = new Map<number, NoisyAnswer>();
  readonly #running = new Map<number, Promise<void>>();
  readonly #parts: CheckParts = this.#createParts();

  /** The entries are from an evaluation at concurrency 32, about 100 s ago. */
  constructor(readonly model: NoisyModel, readonly seed: number, promptCount: number) {
    for (let prompt = 0; prompt < promptCount; prompt++) {
      const size = prompt < 288 ? 32 : 12;
      const answer = this.#answerOf(prompt, 0, [size, size, size, size]);
      answer.storedAtMs = this.#nowMs - 100_000 + CALL_MS * (prompt >> 5) + prompt % 32;
      this.#entries.set(prompt, answer);
    }
  }

  /** Returns a number from 0 up to 1. */
  random(): number {
    return fractionOf(mix(this.seed, 99), this.#drawCount++);
  }

  sleep(ms: number): Promise<void> {
    const atMs = this.#nowMs + ms;
    const index = this.#timers.findLastIndex((timer) => timer.atMs > atMs) + 1;
    return new Promise((run) => this.#timers.splice(index, 0, { atMs, run }));
  }

  /** Replaces the weights with ones that change this share of tokens. */
  swap(change: number): void {
    this.#change = change;
    this.#changedAtMs = this.#nowMs;
  }

  /** Advances the clock until the traffic and all of its calls have ended. */
  async finish(traffic: Promise<void>): Promise<NoiseResult> {
    while (true) {
      for (let turn = 0; turn < TURNS_PER_EVENT; turn++) await null;
      const timer = this.#timers.pop();
      if (timer === undefined) break;
      this.#nowMs = timer.atMs;
      timer.run();
    }
    await traffic;
    return this.result;
  }

  async ask(prompt: number): Promise<void> {
    const entry = this.#entries.get(prompt);
    if (entry === undefined) return await this.#share(prompt, () => this.#replace(prompt));
    const { storedAtMs } = entry;
    const scope = this.#scopeState();
    const sinceMs = Math.max(this.#nowMs - PERIOD_MS, this.#marks.markedAtMs + 1);
    if (storedAtMs >= sinceMs + scope.leadMs(CALL_MS)) return this.#serve(entry, scope, false);
    const checks = this.#checksOf(scope, CALL_MS, this.#nowMs);
    if (checks.holds([storedAtMs])) return this.#serveOrAudit(prompt, entry, checks);
    const stored = { storedAtMs, size: 0 };
    const limits = { ownCall: "none", maySample: true, client: {}, whole: entry };
    const { state, call, roles, worth } = await checks.choose(
      [stored],
      limits as unknown as ChoiceLimits,
    );
    if (call === "waited") return await this.ask(prompt);
    const role = roles.get(stored);
    if (role === undefined) {
      if (state === "held") this.#serveOrAudit(prompt, entry, checks);
      else this.#serve(entry, scope, false);
    } else if (call === "background") {
      void this.#compare(prompt, entry, role as SampleRole, checks);
      this.#serve(entry, scope, true);
    } else {
      if (this.#running.has(prompt) && worth !== null) scope.gate.cancel(worth);
      await this.#share(
        prompt,
        () => role === "replaced" ? this.#replace(prompt) : this.#compare(prompt, entry, role),
      );
    }
  }

  #serveOrAudit(prompt: number, entry: NoisyAnswer, checks: AnswerChecks): void {
    const { audits } = this.#parts;
    const isAudited = entry.storedAtMs < this.#nowMs - PERIOD_MS &&
      audits.draw([entry], SCOPE, false).length > 0 && checks.allowsAudit(entry.storedAtMs);
    if (isAudited) {
      audits.unattended.add(SCOPE.id);
      void this.#compare(prompt, entry, "audit", checks).then(() => audits.unattended.clear());
    }
    this.#serve(entry, checks.scope, isAudited);
  }

  #serve(entry: NoisyAnswer, scope: ScopeState, hasCall: boolean): void {
    scope.noteHit(1, hasCall);
    if (!entry.isOutdatedBy(this.#change)) return;
    this.result.oldCount++;
    if (this.#nowMs > this.#changedAtMs + LATE_MS) this.result.lateCount++;
  }

  /** Joins the running call for a prompt, or starts one. */
  #share(prompt: number, start: () => Promise<void>): Promise<void> {
    const running = this.#running;
    return running.getOrInsertComputed(
      prompt,
      () => start().then(() => void running.delete(prompt)),
    );
  }

  async #replace(prompt: number): Promise<void> {
    this.#store(prompt, await this.#call(prompt));
  }

  /** A comparison in the background continues with the checks of its request. */
  async #compare(
    prompt: number,
    old: NoisyAnswer,
    role: SampleRole,
    background?: AnswerChecks,
  ): Promise<void> {
    const departure = { atMs: this.#nowMs, markedAtMs: this.#marks.markedAtMs };
    const fresh = await this.#call(prompt);
    const calls = { charge: { keepFor() {} }, ask: async () => [await this.#call(prompt)] };
    const checks = background ?? this.#checksOf(this.#scopeState(), 0, departure.atMs);
    const [finding] = await checks.compare({
      samples: [{ storedAtMs: old.storedAtMs, size: 0, role, key: `${prompt}`, index: 0, old }],
      answers: [fresh],
      calls: calls as unknown as Comparison["calls"],
      departure,
      awaited: background ? "byNobody" : "forItself",
    });
    if (background === undefined) {
      if (!checks.keeps(finding)) this.#store(prompt, fresh);
    } else if (finding.verdict === "different") this.#entries.delete(prompt);
  }

  #store(prompt: number, answer: NoisyAnswer): void {
    answer.storedAtMs = this.#nowMs;
    this.#entries.set(prompt, answer);
  }

  /** Each quarter of the answer is in a batch with the calls that run at its end. */
  async #call(prompt: number): Promise<NoisyAnswer> {
    const sentAtMs = this.#nowMs;
    const change = this.#change;
    this.#callTimesMs.push(sentAtMs);
    if (sentAtMs >= this.#changedAtMs) this.result.callCount++;
    await this.sleep(CALL_MS);
    const recent = this.model.isByBatch ? this.#callTimesMs.slice(-80) : [];
    const sizes = [1, 2, 3, 4].map((quarter) => {
      const atMs = sentAtMs + quarter * CALL_MS / 4 - 1;
      return recent.filter((timeMs) => timeMs <= atMs && timeMs > atMs - CALL_MS).length;
    });
    return this.#answerOf(prompt, change, sizes);
  }

  #answerOf(prompt: number, change: number, batchSizes: readonly number[]): NoisyAnswer {
    const { model, seed } = this;
    let state = model.isByBatch ? 0 : mix(seed, this.#drawCount++);
    const deciders = batchSizes.map((size) => {
      state = mix(state, BATCH_SIZES.findIndex((padded) => padded >= size));
      return state;
    });
    return new NoisyAnswer(model, mix(mix(seed, 5), prompt), change, deciders);
  }

  #scopeState(): ScopeState {
    return new ScopeState(this.#parts.scopeWords, SCOPE, PERIOD_MS, this.#parts.clock);
  }

  #checksOf(scope: ScopeState, modelMs: number, atMs: number): AnswerChecks {
    return new AnswerChecks(this.#parts, REQUEST, scope, "p", "m", modelMs, atMs);
  }

  #createParts(): CheckParts {
    const clock = { nowMs: () => this.#nowMs };
    let record: CheckRecord = EMPTY_RECORD;
    const marks = {
      revision: 0,
      of: () => this.#marks,
      save: (_request: unknown, _subject: string, next: Marks): void => {
        if (next.retiredUntilMs <= this.#marks.retiredUntilMs) return;
        this.#marks = next;
        marks.revision++;
        this.result.hasRetired = true;
      },
    };
    const records = {
      copyOf: () => record,
      read: () => record,
      write(_key: string, _scope: unknown, { own }: { own: CheckRecord }): CheckRecord {
        record = own;
        return record;
      },
    };
    const pauses = new SharedSet(new SharedArrayBuffer(64));
    return {
      clock,
      records,
      versions: { marks },
      scopeWords: new Float64Array(256),
      countedEntries: new Set(),
      openings: new TextOpenings(),
      audits: new AuditSchedule(0.02, pauses, () => this.random(), clock),
      retention: { ttlMs: () => 86_400_000 },
      sweep: { limit: (work: unknown) => work, sleep: () => this.sleep(50) },
      budget: { isSpent: false },
      pacer: { run: runAtOnce },
      log: { inform() {} },
      logError(error: unknown): never {
        throw error;
      },
    } as unknown as CheckParts;
  }
}

function runAtOnce<Result>(steps: Generator<void, Result>): Result {
  while (true) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
