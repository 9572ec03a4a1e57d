// Decodes little-endian vectors.

/** By type: bytes per element, significant digits, and how to read one. */
export const VECTOR_TYPES = {
  FLOAT32: [4, 7, (view, at) => view.getFloat32(at, true)],
  FLOAT64: [8, 17, (view, at) => view.getFloat64(at, true)],
  FLOAT16: [2, 4, (view, at) => float16(view.getUint16(at, true))],
  BFLOAT16: [2, 3, (view, at) => bfloat16(view.getUint16(at, true))],
  INT8: [1, 3, (view, at) => view.getInt8(at)],
  UINT8: [1, 3, (view, at) => view.getUint8(at)],
};

/** Decodes the bytes as numbers. Returns null if their length does not fit the type. */
export function vectorOf(bytes, type) {
  const [size, digits, read] = VECTOR_TYPES[type];
  if (bytes.length === 0 || bytes.length % size !== 0) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return Array.from(
    { length: bytes.length / size },
    (_, i) => Number(read(view, i * size).toPrecision(digits)),
  );
}

/** Returns the types whose size fits the length of the bytes. */
export function vectorTypesOf({ length }) {
  return Object.keys(VECTOR_TYPES).filter((type) => length % VECTOR_TYPES[type][0] === 0);
}

/** Whether the bytes look like an embedding. Other data read as floats has extreme exponents. */
export function isLikelyFloat32(bytes) {
  const numbers = vectorOf(bytes, "FLOAT32") ?? [];
  const isOrdinary = (number) => Math.abs(number) > 1e-12 && Math.abs(number) < 1e6;
  return numbers.length >= 2 && numbers.some(isOrdinary) &&
    numbers.every((number) => number === 0 || isOrdinary(number));
}

/**
 * Formats a vector, such as `FLOAT32 × 2 [0.5, -1]`. Returns null if the length does not fit the
 * type.
 */
export function vectorText(bytes, type) {
  const numbers = vectorOf(bytes, type);
  return numbers === null ? null : `${type} × ${numbers.length} [${numbers.join(", ")}]`;
}

function float16(bits) {
  const sign = bits & 0x8000 ? -1 : 1, exponent = bits >> 10 & 31, fraction = (bits & 1023) / 1024;
  if (exponent === 31) return fraction === 0 ? sign * Infinity : NaN;
  return sign * (exponent === 0 ? fraction * 2 ** -14 : (1 + fraction) * 2 ** (exponent - 15));
}

function bfloat16(bits) {
  return new Float32Array(Uint32Array.of(bits << 16).buffer)[0];
}
