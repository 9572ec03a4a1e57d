// Measures how far the vectors of two answers are apart.
import { includesAscii } from "../../runtime/byte_text.ts";
import { unpackVector } from "../apis/packed_vectors.ts";
import { isObject, parseJson } from "../messages/json_spans.ts";

/** All vectors of one answer. */
export type Vectors = readonly (readonly number[])[];

export interface Difference {
  /** NaN if either answer has no usable vectors. */
  readonly distance: number;
  /** Whether dense vectors have another number of dimensions. */
  readonly hasOtherWidth: boolean;
}

const SPARSE_FIELD: Uint8Array = new TextEncoder().encode('"indices"');

/** Takes two answers for one input, as JSON. */
export function differenceOf(old: Uint8Array, fresh: Uint8Array, format: string): Difference {
  const olds = usableVectors(old, format);
  const freshes = usableVectors(fresh, format);
  if (olds === null || freshes === null) return { distance: NaN, hasOtherWidth: false };
  const hasOtherWidth = olds[0].length !== freshes[0].length && !includesAscii(old, SPARSE_FIELD);
  return { distance: distanceBetween(olds, freshes), hasOtherWidth };
}

/** Takes an answer as JSON, and its request's `vectorFormat()`. */
export function usableVectors(answer: Uint8Array, format: string): Vectors | null {
  const vectors = vectorsIn(parseJson(answer), format);
  const isUsable = vectors.some((each) => each.some(Boolean)) &&
    vectors.every((each) => each.every(Number.isFinite));
  return isUsable ? vectors : null;
}

/** Returns the largest distance as a fraction of the old vector's length, or Infinity if shapes differ. */
export function distanceBetween(olds: Vectors, freshes: Vectors): number {
  if (olds.length !== freshes.length) return Infinity;
  return olds.reduce((most, old, i) => Math.max(most, relativeDistance(old, freshes[i])), 0);
}

function relativeDistance(old: readonly number[], fresh: readonly number[]): number {
  if (old.length !== fresh.length) return Infinity;
  let squaredDistance = 0;
  let squaredLength = 0;
  old.forEach((number, i) => {
    squaredDistance += (number - fresh[i]) ** 2;
    squaredLength += number ** 2;
  });
  return squaredDistance === 0 ? 0 : Math.sqrt(squaredDistance / squaredLength);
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
