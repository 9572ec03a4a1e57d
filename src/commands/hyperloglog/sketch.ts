// The HyperLogLog string format, byte for byte as in Redis.
//
//   0..3     "HYLL"
//   4        0: dense, 1: sparse; then three zeros
//   8..15    the cached cardinality, little-endian; the highest bit marks it as stale
//   16...    dense: 16,384 registers of 6 bits, the first in the lowest bits
//            sparse: run-length encoded registers
//              00nnnnnn            n + 1 registers of value 0
//              01nnnnnn nnnnnnnn   n + 1 registers of value 0
//              1vvvvvnn            n + 1 registers of value v + 1
import { grown } from "../../bytes/grown_array.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import { kernelFor } from "./register_kernel.ts";

export const REGISTERS = 16_384;
export const HEADER_BYTES = 16;
export const DENSE_BYTES = HEADER_BYTES + REGISTERS * 6 / 8;
/** A sparse sketch needs at most two bytes per register. */
export const BYTES_MAX = HEADER_BYTES + REGISTERS * 2;

const MAGIC = [0x48, 0x59, 0x4c, 0x4c];
const ENCODING = 4;
const DENSE = 0;
const SPARSE = 1;
const COUNT = 8;
/** The offset of the byte with the stale bit. */
export const STALE_AT = 15;
const STALE_BIT = 0x80;
const WIDE = 0x40;
const VALUE = 0x80;
const ZEROS_MAX = 64;
/** The capacity of a new sketch beyond its length. */
const SPARE_BYTES = 64;
const VALUES_MAX = 4;
const SPARSE_VALUE_MAX = 32;
/** After a change, this many runs are checked for neighbours that can be merged. */
const RUNS_MERGED_MAX = 5;
const BIT_6_OF_BYTES = 0x40404040;
/** A run's length by its first byte, or 0 if it has two. This avoids an unpredictable branch. */
const SHORT_RUN_LENGTHS = Uint8Array.from(
  { length: 256 },
  (_, header) => header >= VALUE ? (header & 3) + 1 : header >= WIDE ? 0 : header + 1,
);
/** Up to this length a byte loop is faster than a native call. */
const BYTE_LOOP_MAX = 64;
/** The up to three runs that replace one. */
const newRuns = new Uint8Array(5);

/** Whether `bytes` starts with a valid header for a HyperLogLog of `lengthBytes`. */
export function isSketch(bytes: Uint8Array, lengthBytes: number): boolean {
  if (lengthBytes < HEADER_BYTES || lengthBytes > BYTES_MAX) return false;
  for (let i = 0; i < MAGIC.length; i++) if (bytes[i] !== MAGIC[i]) return false;
  if (bytes[ENCODING] > SPARSE) return false;
  return bytes[ENCODING] !== DENSE || lengthBytes === DENSE_BYTES;
}

export function isDense(bytes: Uint8Array): boolean {
  return bytes[ENCODING] === DENSE;
}

/** Returns the cached cardinality, or −1 if it is stale. */
export function cachedCount(bytes: Uint8Array): number {
  if ((bytes[STALE_AT] & STALE_BIT) !== 0) return -1;
  return Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(COUNT, true));
}

/**
 * Merges the sketch into `registers` by taking the maximum of each. Returns false if it is corrupt.
 * A sparse sketch also updates `histogram`, the number of registers with each value.
 */
export function mergeRegisters(
  registers: Uint8Array,
  bytes: Uint8Array,
  length: number,
  histogram: Int32Array | null = null,
): boolean {
  if (isDense(bytes)) {
    const kernel = kernelFor(registers, bytes);
    if (kernel !== null) {
      kernel.merge(registers.byteOffset, bytes.byteOffset + HEADER_BYTES);
      return true;
    }
    // Three bytes hold four registers, which are compared at once in the bytes of one word.
    const words = wordsOf(registers);
    for (let i = 0, at = HEADER_BYTES; i < words.length; i++, at += 3) {
      const packed = bytes[at] | bytes[at + 1] << 8 | bytes[at + 2] << 16, old = words[i];
      const four = packed & 0x3f | packed << 2 & 0x3f00 | packed << 4 & 0x3f0000 |
        packed << 6 & 0x3f000000;
      // Bit 6 of a byte survives the subtraction if the old register is at least as large.
      const isKept = ((old | BIT_6_OF_BYTES) - four) & BIT_6_OF_BYTES;
      const keptMask = isKept - (isKept >> 6);
      words[i] = old & keptMask | four & ~keptMask;
    }
    return true;
  }
  let index = 0;
  for (let at = HEADER_BYTES; at < length; at += runBytes(bytes, at)) {
    const end = index + runLength(bytes, at), value = runValue(bytes, at);
    if (end > REGISTERS) return false;
    if (value === 0) index = end;
    for (; index < end; index++) {
      const old = registers[index];
      if (value <= old) continue;
      registers[index] = value;
      if (histogram === null) continue;
      histogram[old]--;
      histogram[value]++;
    }
  }
  return index === REGISTERS;
}

