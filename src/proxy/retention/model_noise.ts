// Measures how far a model disagrees with itself about one input.
//
// Dynamic quantization scales its numbers by batch, so an input gets another vector in every other
// company. Two versions that serve side by side give it only two vectors. Noise is therefore the
// distance that three answers all keep from each other.
import { distanceBetween, type Vectors } from "./vector_match.ts";

/** int8 has moved vectors by at most 37 %, and another model by at least 52 %. */
export const NOISY_TOLERANCE_MAX = 0.5;
/** After this time noise has to be measured again, because an exact model may have taken over. */
export const NOISE_VALID_MS = 30 * 86_400_000;
/** With fewer other inputs there are no three kinds of company, so finding no noise proves nothing. */
export const COMPANIONS_MIN = 2;
/** With MiniLM in int8, stored vectors were up to 1.45 times the measured noise away. */
const NOISE_MARGIN = 2;
/** The companions of each call, by their rank. */
const COMPANIES: readonly (readonly number[])[] = [[0], [1], [2, 3], []];
const FEW_COMPANIES: readonly (readonly number[])[] = [[0], []];

/** Returns the largest distance that this noise explains. */
export function toleranceFor(noise: number): number {
  return Math.min(NOISY_TOLERANCE_MAX, NOISE_MARGIN * noise);
}

/**
 * Asks for an input in a few kinds of company, until the noise explains `distance`. `first` is the
 * answer that is known already. Returns the noise, or null if a call has failed, or if there are too
 * few companions to tell noise from two versions.
 */
export async function measureNoise<Input>(
  first: Vectors,
  distance: number,
  companions: readonly Input[],
  askWith: (company: Input[]) => Promise<Vectors | null>,
): Promise<number | null> {
  const answers = [first];
  let noise = 0;
  const hasCompany = companions.length >= COMPANIONS_MIN;
  for (const ranks of hasCompany ? COMPANIES : FEW_COMPANIES) {
    const company = new Set(ranks.map((rank) => companions[rank % companions.length]));
    const answer = await askWith(companions.length === 0 ? [] : [...company]);
    if (answer === null) return null;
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
  return hasCompany ? noise : null;
}
