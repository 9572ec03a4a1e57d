// The HyperLogLog cardinality estimate, computed from the histogram of register values.
//
// Like Redis, this follows Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog
// sketches" (2017).
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import { kernelFor } from "./register_kernel.ts";
import { REGISTERS, wordsOf } from "./sketch.ts";

/** The hash bits left after the 14 index bits (q in the paper). Registers range from 0 to q + 1. */
const RUNS = 50;
/** 1 / (2 ln 2) */
const ALPHA = 0.721347520444481703680;

/** Returns how many registers have each value. */
function histogramOf(registers: Uint8Array): Int32Array {
  const counts = pooledWords(64), kernel = kernelFor(registers);
  if (kernel !== null) {
    for (let value = 0, left = REGISTERS; left > 0 && value < counts.length; value++) {
      counts[value] = kernel.count(registers.byteOffset, value);
      left -= counts[value];
    }
    return counts;
  }
  const words = wordsOf(registers);
  let emptyWords = 0;
  for (let i = 0; i < words.length; i++) {
    const four = words[i];
    if (four === 0) {
      emptyWords++;
      continue;
    }
    counts[four & 63]++;
    counts[four >> 8 & 63]++;
    counts[four >> 16 & 63]++;
    counts[four >> 24]++;
  }
  counts[0] += emptyWords * 4;
  return counts;
}

/** Returns the histogram of registers that are all zero. */
export function emptyHistogram(): Int32Array {
  const counts = pooledWords(64);
  counts[0] = REGISTERS;
  return counts;
}

/** Estimates the cardinality. The registers are scanned only if their histogram is not given. */
export function cardinalityOf(registers: Uint8Array, histogram: Int32Array | null = null): number {
  const counts = histogram ?? histogramOf(registers);
  let sum = REGISTERS * tau((REGISTERS - counts[RUNS + 1]) / REGISTERS);
  for (let run = RUNS; run >= 1; run--) sum = (sum + counts[run]) * 0.5;
  sum += REGISTERS * sigma(counts[0] / REGISTERS);
  return Math.round(ALPHA * REGISTERS * REGISTERS / sum);
}

function tau(x: number): number {
  if (x === 0 || x === 1) return 0;
  let factor = 1, sum = 1 - x, before: number;
  do {
    x = Math.sqrt(x);
    before = sum;
    factor *= 0.5;
    sum -= (1 - x) * (1 - x) * factor;
  } while (before !== sum);
  return sum / 3;
}

function sigma(x: number): number {
  if (x === 1) return Infinity;
  let factor = 1, sum = x, before: number;
  do {
    x *= x;
    before = sum;
    sum += x * factor;
    factor += factor;
  } while (before !== sum);
  return sum;
}
