// Geohash encoding of positions as sorted set scores, bit for bit as in Redis. Each step halves the
// longitude and latitude ranges, and contributes one bit for each.

export const LONGITUDE_MAX = 180;
/** The limit of the Web Mercator projection, which excludes the poles. */
export const LATITUDE_MAX = 85.05112878;
/** The precision of a stored position, in bits per coordinate. */
export const STEPS_MAX = 26;
const SCORE_BITS = 52;
/**
 * The geohash alphabet, with 5 bits per character. A score's 52 bits fill only ten characters, so
 * the eleventh is always `0`.
 */
const ALPHABET = "0123456789bcdefghjkmnpqrstuvwxyz";
const CHARACTER_BITS = 5;
const POLE = 90;
const WORD = 2 ** 32, HALF_WORD = 2 ** 16;
/** A lookup table, because `**` with a variable exponent would dominate a conversion's time. */
const POWERS_OF_TWO = Float64Array.from({ length: SCORE_BITS + 1 }, (_, bits) => 2 ** bits);

/**
 * A grid cell at a precision of `steps` bits per coordinate. `x` counts from the west, `y` from the
 * south.
 */
export interface Cell {
  readonly x: number;
  readonly y: number;
  readonly steps: number;
}

export interface Position {
  readonly longitude: number;
  readonly latitude: number;
}

/** Returns the cell that contains a position, on a map with latitudes up to ±`latitudeMax`. */
export function cellAt(
  { longitude, latitude }: Position,
  steps: number,
  latitudeMax = LATITUDE_MAX,
): Cell {
  const x = (longitude + LONGITUDE_MAX) / (LONGITUDE_MAX * 2);
  const y = (latitude + latitudeMax) / (latitudeMax * 2);
  return {
    x: Math.trunc(x * POWERS_OF_TWO[steps]),
    y: Math.trunc(y * POWERS_OF_TWO[steps]),
    steps,
  };
}

/** Returns the lowest score in the cell. */
export function scoreOf({ x, y, steps }: Cell): number {
  return interleave(x, y) * POWERS_OF_TWO[SCORE_BITS - 2 * steps];
}

/** Returns the exclusive upper bound of the cell's scores. */
export function scoreEndOf({ x, y, steps }: Cell): number {
  return (interleave(x, y) + 1) * POWERS_OF_TWO[SCORE_BITS - 2 * steps];
}

function interleave(x: number, y: number): number {
  const low = (spreadToEvenBits(y) | spreadToEvenBits(x) << 1) >>> 0;
  const high = (spreadToEvenBits(y / HALF_WORD) | spreadToEvenBits(x / HALF_WORD) << 1) >>> 0;
  return high * WORD + low;
}

/** Decodes a score to the centre of its cell. */
export function positionOf(score: number): Position {
  const whole = toUint64(score), high = Math.floor(whole / WORD) | 0, low = whole | 0;
  const x = packEvenBits(low >>> 1) + packEvenBits(high >>> 1) * HALF_WORD;
  const y = packEvenBits(low) + packEvenBits(high) * HALF_WORD;
  const { west, east, south, north } = boundsOf({ x, y, steps: STEPS_MAX });
  return {
    longitude: Math.max(-LONGITUDE_MAX, Math.min(LONGITUDE_MAX, (west + east) / 2)),
    latitude: Math.max(-LATITUDE_MAX, Math.min(LATITUDE_MAX, (south + north) / 2)),
  };
}

/** Returns the cell's bounds in degrees. */
export function boundsOf({ x, y, steps }: Cell) {
  // Multiplying by this power of two is exact, and faster than dividing by its inverse.
  const scale = POWERS_OF_TWO[SCORE_BITS - steps] * Number.EPSILON,
    width = LONGITUDE_MAX * 2,
    height = LATITUDE_MAX * 2;
  return {
    west: -LONGITUDE_MAX + x * scale * width,
    east: -LONGITUDE_MAX + (x + 1) * scale * width,
    south: -LATITUDE_MAX + y * scale * height,
    north: -LATITUDE_MAX + (y + 1) * scale * height,
  };
}

const geohash = new Uint8Array(Math.ceil(SCORE_BITS / CHARACTER_BITS)).fill(ALPHABET.charCodeAt(0));

/**
 * Returns the standard geohash for a score, valid until the next call. It uses latitudes of ±90°,
 * unlike the score.
 */
export function geohashOf(score: number): Uint8Array {
  const { x, y } = cellAt(positionOf(score), STEPS_MAX, POLE), bits = interleave(x, y);
  for (let i = 0, left = SCORE_BITS - CHARACTER_BITS; left >= 0; left -= CHARACTER_BITS) {
    geohash[i++] = ALPHABET.charCodeAt(bits / POWERS_OF_TWO[left] & ALPHABET.length - 1);
  }
  return geohash;
}

/**
 * Returns an integer with the same low 64 bits as the score converted to a uint64. ZADD can store
 * any score, so values out of range convert as they do on x86-64.
 */
function toUint64(score: number): number {
  const whole = Math.trunc(score);
  return !(whole >= -(2 ** 63)) ? 2 ** 63 : whole < 2 ** 64 ? whole : 0;
}

/** Spreads the low 16 bits to the even bit positions. */
function spreadToEvenBits(value: number): number {
  let bits = value & 0xffff;
  bits = (bits | bits << 8) & 0x00ff00ff;
  bits = (bits | bits << 4) & 0x0f0f0f0f;
  bits = (bits | bits << 2) & 0x33333333;
  return (bits | bits << 1) & 0x55555555;
}

/** Packs the even bits into the low 16 bits. The inverse of `spreadToEvenBits()`. */
function packEvenBits(value: number): number {
  let bits = value & 0x55555555;
  bits = (bits | bits >>> 1) & 0x33333333;
  bits = (bits | bits >>> 2) & 0x0f0f0f0f;
  bits = (bits | bits >>> 4) & 0x00ff00ff;
  return (bits | bits >>> 8) & 0xffff;
}
