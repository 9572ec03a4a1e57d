// Revalidates the old vectors of a batch; see vector_checks.ts.
//
// The fewest that can vouch for the rest count as missing, so they share the batch's call with its
// new inputs. No input is therefore computed twice, even after a mismatch.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { CacheableRequest, ProxyParts } from "../proxy_parts.ts";
import { VectorChecks, vouchesFor } from "../retention/vector_checks.ts";
import { haveSameVectors } from "../retention/vector_match.ts";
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
  readonly #samples: Sample[] = [];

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
    const sinceMs = parts.retention.freshSinceMs(request.api);
    const old = slots.filter((slot) => slot.output !== null && timeOf(slot) < sinceMs);
    if (old.length === 0) return null;
    const checks = new VectorChecks(parts, request), byTime = Map.groupBy(old, timeOf);
    const times = await checks.unvouched([...byTime.keys()].sort((a, b) => a - b));
    if (times.length === 0) return null;
    const revalidation = new Revalidation(parts, request, checks);
    for (const atMs of times) for (const slot of byTime.get(atMs)!) revalidation.#add(slot);
    return revalidation;
  }

  /** Empties the slots for which no recomputed vector vouches. Returns whether there are any. */
  async end(): Promise<boolean> {
    const format = vectorFormat(this.request), matched: number[] = [];
    let hasDiscarded = false;
    for (const { slot, storedAtMs, old, others } of this.#samples) {
      await this.parts.pacer.wait();
      if (slot.output !== null && haveSameVectors(old, this.#answerOf(slot), format)) {
        matched.push(storedAtMs);
        continue;
      }
      for (const other of others.filter(({ isComputed }) => !isComputed)) {
        discard(other);
        hasDiscarded = true;
      }
    }
    await this.checks.add(matched);
    return hasDiscarded;
  }

  #add(slot: Slot): void {
    const last = this.#samples.at(-1), storedAtMs = timeOf(slot);
    if (last && vouchesFor(last.storedAtMs, storedAtMs)) return void last.others.push(slot);
    const old = this.#answerOf(slot);
    this.request.charge.add(old.length);
    this.#samples.push({ slot, storedAtMs, old, others: [] });
    discard(slot);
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