/** Returns a view of the registers, four to a word. */
export function wordsOf(registers: Uint8Array): Int32Array {
  return new Int32Array(registers.buffer, registers.byteOffset, REGISTERS / 4);
}

/** Returns the index of the first nonzero word from `at` on, or the number of words. */
function skipZeros(words: Int32Array, at: number): number {
  const end = REGISTERS / 4;
  while (at + 4 <= end && (words[at] | words[at + 1] | words[at + 2] | words[at + 3]) === 0) {
    at += 4;
  }
  while (at < end && words[at] === 0) at++;
  return at;
}

/** Returns the offset of the first of the two bytes that may hold a register of a dense sketch. */
export function denseOffset(index: number): number {
  return HEADER_BYTES + ((index * 6) >>> 3);
}

function denseValue(bytes: Uint8Array, index: number): number {
  const at = denseOffset(index), shift = (index * 6) & 7;
  // For the last register the second byte is out of bounds, but none of its bits are used.
  return ((bytes[at] | (bytes[at + 1] << 8)) >>> shift) & 63;
}

function runBytes(bytes: Uint8Array, at: number): number {
  return (bytes[at] & (VALUE | WIDE)) === WIDE ? 2 : 1;
}

function runLength(bytes: Uint8Array, at: number): number {
  const header = bytes[at];
  if ((header & VALUE) !== 0) return (header & 3) + 1;
  return (header & WIDE) !== 0 ? ((header & 63) << 8 | bytes[at + 1]) + 1 : (header & 63) + 1;
}

function runValue(bytes: Uint8Array, at: number): number {
  return (bytes[at] & VALUE) !== 0 ? ((bytes[at] >>> 2) & 31) + 1 : 0;
}

function valueRun(value: number, length: number): number {
  return VALUE | ((value - 1) << 2) | (length - 1);
}

/** A sketch that is being changed. A change may reallocate its bytes. */
export class Sketch {
  /** The sketch in the first `#length` bytes, followed by spare capacity. */
  #bytes: Uint8Array;
  #length: number;
  readonly #sparseBytesMax: number;
  /** The byte range of the changed registers in a dense sketch. */
  changedFrom = DENSE_BYTES;
  changedTo = 0;
  readonly wasDense: boolean;
  /** The offset and first register of a run, from which searches for later registers start. */
  #knownAt = HEADER_BYTES;
  #knownFirst = 0;

  /**
   * Takes over `bytes`, whose first `length` are a sketch, or creates an empty sketch if it is null.
   * A sparse sketch that grows beyond `sparseBytesMax` becomes dense.
   */
  constructor(bytes: Uint8Array | null, length: number, sparseBytesMax: number) {
    this.#sparseBytesMax = sparseBytesMax;
    this.#length = bytes === null ? HEADER_BYTES + 2 : length;
    this.wasDense = bytes !== null && isDense(bytes);
    this.#bytes = bytes ?? pooledBytes(this.#length + SPARE_BYTES);
    if (bytes !== null) return;
    for (let i = 0; i < MAGIC.length; i++) this.#bytes[i] = MAGIC[i];
    this.#bytes[ENCODING] = SPARSE;
    this.#bytes[HEADER_BYTES] = WIDE | ((REGISTERS - 1) >>> 8);
    this.#bytes[HEADER_BYTES + 1] = (REGISTERS - 1) & 0xff;
  }

  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Marks the cached cardinality as stale. */
  invalidateCount(): void {
    this.#bytes[STALE_AT] |= STALE_BIT;
  }

