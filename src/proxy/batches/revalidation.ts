// Revalidates the old vectors of a batch; see vector_checks.ts.
//
// The fewest that can vouch for the rest count as missing, so they share the batch's call with its
// new inputs. No input is therefore computed twice, even after a mismatch.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { CacheableRequest, ProxyParts } from "../proxy_parts.ts";
import { checksKeyOf, freshSinceMs, VectorChecks } from "../retention/vector_checks.ts";
import { compareVectors } from "../retention/vector_match.ts";
import { joinAnswer } from "./batch_answer.ts";
import type { Slot } from "./batch_outputs.ts";

/** A vector that is recomputed, and those for which it can vouch. */
interface Sample {
  readonly slot: Slot;
  readonly storedAtMs: number;
  /** An answer with only its old vector. */
  readonly old: Uint8Array;
  readonly others: Slot[];
}

export class Revalidation {
  /** Whether a vector has proved that the model has changed. */
  hasMismatch = false;
  /** The samples that have not been compared. */
  #samples: Sample[] = [];
  /** The slots for which this batch's own samples have vouched. */
  readonly #vouched = new Set<Slot>();

  private constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly checks: VectorChecks,
  ) {}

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
    const due = new Set(await checks.due([...new Set(old.map(timeOf))]));
    if (due.size === 0) return null;
    const revalidation = new Revalidation(parts, request, checks);
    revalidation.#sample(old.filter((slot) => due.has(timeOf(slot))));
    return revalidation;
  }

  /** Compares the samples that have been recomputed. Empties the slots of those that fail. */
  async compare(): Promise<void> {
    const { pacer, retention, versions } = this.parts;
    const { version } = this.request;
    const ready = this.#samples.filter(({ slot }) => slot.output !== null);
    const format = vectorFormat(this.request);
    const matched: number[] = [];
    const mismatched: number[] = [];
    this.#samples = this.#samples.filter(({ slot }) => slot.output === null);
    for (const { slot, storedAtMs, old, others } of ready) {
      await pacer.wait();
      const verdict = compareVectors(old, this.#answerOf(slot), format, retention.tolerance);
      if (verdict !== "unknown") (verdict === "same" ? matched : mismatched).push(storedAtMs);
      for (const other of [slot, ...others]) {
        if (verdict === "same" || other === slot) this.#vouched.add(other);
        else if (!other.isComputed) discard(other);
      }
    }
    // Later mismatches of the same change may renew the mark, which the batch's calls still follow.
    if (this.hasMismatch) version.markedAtMs = versions.marks.timeOf(version);
    this.hasMismatch ||= mismatched.length > 0;
    await this.checks.record(matched, mismatched);
  }

  /** After a mismatch, takes samples of the cached vectors that were not due before. */
  doubtTheRest(slots: readonly Slot[]): void {
    this.#sample(slots.filter((slot) => !slot.isComputed && !this.#vouched.has(slot)));
  }

  #sample(slots: readonly Slot[]): void {
    let last: Sample | null = null;
    for (const slot of slots.toSorted((a, b) => timeOf(a) - timeOf(b))) {
      const storedAtMs = timeOf(slot);
      if (last !== null && this.checks.vouchesFor(last.storedAtMs, storedAtMs)) {
        last.others.push(slot);
        continue;
      }
      last = { slot, storedAtMs, old: this.#answerOf(slot), others: [] };
      this.request.charge.add(last.old.length);
      this.#samples.push(last);
      discard(slot);
    }
  }

  #answerOf({ output }: Slot): Uint8Array {
    return joinBytes(joinAnswer(this.request.api.list!, {}, [output!], () => []));
  }
}

function timeOf({ output }: Slot): number {
  return output!.description.storedAtMs;
}

function discard(slot: Slot): void {
  slot.discardedAtMs = timeOf(slot);
  slot.output = null;
}
