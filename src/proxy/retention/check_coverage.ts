// Decides for which old vectors the checks vouch.
//
// A matching sample covers the vectors that were stored in the hour after it. Older ones may predate
// a swap of the model, and much later ones may come from a model that was rolled back. It does not
// cover much longer inputs, which a new limit on their length would change.
//
// Samples that match within an hour of each other are of one model, so the vectors that they cover
// form a group, which outlasts the checks. A sample from a group also vouches for its later members.
// It never vouches for earlier ones, which a slowly changing model has left further behind.
import { type Check, CHECKS_MAX, COVERED_MS, NO_GROUP } from "./check_record.ts";

export interface StoredVector {
  readonly storedAtMs: number;
  /** The `inputSize()` of its input. */
  readonly size: number;
}

/** What decides whether a check still counts. All are Unix times. */
export interface CheckTimes {
  /** Earlier checks have lapsed, and earlier vectors need one. */
  readonly sinceMs: number;
  /** The last proof of a change, which has cancelled all checks and groups before it. */
  readonly markedAtMs: number;
  /** When the vectors that gave such proof were stored. */
  readonly mismatches: readonly number[];
}

/** About 32 tokens, which no model truncates. */
const SHORT_SIZE_MAX = 128;
/** A job that sends ever longer inputs needs a sample each time they grow by this factor. */
const SIZE_MARGIN = 1.25;

export class CheckCoverage {
  readonly #times: CheckTimes;
  readonly #checks: readonly Check[];
  readonly #valid: readonly Check[];
  readonly #checksByTime = new Map<number, readonly Check[]>();

  constructor(checks: readonly Check[], times: CheckTimes) {
    this.#times = times;
    this.#checks = checks
      .filter((it) => it.group === NO_GROUP ? this.#isValid(it) : it.matchedAtMs > times.markedAtMs)
      .map((it) => it.group === NO_GROUP ? this.#withoutMixedHour(it) : it);
    this.#valid = this.#checks.filter((it) => this.#isValid(it));
  }

  isDue(vector: StoredVector): boolean {
    return vector.storedAtMs < this.#times.sinceMs &&
      !this.#valid.some((check) => this.vouches(check, vector));
  }

  vouches({ fromMs, toMs, sizeMax, group }: Check, vector: StoredVector): boolean {
    if (vector.storedAtMs < fromMs || vector.size > sizeMax) return false;
    return vector.storedAtMs <= toMs || group !== NO_GROUP && group === this.#groupOf(vector);
  }

  /** Returns the check that results if this vector matches at `matchedAtMs`. */
  checkOf(sample: StoredVector, matchedAtMs: number): Check {
    const { storedAtMs, size } = sample;
    // The known change may be a limit just above this sample's length.
    const margin = storedAtMs <= this.#times.markedAtMs ? 1 : SIZE_MARGIN;
    return this.#withoutMixedHour({
      fromMs: storedAtMs,
      matchedAtMs,
      toMs: Math.min(storedAtMs + COVERED_MS, Math.max(storedAtMs, matchedAtMs)),
      sizeMax: Math.max(SHORT_SIZE_MAX, size * margin),
      group: this.#groupOf(sample),
    });
  }

  /**
   * Whether a check also needs the shortest of its vectors, which a fine-tune or a prefix moves most.
   * That holds until one check has passed, and for all vectors from before a known change.
   */
  needsShortSample(sample: StoredVector, shortest: StoredVector): boolean {
    return sample.size > Math.max(SHORT_SIZE_MAX, 2 * shortest.size) &&
      (this.#valid.length === 0 || sample.storedAtMs <= this.#times.markedAtMs);
  }

  /** Returns the checks to keep after these samples have matched. */
  withMatches(samples: readonly StoredVector[], matchedAtMs: number): readonly Check[] {
    if (samples.length === 0) return this.#checks;
    const added = samples.slice(0, CHECKS_MAX).map((sample) => this.checkOf(sample, matchedAtMs));
    const recent = this.#valid.filter((check) => matchedAtMs - check.matchedAtMs <= COVERED_MS);
    const merged = new Set([...recent, ...added].map(({ group }) => group));
    merged.delete(NO_GROUP);
    const group = 1 + Math.max(NO_GROUP, ...this.#checks.map((check) => check.group));
    const kept = this.#checks
      .filter((check) => !added.some((other) => includes(other, check)))
      .map((check) => merged.has(check.group) ? { ...check, group } : check);
    return [
      ...joinOverlaps(kept.filter((check) => !this.#isValid(check))),
      ...kept.filter((check) => this.#isValid(check)),
      ...added.map((check) => ({ ...check, group })),
    ].slice(-CHECKS_MAX);
  }

  #isValid({ matchedAtMs }: Check): boolean {
    return matchedAtMs >= this.#times.sinceMs;
  }

  #groupOf({ storedAtMs, size }: StoredVector): number {
    const checks = this.#checksByTime.getOrInsertComputed(
      storedAtMs,
      () => this.#checks.filter((check) => isInPeriod(storedAtMs, check)),
    );
    return checks.findLast(({ sizeMax }) => size <= sizeMax)?.group ?? NO_GROUP;
  }

  /** In an hour in which another model has served, a sample covers only its own answer. */
  #withoutMixedHour(check: Check): Check {
    const isMixed = this.#times.mismatches.some((atMs) => isInPeriod(atMs, check));
    return isMixed ? { ...check, toMs: check.fromMs } : check;
  }
}

function isInPeriod(atMs: number, { fromMs, toMs }: Check): boolean {
  return atMs >= fromMs && atMs <= toMs;
}

function includes(outer: Check, inner: Check): boolean {
  return outer.fromMs <= inner.fromMs && outer.toMs >= inner.toMs && outer.sizeMax >= inner.sizeMax;
}

/** Lapsed checks only say who belongs to a group, so steady traffic needs few of them. */
function joinOverlaps(lapsed: readonly Check[]): Check[] {
  const joined: Check[] = [];
  for (const check of lapsed.toSorted((a, b) => a.sizeMax - b.sizeMax || a.fromMs - b.fromMs)) {
    const last = joined.at(-1);
    if (
      last?.group === check.group && last.sizeMax === check.sizeMax && check.fromMs <= last.toMs
    ) {
      joined[joined.length - 1] = { ...last, toMs: Math.max(last.toMs, check.toMs) };
    } else joined.push(check);
  }
  return joined.sort((a, b) => a.toMs - b.toMs);
}