  /**
   * Raises a register to `value`. Returns 1 if it changed, 0 if not, and −1 if the sketch is
   * corrupt.
   */
  set(index: number, value: number): number {
    if (isDense(this.#bytes)) return this.#setDense(index, value);
    if (value <= SPARSE_VALUE_MAX) return this.#setSparse(index, value);
    return this.toDense() ? this.#setDense(index, value) : -1;
  }

  /** Sets all registers to `registers`, none of which may be lower than the current one. */
  setAll(registers: Uint8Array): void {
    const kernel = isDense(this.#bytes) ? kernelFor(registers, this.#bytes) : null;
    if (kernel !== null) {
      const range = kernel.pack(registers.byteOffset, this.#bytes.byteOffset + HEADER_BYTES);
      if (range !== 0) {
        this.#noteChanged(HEADER_BYTES + (range >> 16), HEADER_BYTES + (range & 0xffff));
      }
      return;
    }
    const words = wordsOf(registers);
    for (let word = skipZeros(words, 0); word < words.length; word = skipZeros(words, word + 1)) {
      const four = words[word], bytes = this.#bytes, at = HEADER_BYTES + word * 3;
      if (!isDense(bytes)) {
        for (let i = word * 4; i < word * 4 + 4; i++) {
          if (registers[i] !== 0) this.set(i, registers[i]);
        }
        continue;
      }
      const packed = four & 0x3f | four >> 2 & 0xfc0 | four >> 4 & 0x3f000 | four >> 6 & 0xfc0000;
      if (packed === (bytes[at] | bytes[at + 1] << 8 | bytes[at + 2] << 16)) continue;
      bytes[at] = packed;
      bytes[at + 1] = packed >> 8;
      bytes[at + 2] = packed >> 16;
      this.#noteChanged(at, at + 3);
    }
  }

  #noteChanged(from: number, to: number): void {
    if (from < this.changedFrom) this.changedFrom = from;
    if (to > this.changedTo) this.changedTo = to;
  }

  #setDense(index: number, value: number): number {
    const bytes = this.#bytes;
    if (denseValue(bytes, index) >= value) return 0;
    const at = denseOffset(index), shift = (index * 6) & 7;
    this.#noteChanged(at, Math.min(at + 2, DENSE_BYTES));
    bytes[at] = (bytes[at] & ~(63 << shift)) | (value << shift);
    if (shift > 2) {
      bytes[at + 1] = (bytes[at + 1] & ~(63 >>> (8 - shift))) | (value >>> (8 - shift));
    }
    return 1;
  }

  /** Converts to the dense encoding. Returns false if the sketch is corrupt. */
  toDense(): boolean {
    if (isDense(this.#bytes)) return true;
    const registers = new Uint8Array(REGISTERS);
    if (!mergeRegisters(registers, this.#bytes, this.#length)) return false;
    const header = this.#bytes.subarray(0, HEADER_BYTES);
    this.#bytes = new Uint8Array(DENSE_BYTES + 1);
    this.#bytes.set(header);
    this.#bytes[ENCODING] = DENSE;
    this.#length = DENSE_BYTES;
    this.setAll(registers);
    return true;
  }

  #setSparse(index: number, value: number): number {
    const bytes = this.#bytes, end = this.#length;
    let at = this.#knownAt, first = this.#knownFirst;
    if (at >= end || index < first + runLength(bytes, at)) at = HEADER_BYTES, first = 0;
    let before = at;
    while (at < end) {
      const short = SHORT_RUN_LENGTHS[bytes[at]];
      const next = first + (short === 0 ? runLength(bytes, at) : short) | 0;
      if (next > index) break;
      first = next;
      before = at++;
      if (short === 0) at++;
    }
    if (at >= end) return -1;
    // A change never moves the start of the run before it.
    this.#knownAt = before;
    this.#knownFirst = before === at ? first : first - runLength(bytes, before);
    const length = runLength(bytes, at), old = runValue(bytes, at);
    if (old >= value) return 0;
    const count = addRun(
      addRun(addRun(0, old, index - first), value, 1),
      old,
      first + length - 1 - index,
    );
    const growth = count - runBytes(bytes, at);
    if (growth > 0 && end + growth > this.#sparseBytesMax) {
      return this.toDense() ? this.#setDense(index, value) : -1;
    }
    this.#splice(at, count - growth, count);
    this.#mergeRuns(before);
    return 1;
  }

  /** Replaces `removed` bytes at offset `at` with the first `count` bytes of `newRuns`. */
  #splice(at: number, removed: number, count: number): void {
    const length = this.#length + count - removed;
    if (length > this.#bytes.length) this.#bytes = grown(this.#bytes, length * 2, pooledBytes);
    const bytes = this.#bytes, rest = at + removed, growth = count - removed;
    if (growth > 0 && this.#length - rest <= BYTE_LOOP_MAX) {
      for (let i = this.#length - 1; i >= rest; i--) bytes[i + growth] = bytes[i];
    } else if (growth !== 0) bytes.copyWithin(rest + growth, rest, this.#length);
    for (let i = 0; i < count; i++) bytes[at + i] = newRuns[i];
    this.#length = length;
  }

  /** Merges adjacent runs of the same value, starting at offset `at`. */
  #mergeRuns(at: number): void {
    for (let left = RUNS_MERGED_MAX; left > 0 && at < this.#length; left--) {
      const bytes = this.#bytes, next = at + 1, value = runValue(bytes, at);
      const isPair = value !== 0 && next < this.#length && runValue(bytes, next) === value;
      const length = isPair ? runLength(bytes, at) + runLength(bytes, next) : REGISTERS;
      if (length <= VALUES_MAX) this.#splice(at, 2, addRun(0, value, length));
      else at += runBytes(bytes, at);
    }
  }
}

/**
 * Encodes `length` registers of `value` at offset `at` of `newRuns`, and returns the end. A nonzero
 * run must be at most 4 long.
 */
function addRun(at: number, value: number, length: number): number {
  if (length === 0) return at;
  if (value === 0 && length > ZEROS_MAX) newRuns[at++] = WIDE | ((length - 1) >>> 8);
  newRuns[at] = value === 0 ? length - 1 : valueRun(value, length);
  return at + 1;
}
