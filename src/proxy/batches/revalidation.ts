// Revalidates the old vectors of a batch; see vector_checks.ts.
//
// The fewest that can vouch for the rest count as missing, so they share the batch's call with its
// new inputs. A sample that matches keeps its entry, so that small changes of the model add up.
import { vectorFormat } from "../apis/vector_check.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { CheckCoverage, StoredVector } from "../retention/check_coverage.ts";
import type { Check } from "../retention/check_record.ts";
import { inputSize } from "../retention/input_size.ts";
import { checksKeyOf, freshSinceMs, renewerOf, VectorChecks } from "../retention/vector_checks.ts";
import { answerDistance, type Verdict } from "../retention/vector_match.ts";
import type { Slot } from "./batch_outputs.ts";
import { answerWith, NoiseMeter } from "./noise_meter.ts";

interface CachedVector extends StoredVector {
  readonly slot: Slot;
}

/** A vector that is recomputed. */
interface Sample extends CachedVector {
  /** An answer with only its old vector. */
  readonly old: Uint8Array;
  /** Set once it has been recomputed, if it has a usable vector. */
  distance: number | null;
}

/** A check that passes if all its samples match, and the other vectors for which it then vouches. */
interface PendingCheck {
  readonly check: Check;
  readonly samples: Sample[];
  readonly others: CachedVector[];
}

/** The vectors that are examined before other clients get a turn. */
const VECTORS_PER_STEP = 128;

export class Revalidation {
  /** Whether a vector has proved that the model has changed. */
  hasMismatch = false;
  /** The keys of the samples whose entries must not be replaced. */
  readonly keptKeys = new Set<string>();
  readonly meter: NoiseMeter;
  readonly #pending = new Set<PendingCheck>();
  /** The slots for which this batch's own samples have vouched. */
  readonly #vouched = new Set<Slot>();

  private constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly checks: VectorChecks,
    readonly slots: readonly Slot[],
  ) {
    this.meter = new NoiseMeter(parts, request, checks, slots);
  }

  /** Empties the slots that are to be recomputed. Returns null if no vector needs a check. */
  static async begin(
    parts: ProxyParts,
    request: CacheableRequest,
    slots: readonly Slot[],
  ): Promise<Revalidation | null> {
    const sinceMs = freshSinceMs(parts, request);
    const old = slots.filter((slot) => slot.output !== null && timeOf(slot) < sinceMs);
    if (old.length === 0) return null;
    const checks = new VectorChecks(parts, request, checksKeyOf(parts, request), request.charge);
    const coverage = await checks.read();
    const revalidation = new Revalidation(parts, request, checks, slots);
    await revalidation.#sample(old, coverage, (vector) => coverage.isDue(vector));
    return revalidation.#pending.size === 0 ? null : revalidation;
  }

  /** Judges the recomputed samples, unless that takes more calls. Empties the slots that fail. */
  async compare(measuredNoise: number | null = null): Promise<void> {
    const { pacer } = this.parts;
    const { version } = this.request;
    const renew = renewerOf(this.parts, this.request);
    const matched: Sample[] = [];
    const mismatched: Sample[] = [];
    for (const pending of this.#pending) {
      const { samples, others } = pending;
      if (samples.some(({ slot }) => slot.output === null)) continue;
      await pacer.wait();
      const verdicts = samples.map((sample) => this.#verdictOn(sample));
      const hasFailed = verdicts.includes("different") || verdicts.includes("unknown");
      for (const { slot } of samples) {
        if (!hasFailed) this.keptKeys.add(slot.key);
        // The call that has recomputed this sample has ended without storing it.
        else if (this.keptKeys.delete(slot.key)) slot.output = null;
      }
      if (!hasFailed && verdicts.includes(null)) continue;
      this.#pending.delete(pending);
      for (const { slot } of hasFailed ? samples : [...samples, ...others]) this.#vouched.add(slot);
      if (hasFailed) {
        mismatched.push(...samples.filter((_, i) => verdicts[i] === "different"));
        for (const { slot } of others) if (!slot.isComputed) discard(slot);
      } else {
        matched.push(samples[0]);
        for (const { slot, storedAtMs } of samples) renew(slot.storedKey, storedAtMs);
      }
    }
    // Later mismatches of the same change may renew the mark, which the batch's calls still follow.
    if (this.hasMismatch) version.markedAtMs = this.checks.markedAtMs;
    this.hasMismatch ||= mismatched.length > 0;
    await this.checks.record(matched, mismatched, measuredNoise);
  }

  /** Judges all recomputed samples. Call it between the batch's calls. */
  async decide(): Promise<void> {
    await this.compare();
    const [farthest] = [...this.#pending].flatMap(({ samples }) => samples)
      .filter(({ distance }) => distance !== null)
      .sort((a, b) => b.distance! - a.distance!);
    if (farthest === undefined) return;
    await this.compare(await this.meter.run(farthest.slot, farthest.distance!));
  }

  /** After a mismatch, takes samples of the cached vectors that were not due before. */
  async doubtTheRest(): Promise<void> {
    const rest = this.slots.filter((slot) => !slot.isComputed && !this.#vouched.has(slot));
    if (rest.length > 0) await this.#sample(rest, await this.checks.read(), () => true);
  }

  #verdictOn(sample: Sample): Verdict | null {
    const { request } = this;
    sample.distance ??= answerDistance(
      sample.old,
      answerWith(request, sample.slot.output!),
      vectorFormat(request),
    );
    return sample.distance === null ? "unknown" : this.meter.verdictOn(sample.distance);
  }

  async #sample(
    slots: readonly Slot[],
    coverage: CheckCoverage,
    isDue: (vector: StoredVector) => boolean,
  ): Promise<void> {
    const { body, inputs } = this.request;
    const due: CachedVector[] = [];
    const added: PendingCheck[] = [];
    await this.parts.pacer.forEach(slots, VECTORS_PER_STEP, (slot) => {
      const size = inputSize(body, inputs![slot.position]);
      const vector = { slot, storedAtMs: timeOf(slot), size };
      if (isDue(vector)) due.push(vector);
    });
    due.sort((a, b) => a.storedAtMs - b.storedAtMs || b.size - a.size);
    await this.parts.pacer.forEach(due, VECTORS_PER_STEP, (vector) => {
      const voucher = added.findLast(({ check }) => coverage.vouches(check, vector));
      if (voucher !== undefined) return void voucher.others.push(vector);
      const check = coverage.checkOf(vector, Date.now());
      added.push({ check, samples: [this.#take(vector)], others: [] });
    });
    for (const pending of added) {
      const { samples, others } = pending;
      const shortest = others.reduce((a, b) => b.size < a.size ? b : a, samples[0]);
      if (coverage.needsShortSample(samples[0], shortest)) {
        others.splice(others.indexOf(shortest), 1);
        samples.push(this.#take(shortest));
      }
      this.#pending.add(pending);
    }
  }

  #take(vector: CachedVector): Sample {
    const old = answerWith(this.request, vector.slot.output!);
    this.request.charge.add(old.length);
    discard(vector.slot);
    return { ...vector, old, distance: null };
  }
}

function timeOf({ output }: Slot): number {
  return output!.description.storedAtMs;
}

function discard(slot: Slot): void {
  slot.discardedAtMs = timeOf(slot);
  slot.output = null;
}
