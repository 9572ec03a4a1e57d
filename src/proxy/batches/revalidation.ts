// Revalidates the old vectors of a batch; see vector_checks.ts.
//
// The fewest that can vouch for the rest count as missing, so they share the batch's call with its
// new inputs. A sample that matches keeps its entry, so that small changes of the model add up.
import { vectorFormat } from "../apis/vector_check.ts";
import type { CacheableRequest, ProxyParts } from "../proxy_parts.ts";
import type { CheckCoverage, StoredVector } from "../retention/check_coverage.ts";
import type { Check } from "../retention/check_record.ts";
import { inputSize } from "../retention/input_size.ts";
import { checksKeyOf, freshSinceMs, VectorChecks } from "../retention/vector_checks.ts";
import { answerDistance } from "../retention/vector_match.ts";
import type { Slot } from "./batch_outputs.ts";
import { answerWith, NoiseProbe } from "./noise_probe.ts";

interface CachedVector extends StoredVector {
  readonly slot: Slot;
}

/** A vector that is recomputed, and those for which it can vouch. */
interface Sample extends CachedVector {
  readonly check: Check;
  /** An answer with only its old vector. */
  readonly old: Uint8Array;
  readonly others: Slot[];
  /** Set once it has been recomputed, if it has a usable vector. */
  distance: number | null;
}

/** The vectors that are examined before other clients get a turn. */
const VECTORS_PER_STEP = 128;

export class Revalidation {
  /** Whether a vector has proved that the model has changed. */
  hasMismatch = false;
  /** The keys of the samples whose entries must not be replaced. */
  readonly keptKeys = new Set<string>();
  readonly probe: NoiseProbe;
  /** The samples without a verdict. */
  readonly #samples = new Set<Sample>();
  /** The slots for which this batch's own samples have vouched. */
  readonly #vouched = new Set<Slot>();

  private constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly checks: VectorChecks,
    readonly slots: readonly Slot[],
  ) {
    this.probe = new NoiseProbe(parts, request, checks, slots);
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
    return revalidation.#samples.size === 0 ? null : revalidation;
  }

  /** Judges the recomputed samples, unless that takes more calls. Empties the slots that fail. */
  async compare(measuredNoise: number | null = null): Promise<void> {
    const { pacer, retention, renewals } = this.parts;
    const { api, model, version } = this.request;
    const format = vectorFormat(this.request);
    const matched: Sample[] = [];
    const mismatched: Sample[] = [];
    for (const sample of this.#samples) {
      const { slot, old, others } = sample;
      if (slot.output === null) continue;
      await pacer.wait();
      sample.distance ??= answerDistance(old, answerWith(this.request, slot.output), format);
      const verdict = sample.distance === null ? "unknown" : this.probe.verdictOn(sample.distance);
      if (verdict === null || verdict === "same") this.keptKeys.add(slot.key);
      if (verdict === null) continue;
      this.#samples.delete(sample);
      this.#vouched.add(slot);
      if (verdict === "same") {
        matched.push(sample);
        for (const other of others) this.#vouched.add(other);
        if (retention.isRenewed(api, model)) renewals.add(slot.storedKey, sample.storedAtMs);
        continue;
      }
      if (verdict === "different") mismatched.push(sample);
      for (const other of others) if (!other.isComputed) discard(other);
      // The call that has recomputed this sample has ended without storing it.
      if (this.keptKeys.delete(slot.key)) slot.output = null;
    }
    // Later mismatches of the same change may renew the mark, which the batch's calls still follow.
    if (this.hasMismatch) version.markedAtMs = this.checks.markedAtMs;
    this.hasMismatch ||= mismatched.length > 0;
    await this.checks.record(matched, mismatched, measuredNoise);
  }

  /** Judges all recomputed samples. Call it between the batch's calls. */
  async decide(): Promise<void> {
    await this.compare();
    const [farthest] = [...this.#samples]
      .filter(({ distance }) => distance !== null)
      .sort((a, b) => b.distance! - a.distance!);
    if (farthest === undefined) return;
    await this.compare(await this.probe.run(farthest.slot, farthest.distance!));
  }

  /** After a mismatch, takes samples of the cached vectors that were not due before. */
  async doubtTheRest(): Promise<void> {
    const rest = this.slots.filter((slot) => !slot.isComputed && !this.#vouched.has(slot));
    if (rest.length > 0) await this.#sample(rest, await this.checks.read(), () => true);
  }

  async #sample(
    slots: readonly Slot[],
    coverage: CheckCoverage,
    isDue: (vector: StoredVector) => boolean,
  ): Promise<void> {
    const { body, inputs, charge } = this.request;
    const due: CachedVector[] = [];
    const samples: Sample[] = [];
    await this.parts.pacer.forEach(slots, VECTORS_PER_STEP, (slot) => {
      const size = inputSize(body, inputs![slot.position]);
      const vector = { slot, storedAtMs: timeOf(slot), size };
      if (isDue(vector)) due.push(vector);
    });
    due.sort((a, b) => a.storedAtMs - b.storedAtMs || b.size - a.size);
    await this.parts.pacer.forEach(due, VECTORS_PER_STEP, (vector) => {
      const voucher = samples.findLast(({ check }) => coverage.vouches(check, vector));
      if (voucher !== undefined) return void voucher.others.push(vector.slot);
      const old = answerWith(this.request, vector.slot.output!);
      const check = coverage.checkOf(vector, Date.now());
      samples.push({ ...vector, check, old, others: [], distance: null });
      charge.add(old.length);
      discard(vector.slot);
    });
    for (const sample of samples) this.#samples.add(sample);
  }
}

function timeOf({ output }: Slot): number {
  return output!.description.storedAtMs;
}

function discard(slot: Slot): void {
  slot.discardedAtMs = timeOf(slot);
  slot.output = null;
}
