// What is known about the cached vectors of one model, set of parameters and client.
//
// Checks (check_coverage.ts) and random audits compute some old vectors again. A mismatch puts all
// earlier vectors in doubt, which ends in one of two ways (doubt_streak.ts).
//
// Doubt and its ending are marks (vector_marks.ts), which are never lost. The coverage, the streak and
// the model's noise are in one small key, whose loss only costs further samples.
import { VECTOR_TTL_MS } from "../../config/proxy_settings.ts";
import { embeds } from "../apis/api.ts";
import { spanAt } from "../apis/request_kind.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import { HEAP } from "../store/cache_entry.ts";
import type { Standing } from "../versions/request_version.ts";
import { lapsedBefore, NO_COVERAGE, withMatch } from "./check_coverage.ts";
import type { CheckParts, VectorRequest } from "./check_parts.ts";
import {
  type CheckRecord,
  decodeRecord,
  EMPTY_RECORD,
  encodeRecord,
  NO_NOISE,
  type Noise,
  RECORD_BYTES_MAX,
} from "./check_record.ts";
import { endingOf, NO_STREAK, withAnswer } from "./doubt_streak.ts";
import { convertRecord, FORMER_RECORD_BYTES_MAX } from "./former_checks.ts";
import { watchedAgeMs, watchStartAfter } from "./rollback_watch.ts";
import type { Finding } from "./sample.ts";

/** How often per `--proxy-revalidate` the mismatches of one change can set a mark. */
const REPEATED_MARKS_MAX = 24;
const OUTLIER_SHARE_MAX = 0.02;
/** Of simultaneous writes only one succeeds. */
const WRITE_ATTEMPTS_MAX = 4;

/** Returns the Unix time from which the request's entries need no check, and are not in doubt. */
export function freshSinceMs(parts: CheckParts, { api, version }: VectorRequest): number {
  if (!embeds(api)) return 0;
  return Math.max(oldBeforeMs(parts), parts.versions.marks.timeOf(version) + 1);
}

/** Returns the Unix time from which the request's entries are not audited. */
export function unauditedSinceMs(parts: CheckParts, { api, version }: VectorRequest): number {
  const sinceMs = embeds(api) ? oldBeforeMs(parts) : 0;
  if (sinceMs === 0 || version.markedAtMs <= sinceMs) return sinceMs;
  return Math.max(sinceMs, parts.unixMs() - watchedAgeMs(parts.versions.marks, version));
}

/** Returns a name for all of a request but its inputs, in the form of a key. */
export function subjectOf({ keys }: CheckParts, request: CacheableRequest): string {
  const { list, requires = "content" } = request.api;
  const none = { start: 0, end: 0 };
  const inputs = spanAt(request, list?.inputs ?? requires) ?? none;
  return keys.ofInputs(request, inputs, "checks")(none);
}

function oldBeforeMs({ retention: { revalidateMs }, unixMs }: CheckParts): number {
  return revalidateMs > 0 ? unixMs() - revalidateMs : 0;
}

export class VectorChecks {
  /** Earlier vectors are old, and earlier rounds have lapsed. It is fixed, so that a slow request ends. */
  readonly oldBeforeMs: number;
  #record: CheckRecord = EMPTY_RECORD;

  private constructor(
    readonly parts: CheckParts,
    readonly request: VectorRequest,
    readonly subject: string,
  ) {
    this.oldBeforeMs = oldBeforeMs(parts);
  }

  static async read(
    parts: CheckParts,
    request: VectorRequest,
    subject: string,
  ): Promise<VectorChecks> {
    const checks = new VectorChecks(parts, request, subject);
    checks.#record = await checks.#readRecord() ?? await checks.#convertFormer();
    return checks;
  }

  get standing(): Standing {
    return this.parts.versions.marks.standingOf(this.request.version, this.subject);
  }

