// The compressed form of a vector: 7 bits for each number, with a known error.
//
//   node   low · step · bias · weight · norm · error (float64)
//          | document · tag · links · pending position | codes
//
// The vector minus the field's centre is about low + step × code. With the biases, the product of
// two such vectors gives their cost, which grows linearly with their distance
// (`vector_kernel.wat`).
import type { VectorField } from "../definition.ts";
import type { IndexMemory } from "../memory/index_memory.ts";

/**
 * Offsets in float64s. `weight` is step × the sum of the codes, and `error` is the norm of the
 * quantization error. The error is negated if the bias was computed from codes, and is therefore
 * inexact too.
 */
export const LOW = 0, STEP = 1, BIAS = 2, WEIGHT = 3, NORM = 4, ERROR = 5;
/**
 * Offsets in 32-bit words. DOCUMENT is −1 once the vector is deleted. PENDING is the node's
 * position in the list of unlinked nodes, or −1 once it is linked.
 */
export const DOCUMENT = 12, TAG = 13, LINKS = 14, PENDING = 15, CODES = 16;
/**
 * The width of the generation in a tag. A tag is a node's id followed by a generation, so that a
 * link to an earlier node with the same id can be recognized.
 */
export const GENERATION_BITS = 7;
/** The largest code. The SIMD dot product requires one operand to fit in 7 bits. */
const CODE_MAX = 127;

/** Returns the words that a node's codes take. They are padded with zeros to groups of 16. */
export function codeWordsOf({ dimensions }: VectorField): number {
  return Math.ceil(dimensions / 16) * 4;
}

/** Writes the float64s and the codes of a node. `centre` is all zeros until the field has one. */
export function compress(
  { words, doubles }: IndexMemory,
  node: number,
  values: Float64Array,
  centre: Float64Array,
  field: VectorField,
): void {
  const { length } = values, head = node / 2;
  let low = Infinity, high = -Infinity, squares = 0, dotWithCentre = 0;
  for (let i = 0; i < length; i++) {
    const value = values[i] - centre[i];
    if (value < low) low = value;
    if (value > high) high = value;
    squares += value * value;
    dotWithCentre += value * centre[i];
  }
  const step = (high - low) / CODE_MAX, perStep = step > 0 ? 1 / step : 0;
  let sum = 0, squaredError = 0;
  for (let at = 0, count = codeWordsOf(field); at < count; at++) {
    let word = 0;
    for (let i = at * 4, end = Math.min(length, i + 4); i < end; i++) {
      const value = values[i] - centre[i] - low, code = (value * perStep + 0.5) & CODE_MAX;
      word |= code << (i & 3) * 8;
      sum += code;
      squaredError += (value - code * step) * (value - code * step);
    }
    words[node + CODES + at] = word;
  }
  doubles[head + LOW] = low;
  doubles[head + STEP] = step;
  doubles[head + BIAS] = field.metric === "L2" ? -squares / 2 : dotWithCentre;
  doubles[head + WEIGHT] = step * sum;
  doubles[head + NORM] = Math.sqrt(squares);
  doubles[head + ERROR] = Math.sqrt(squaredError);
}

/** The vector that a node stands for, without the centre. */
export function decompress(
  { words, doubles }: IndexMemory,
  node: number,
  length: number,
): Float64Array {
  const low = doubles[node / 2 + LOW], step = doubles[node / 2 + STEP];
  const values = new Float64Array(length);
  for (let i = 0; i < length; i++) {
    values[i] = low + step * (words[node + CODES + (i >> 2)] >>> (i & 3) * 8 & 255);
  }
  return values;
}
