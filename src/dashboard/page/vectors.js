// Decodes little-endian vectors.

/**
 * By type: the bytes per element, and how to read one. A float that is narrower than a double also
 * has the bits of its fraction, and the exponent of its smallest normal number.
 */
export const VECTOR_TYPES = {
  FLOAT32: [4, (view, at) => view.getFloat32(at, true), 23, -126],
  FLOAT64: [8, (view, at) => view.getFloat64(at, true)],
  FLOAT16: [2, (view, at) => float16(view.getUint16(at, true)), 10, -14],
  BFLOAT16: [2, (view, at) => bfloat16(view.getUint16(at, true)), 7, -126],
  INT8: [1, (view, at) => view.getInt8(at)],
  UINT8: [1, (view, at) => view.getUint8(at)],
};
/** This many digits identify any FLOAT32. */
const DIGITS_MAX = 9;

/**
 * Decodes the bytes as numbers, each the shortest decimal that gives the same element. Returns null
 * if their length does not fit the type.
 */
export function vectorOf(bytes, type) {
  const [size, read, fractionBits, exponentMin] = VECTOR_TYPES[type];
  if (bytes.length === 0 || bytes.length % size !== 0) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const numbers = Array.from({ length: bytes.length / size }, (_, i) => read(view, i * size));
  if (fractionBits === undefined) return numbers;
  return numbers.map((number) => shortest(number, fractionBits, exponentMin));
}

function shortest(value, fractionBits, exponentMin) {
  if (value === 0 || !Number.isFinite(value)) return value;
  // The numbers that round to a power of two reach twice as far above it as below it.
  const middle = value * (1 + 2 ** -(fractionBits + 3));
  for (let digits = 1; digits < DIGITS_MAX; digits++) {
    for (const near of [value, middle]) {
      const decimal = Number(near.toPrecision(digits));
      if (nearestFloat(decimal, fractionBits, exponentMin) === value) return decimal;
    }
  }
  return Number(value.toPrecision(DIGITS_MAX));
}

/** Rounds ties to even. */
function nearestFloat(value, fractionBits, exponentMin) {
  const exponent = Math.max(exponentMin, Math.floor(Math.log2(Math.abs(value))));
  const unit = 2 ** (exponent - fractionBits);
  const units = value / unit;
  return unit * (Math.abs(units % 1) === 0.5 ? 2 * Math.round(units / 2) : Math.round(units));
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
  if (numbers === null) return null;
  const texts = numbers.map((number) => Object.is(number, -0) ? "-0" : String(number));
  return `${type} × ${numbers.length} [${texts.join(", ")}]`;
}

function float16(bits) {
  const sign = bits & 0x8000 ? -1 : 1, exponent = bits >> 10 & 31, fraction = (bits & 1023) / 1024;
  if (exponent === 31) return fraction === 0 ? sign * Infinity : NaN;
  return sign * (exponent === 0 ? fraction * 2 ** -14 : (1 + fraction) * 2 ** (exponent - 15));
}

function bfloat16(bits) {
  return new Float32Array(Uint32Array.of(bits << 16).buffer)[0];
}
