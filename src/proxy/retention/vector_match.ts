// Decides whether two answers have the same vectors, within rounding noise.
import { Buffer } from "node:buffer";
import { isObject, parseJson } from "../json_spans.ts";

/**
 * The largest distance between matching vectors, as a fraction of their length. Servers that compute
 * in 16 bits round differently in batches of another size.
 */
const DISTANCE_MAX = 0.01;

/** Takes two answers as JSON, and their request's `vectorFormat()`. */
export function haveSameVectors(old: Uint8Array, fresh: Uint8Array, format: string): boolean {
  const [olds, freshes] = [old, fresh].map((json) => vectorsIn(parseJson(json), format));
  return olds.length > 0 && olds.length === freshes.length &&
    olds.every((vector, i) => isNear(vector, freshes[i]));
}

function isNear(old: readonly number[], fresh: readonly number[]): boolean {
  let squaredDistance = 0, squaredLength = 0;
  old.forEach((number, i) => {
    squaredDistance += (number - fresh[i]) ** 2;
    squaredLength += number ** 2;
  });
  return old.length === fresh.length && squaredDistance < squaredLength * DISTANCE_MAX ** 2;
}

function vectorsIn(value: unknown, format: string): number[][] {
  if (typeof value === "string") return [numbersOf(Buffer.from(value, "base64"), format)];
  if (Array.isArray(value)) {
    return typeof value[0] === "number" ? [value] : value.flatMap((it) => vectorsIn(it, format));
  }
  if (!isObject(value)) return [];
  const inner = value.embedding ?? value.embeddings ?? value.values ?? value.data;
  // Cohere has a field for each number format.
  return vectorsIn(inner ?? Object.keys(value).sort().map((name) => value[name]), format);
}

/** Decodes packed numbers. Those of one byte are compared as integers, whatever they encode. */
function numbersOf(bytes: Uint8Array, format: string): number[] {
  if (/int\d|binary|e\dm\d/.test(format)) return [...new Int8Array(bytes)];
  const view = new DataView(bytes.buffer, bytes.byteOffset), isLittle = !format.includes("big");
  const read = (widthBytes: number, get: (at: number) => number) =>
    Array.from({ length: bytes.length / widthBytes }, (_, i) => get(i * widthBytes));
  if (!format.includes("float16")) return read(4, (at) => view.getFloat32(at, isLittle));
  if (!format.includes("bfloat16")) return read(2, (at) => view.getFloat16(at, isLittle));
  const widened = Int32Array.from(read(2, (at) => view.getUint16(at, isLittle) << 16));
  return [...new Float32Array(widened.buffer)];
}
