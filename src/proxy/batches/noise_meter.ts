// Decides for one batch how far a sample may differ, and asks the model if noise may explain it.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import {
  COMPANIONS_MIN,
  measureNoise,
  NOISE_VALID_MS,
  NOISY_TOLERANCE_MAX,
  toleranceFor,
} from "../retention/model_noise.ts";
import type { VectorChecks } from "../retention/vector_checks.ts";
import { usableVectors, type Vectors, type Verdict } from "../retention/vector_match.ts";
import { shortened } from "../versions/named_version.ts";
import { joinAnswer } from "./batch_answer.ts";
import type { Slot } from "./batch_outputs.ts";
import { type Envelope, withUsageOf } from "./envelope.ts";
import { NoiseCall } from "./noise_call.ts";
import { entriesOf, type Output } from "./output_entries.ts";

/** Returns an answer with only this output. */
export function answerWith({ api }: CacheableRequest, output: Output): Uint8Array {
  return joinBytes(joinAnswer(api.list!, {}, [output], () => []));
}

export class NoiseMeter {
  /** The inputs of the meter's calls, and an envelope with their usage. */
  sentCount = 0;
  envelope: Envelope | null = null;
  /** The measured noise, or why there is none. */
  #noise: number | "untried" | "inconclusive" = "untried";

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly checks: VectorChecks,
    readonly slots: readonly Slot[],
  ) {}

  /** Judges a sample by its distance. Returns null if that takes `run()`. */
  verdictOn(distance: number): Verdict | null {
    const { allowsForNoise, tolerance, revalidateMs } = this.parts.retention;
    const { noise, markedAtMs } = this.checks;
    const nowMs = Date.now();
    if (distance <= tolerance) return "same";
    if (!allowsForNoise || distance > NOISY_TOLERANCE_MAX) return "different";
    const isValid = nowMs - noise.measuredAtMs < NOISE_VALID_MS;
    if (isValid && distance <= toleranceFor(noise.distance)) return "same";
    if (this.#noise === "inconclusive") return "unknown";
    if (this.#noise !== "untried") {
      return distance <= toleranceFor(this.#noise) ? "same" : "different";
    }
    // After a change every old vector differs, and one measurement serves for all.
    const isSettled = nowMs - markedAtMs < revalidateMs && (isValid || !this.#hasCompany);
    return isSettled ? "different" : null;
  }

  /** Measures the noise of a sample that has been recomputed. Returns it if others can rely on it. */
  async run(sample: Slot, distance: number): Promise<number | null> {
    const noise = await measureNoise(
      this.#vectorsOf(sample.output!)!,
      distance,
      // The computed inputs have been its company already, so they come last.
      this.slots.filter((slot) => slot !== sample).sort((a, b) =>
        Number(a.isComputed) - Number(b.isComputed)
      ),
      (company) => this.#ask([sample, ...company]),
    );
    this.#noise = noise ?? "inconclusive";
    if (noise === null) return null;
    const isNoisy = toleranceFor(noise) > this.parts.retention.tolerance;
    if (isNoisy) this.#warn(noise);
    if (isNoisy || this.#hasCompany) return noise;
    // A model that was noisy in batches may repeat a lone input exactly.
    const wasNoisy = toleranceFor(this.checks.noise.distance) > this.parts.retention.tolerance;
    if (wasNoisy) this.#noise = "inconclusive";
    return null;
  }

  get #hasCompany(): boolean {
    return this.slots.length > COMPANIONS_MIN;
  }

  /** Returns the vectors of the first input. */
  async #ask(slots: readonly Slot[]): Promise<Vectors | null> {
    const { request } = this;
    const split = await new NoiseCall(this.parts, request, slots).result.promise;
    if (split === null) return null;
    this.sentCount += slots.length;
    this.envelope = withUsageOf(request.api, this.envelope, split.envelope);
    const inputs = slots.map(({ position }) => request.inputs![position]);
    return this.#vectorsOf(entriesOf(split, inputs, request, 0)[0]);
  }

  #vectorsOf(output: Output): Vectors | null {
    return usableVectors(answerWith(this.request, output), vectorFormat(this.request));
  }

  #warn(noise: number): void {
    const { model, version } = this.request;
    // Rounding keeps later measurements from repeating the line.
    const percent = Math.ceil(toleranceFor(noise) * 10) * 10;
    this.parts.log.warnOnce(
      `the model ${JSON.stringify(shortened(model))} at ${version.base} gives one input ` +
        "different vectors in different batches, as int8 models do; checks may miss a change " +
        `of up to ${percent} %, such as a fine-tune, so declare those with MODELVERSION`,
    );
  }
}
