// Measures how far a model disagrees with itself about one input.
//
// Dynamic quantization scales its numbers by batch, so an input gets another vector beside other
// inputs. Two versions that serve side by side give it only two vectors. Noise is therefore the
// distance that three answers all keep from each other.
import type { Sample } from "./sample.ts";
import type { SampleCalls } from "./sample_calls.ts";
import { distanceBetween, usableVectors } from "./vector_match.ts";

/** int8 has moved vectors by at most 37 %, and another model by at least 52 %. */
export const NOISY_TOLERANCE_MAX = 0.5;
/** After this time noise has to be measured again, because an exact model may have taken over. */
export const NOISE_VALID_MS = 30 * 86_400_000;
/** With fewer other inputs there are no three different batches, so finding no noise proves nothing. */
export const COMPANIONS_MIN = 2;
/** With MiniLM in int8, stored vectors were up to 1.45 times the measured noise away. */
const NOISE_MARGIN = 2;
/** The other inputs of each call, by their rank. */
const BATCHES: readonly (readonly number[])[] = [[0], [1], [2, 3], []];
export const NOISE_CALLS_MAX: number = BATCHES.length;
const FEW_BATCHES: readonly (readonly number[])[] = [[0], []];

/** Returns the largest distance that this noise explains. */
export function toleranceFor(noise: number): number {
  return Math.min(NOISY_TOLERANCE_MAX, NOISE_MARGIN * noise);
}

/**
 * Asks for the input of the sample `at` in a few batches, until the noise explains its `distance`.
 * The result is inconclusive if a call fails, or if too few inputs cannot tell noise from two versions.
 */
export async function measureNoise(
  calls: SampleCalls,
  samples: readonly Sample[],
  at: number,
  firstAnswer: Uint8Array,
  distance: number,
): Promise<number | "inconclusive"> {
  const { count, format } = calls.inputs;
  const { index } = samples[at];
  const sampled = new Set(samples.map((it) => it.index));
  const unsampled = Array.from({ length: count }, (_, i) => i).filter((i) => !sampled.has(i));
  // The other samples have been in its batch already, so they come last.
  const others = [...unsampled, ...sampled].filter((i) => i !== index);
  const hasCompanions = count > COMPANIONS_MIN;
  const answers = [usableVectors(firstAnswer, format)!];
  let noise = 0;
  for (const ranks of hasCompanions ? BATCHES : FEW_BATCHES) {
    const batch = new Set([index, ...ranks.map((rank) => others[rank % others.length] ?? index)]);
    const results = await calls.ask([...batch]);
    const answer = results && usableVectors(results[0].body, format);
    if (answer === null) return "inconclusive";
    const distances = answers.map((earlier) => distanceBetween(earlier, answer));
    for (let i = 0; i < answers.length; i++) {
      for (let j = 0; j < i; j++) {
        const third = distanceBetween(answers[j], answers[i]);
        noise = Math.max(noise, Math.min(distances[i], distances[j], third));
      }
    }
    answers.push(answer);
    const isSteady = answers.length > 2 && toleranceFor(Math.max(...distances)) < distance;
    if (isSteady || toleranceFor(noise) >= distance) return noise;
  }
  return hasCompanions ? noise : "inconclusive";
}