  /** The record as it was read, with this request's own findings. */
  get record(): CheckRecord {
    return this.#withoutCancelled(this.#record);
  }

  /** Returns a function to call for each vector that is served. It renews the old ones. */
  renewer(): (key: string, storedAtMs: number) => void {
    const { retention, renewals } = this.parts;
    const { distrustedUntilMs } = this.standing;
    const isRenewed = retention.isRenewed(this.request.api, this.request.model);
    return (key, storedAtMs) => {
      const isEligible = storedAtMs > distrustedUntilMs && storedAtMs < this.oldBeforeMs;
      if (isRenewed && isEligible) renewals.add(key, storedAtMs);
    };
  }

  /** Whether a sample's entry stays as it is. Ask after `report()`. */
  keeps({ role, verdict, storedAtMs }: Finding): boolean {
    return verdict === "same" && role !== "doubted" && storedAtMs > this.standing.distrustedUntilMs;
  }

  /** Records one answer's findings and measured noise. Its call was sent under the mark `sentAfterMs`. */
  async report(
    findings: readonly Finding[],
    measured: Noise | null,
    sentAfterMs: number,
  ): Promise<void> {
    const { retiredUntilMs, markedAtMs: formerMarkMs } = this.standing;
    const mismatches = findings.filter((it) =>
      it.verdict === "different" && it.storedAtMs > retiredUntilMs
    );
    // One outlier among many samples does not suggest that the model has lost its noise.
    const keepsNoise = mismatches.length > 0 && mismatches.every(({ role }) => role !== "check");
    const noise = measured ?? (keepsNoise ? this.record.noise : null);
    // Concurrent batches compare many more vectors than a doubt needs, and would keep reopening it.
    const areOutliers = mismatches.every((it) => it.role === "doubted" && !it.hasOtherWidth) &&
      mismatches.length <= OUTLIER_SHARE_MAX * findings.length;
    if (!areOutliers) await this.#mark(mismatches);
    // The matches may be those of the model before another request's mismatch.
    else if (sentAfterMs !== formerMarkMs) return;
    const { standing } = this;
    // An audit only begins a doubt, so that one answer of a faulty replica retires nothing.
    const doubted = findings.filter((it) =>
      isDoubted(standing, it.storedAtMs) &&
      (it.role === "doubted" || it.role === "check" && it.verdict === "different")
    );
    const checked = findings.filter(({ role }) => role === "check");
    const hasPassed = mismatches.length === 0 && checked.every(({ verdict }) => verdict === "same");
    const matched = hasPassed ? checked : [];
    if (doubted.length + matched.length === 0 && noise === null) return;
    const nowMs = this.parts.unixMs();
    await this.#update((record) => {
      const streak = withAnswer(record.streak, doubted);
      const isOfFormerModel = doubted.length > 0 && endingOf(streak) === "retired";
      const coverage = matched.reduce(
        (all, it) => withMatch(all, it, nowMs, standing.markedAtMs),
        record.coverage,
      );
      return {
        ...record,
        streak,
        coverage,
        noise: isOfFormerModel ? NO_NOISE : noise ?? record.noise,
      };
    });
  }

  /** Begins a doubt, unless the vectors are in doubt already. Retires them if their width has changed. */
  async #mark(mismatches: readonly Finding[]): Promise<void> {
    const { versions: { marks }, retention, statistics, unixMs } = this.parts;
    const { request, subject, standing } = this;
    const latestMs = mismatches.reduce((most, it) => Math.max(most, it.storedAtMs), 0);
    const watchedSinceMs = watchStartAfter(mismatches, this.parts, request.version);
    if (mismatches.some(({ role, hasOtherWidth }) => hasOtherWidth && role !== "audit")) {
      statistics.add(request.model, "retirements");
      return await marks.add(request, latestMs, { subject, state: "retired" }, watchedSinceMs);
    }
    // After a swap every old vector fails, and a mark for each would keep all new vectors due.
    const isExplained = latestMs <= standing.markedAtMs &&
      standing.clearedUntilMs < standing.markedAtMs &&
      unixMs() - standing.markedAtMs < retention.revalidateMs / REPEATED_MARKS_MAX;
    const doubt = latestMs > standing.distrustedUntilMs
      ? { subject, state: "doubted" } as const
      : null;
    if (!isExplained) await marks.add(request, latestMs, doubt, watchedSinceMs);
    else if (doubt !== null) await marks.rule(request, doubt, standing.markedAtMs);
  }

  /** Changes the record, and ends the doubt if that is due. Both apply even if the store fails. */
  async #update(change: (record: CheckRecord) => CheckRecord): Promise<void> {
    const { sweep, statistics, versions: { marks } } = this.parts;
    this.#record = change(this.record);
    const stored = await sweep.limit(this.#write(change), HOLD_MS);
    const { streak, doubtedAtMs } = this.#withoutCancelled(stored ?? this.#record);
    const state = endingOf(streak);
    if (state === null || !isDoubted(this.standing, doubtedAtMs)) return;
    if (state === "retired") statistics.add(this.request.model, "retirements");
    await marks.rule(this.request, { subject: this.subject, state }, doubtedAtMs);
  }

  /** Returns the record that was stored, or null. */
  async #write(change: (record: CheckRecord) => CheckRecord): Promise<CheckRecord | null> {
    const { store, retention } = this.parts;
    const { markedAtMs } = this.standing;
    for (let i = 0; i < WRITE_ATTEMPTS_MAX; i++) {
      const [lease] = await store.claim([this.#key], "shared");
      if (typeof lease !== "object") break;
      const found = this.#withoutCancelled(await this.#readRecord() ?? EMPTY_RECORD);
      const record = found.markedAtMs === markedAtMs ? change(found) : found;
      const count = await store.write([lease], {
        // The periods must last for as long as the vectors that are used under these checks.
        ttlMs: retention.revalidateMs + VECTOR_TTL_MS,
        encode: (_, memory) => encodeRecord(record, memory),
      });
      if (count === 1) return record;
    }
    return null;
  }

  #withoutCancelled(record: CheckRecord): CheckRecord {
    const { markedAtMs, doubtedAtMs } = this.standing;
    const hasNewMark = record.markedAtMs < markedAtMs;
    const hasNewDoubt = record.doubtedAtMs < doubtedAtMs;
    return {
      markedAtMs,
      doubtedAtMs,
      noise: hasNewMark ? NO_NOISE : record.noise,
      coverage: hasNewMark || hasNewDoubt
        ? NO_COVERAGE
        : lapsedBefore(record.coverage, this.oldBeforeMs),
      streak: hasNewDoubt ? NO_STREAK : record.streak,
    };
  }

  async #readRecord(): Promise<CheckRecord | null> {
    const value = await this.#readValue(this.#key, RECORD_BYTES_MAX);
    return value && decodeRecord(value);
  }

  /** The former key is left to the nodes that still use it during an upgrade. */
  async #convertFormer(): Promise<CheckRecord> {
    const value = await this.#readValue(`${this.subject}:checks`, FORMER_RECORD_BYTES_MAX);
    if (value === null) return EMPTY_RECORD;
    const record = convertRecord(value, this.oldBeforeMs, this.standing.markedAtMs);
    await this.#update(() => record);
    return record;
  }

  async #readValue(key: string, bytesMax: number): Promise<Uint8Array | null> {
    const [value] = await this.parts.store.read([key], { memory: HEAP, bytesMax, isLookup: false });
    return value instanceof Uint8Array ? value : null;
  }

  get #key(): string {
    return `${this.subject}:3:checks`;
  }
}

function isDoubted({ retiredUntilMs, distrustedUntilMs }: Standing, storedAtMs: number): boolean {
  return storedAtMs > retiredUntilMs && storedAtMs <= distrustedUntilMs;
}
