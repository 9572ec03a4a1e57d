// The choice of numbers for elements that are inserted into the middle of a list.
//
// A new element takes the number halfway between its neighbours. If they are too close, the smallest
// window around them that is sparse enough is renumbered evenly. A wider window must be sparser, so
// an insertion renumbers O(log n) elements on average (Bender et al., "Two simplified algorithms
// for maintaining order in a list", 2002).

/** Numbers use this many of a float64's 53 bits, so that pushes can add to them without rounding. */
const PRECISION_BITS = 44;
const INTEGER_BITS_MIN = 20;
/** The gap that renumbering must leave, in resolutions, is this times the root of the count. */
const GAP_FACTOR = 4;

/** New numbers for `count` elements from index `from`: `first`, `first + step` and so on. */
export interface Renumbering {
  readonly from: number;
  readonly count: number;
  readonly first: number;
  readonly step: number;
}

/** Returns the power of two of which new numbers between `a` and `b` are multiples. */
function resolutionOf(a: number, b: number): number {
  const integerBits = Math.ceil(Math.log2(Math.max(Math.abs(a), Math.abs(b))));
  return 2 ** (Math.max(INTEGER_BITS_MIN, integerBits) - PRECISION_BITS);
}

/** Returns a number between two others, or NaN if they are too close. */
export function numberBetween(a: number, b: number): number {
  const resolution = resolutionOf(a, b);
  if (Math.abs(a - b) < 2 * resolution) return NaN;
  return Math.round((a + b) / 2 / resolution) * resolution;
}

/** Plans a renumbering that opens a gap before the element at `index` of a list of `length`. */
export function planRenumbering(
  length: number,
  index: number,
  numberAt: (index: number) => number,
): Renumbering {
  for (let radius = 1;; radius *= 2) {
    const from = Math.max(0, index - radius);
    const end = Math.min(length, index + radius);
    const count = end - from;
    if (count === length) return { from, count, first: 0, step: 1 };
    const low = from === 0 ? Math.floor(numberAt(end)) - count - 1 : numberAt(from - 1);
    const high = end === length ? Math.ceil(low) + count + 1 : numberAt(end);
    const resolution = resolutionOf(low, high);
    const step = Math.floor((high - low) / (count + 1) / resolution) * resolution;
    if (step >= resolution * GAP_FACTOR * Math.sqrt(count)) {
      return { from, count, first: Math.floor(low / resolution) * resolution + step, step };
    }
  }
}
