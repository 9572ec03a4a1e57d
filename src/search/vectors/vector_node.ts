// A quantized vector, with 7 bits for each number and a known error. It is called a node, because
// it is also a node of the HNSW graph if the field has one.
//
//   node   low · step · bias · weight · norm · error (float64)
//          | document · tag · links · pending position | codes
//
// Each number of the vector, minus that of the field's centre, is about low + step × code. The cost
// of two nodes is computed from their dot product and their biases, and grows linearly with their
// distance (`vector_kernel.wat`).
import type { VectorField } from "../definition.ts";
import type { IndexMemory } from "../memory/index_memory.ts";

/**
 * The offsets of a node's float64 fields, in float64s. WEIGHT holds step × the sum of the codes.
 * ERROR holds the norm of the quantization error. A negative ERROR marks a node that was quantized
 * again from its codes, whose bias is therefore inexact too.
 */
export const LOW = 0, STEP = 1, BIAS = 2, WEIGHT = 3, NORM = 4, ERROR = 5;
/**
 * The offsets of a node's int32 fields, in words. DOCUMENT holds −1 once the vector is deleted.
 * PENDING holds the node's position in the list of unlinked nodes, or −1 once it is linked.
 */
export const DOCUMENT = 12, TAG = 13, LINKS = 14, PENDING = 15, CODES = 16;
/**
 * The width of the generation in a tag. A tag is a node's id followed by a generation, so that a
 * link to an earlier node with the same id can be recognized.
 */
export const GENERATION_BITS = 7;
export const IDS_MAX: number = 2 ** (31 - GENERATION_BITS);
/** The largest code. The SIMD dot product requires one operand to fit in 7 bits. */
const CODE_MAX = 127;

/** Returns the size of a quantized vector's codes in words. They are padded to 16 bytes. */
export function codeWordsOf({ dimensions }: VectorField): number {
  return Math.ceil(dimensions / 16) * 4;
}

/**
 * Quantizes `values` into the node at address `node`. `centre` is subtracted first, and is all
 * zeros until the field has a centre.
 */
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

/** Returns the approximate vector that a node holds, still relative to the field's centre. */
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
