// Decides whether two answers have the same vectors, within rounding noise.
import { unpackVector } from "../apis/packed_vectors.ts";
import { isObject, parseJson } from "../json_spans.ts";

/** `unknown` means that an answer has no usable vector, which proves nothing about the model. */
export type Verdict = "same" | "different" | "unknown";

/**
 * Takes two answers as JSON, and their request's `vectorFormat()`. `tolerance` is the largest distance
 * between matching vectors, as a fraction of the old one's length.
 */
export function compareVectors(
  old: Uint8Array,
  fresh: Uint8Array,
  format: string,
  tolerance: number,
): Verdict {
  const [olds, freshes] = [old, fresh].map((json) => vectorsIn(parseJson(json), format));
  const isUsable = (vectors: number[][]) =>
    vectors.some((each) => each.some(Boolean)) &&
    vectors.every((each) => each.every(Number.isFinite));
  if (!isUsable(olds) || !isUsable(freshes)) return "unknown";
  const isSame = olds.length === freshes.length &&
    olds.every((vector, i) => isNear(vector, freshes[i], tolerance));
  return isSame ? "same" : "different";
}

function isNear(old: readonly number[], fresh: readonly number[], tolerance: number): boolean {
  let squaredDistance = 0;
  let squaredLength = 0;
  old.forEach((number, i) => {
    squaredDistance += (number - fresh[i]) ** 2;
    squaredLength += number ** 2;
  });
  return old.length === fresh.length && squaredDistance <= squaredLength * tolerance ** 2;
}

function vectorsIn(value: unknown, format: string): number[][] {
  if (typeof value === "string") return [[...unpackVector(value, format)]];
  if (Array.isArray(value)) {
    const isVector = typeof value[0] === "number" || value[0] === null;
    return isVector ? [value] : value.flatMap((each) => vectorsIn(each, format));
  }
  if (!isObject(value)) return [];
  const inner = value.embedding ?? value.embeddings ?? value.values ?? value.data;
  // Cohere has a field for each number format.
  return vectorsIn(inner ?? Object.keys(value).sort().map((name) => value[name]), format);
}
