// The 64-bit XXH3 hash with the default secret and seed, as defined by the xxHash specification.
// DIGEST returns it.
//
// It is implemented here because commands need it synchronously, and in steps for large values.
import { type BulkKernels, kernelsOf } from "./bulk_kernels.ts";
import { copyPiece, type PiecewiseBytes } from "./piecewise_bytes.ts";
import { localScratch } from "./shared_copy.ts";

/** A value that is read piece by piece. */
export interface HashInput extends PiecewiseBytes {
  readonly lengthBytes: number;
}

const SECRET = new DataView(
  Uint8Array.fromHex(
    "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221" +
      "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
      "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb" +
      "170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e",
  ).buffer,
);
const P32 = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn];
const P64 = [
  0x9e3779b185ebca87n,
  0xc2b2ae3d27d4eb4fn,
  0x165667b19e3779f9n,
  0x85ebca77c2b2ae63n,
  0x27d4eb2f165667c5n,
];
const MIX = [0x165667919e3779f9n, 0x9fb21c651e98df25n];
const SHORT_BYTES_MAX = 240;
const STRIPE_BYTES = 64;
const BLOCK_BYTES = 1024;
const SCRAMBLE_SECRET_AT = 128;
const LAST_STRIPE_SECRET_AT = 121;
/** The 1 KiB blocks hashed per step, which takes about a quarter of a millisecond. */
const BLOCKS_PER_STEP = 128, KERNEL_BLOCKS_PER_STEP = 1024;

/** Offsets in the scratch memory of `hashBlocks()`, which holds the sums, secret and blocks. */
const KERNEL_SECRET_AT = 64, KERNEL_BLOCKS_AT = 256;
const SECRET_BYTES = new Uint8Array(SECRET.buffer);
const FIRST_SUMS = BigUint64Array.of(
  P32[2],
  P64[0],
  P64[1],
  P64[2],
  P64[3],
  P32[1],
  P64[4],
  P32[0],
);

const scratch = new Uint8Array(BLOCK_BYTES);
const input = new DataView(scratch.buffer);
const hashBytes = new Uint8Array(8), hashView = new DataView(hashBytes.buffer);
/** The sum that `addMix()` adds to. Unlike a variable, an array element needs no allocation. */
const mixSum = new BigUint64Array(1);

const wrap = (value: bigint): bigint => BigInt.asUintN(64, value);
const long = (view: DataView, at: number): bigint => view.getBigUint64(at, true);
const word = (view: DataView, at: number): bigint => BigInt(view.getUint32(at, true));

export class Xxh3 {
  readonly #value: HashInput;
  /** The sums of a long value. */
  #sums: BigUint64Array | null = null;
  #at = 0;
  /** The hash as 16 hexadecimal digits, once `step()` has returned true. */
  hex = "";

  constructor(value: HashInput) {
    this.#value = value;
  }

  /** Hashes some more of the value. Returns true when it is done. */
  step(): boolean {
    const length = this.#value.lengthBytes;
    if (length <= SHORT_BYTES_MAX) return this.#finish(shortHash(this.#load(0, length)));
    const sums = this.#sums ??= FIRST_SUMS.slice();
    const kernels = length > BLOCK_BYTES ? kernelsOf(this.#value.piece(this.#at, 1).buffer) : null;
    if (kernels !== null && !this.#hashBlocks(kernels, sums)) return false;
    for (let blocks = 0; this.#at + BLOCK_BYTES < length; this.#at += BLOCK_BYTES) {
      if (blocks++ === BLOCKS_PER_STEP) return false;
      accumulate(sums, this.#load(this.#at, BLOCK_BYTES) / STRIPE_BYTES, 0);
      for (let i = 0; i < 8; i++) {
        sums[i] = (sums[i] ^ sums[i] >> 47n ^ long(SECRET, SCRAMBLE_SECRET_AT + i * 8)) * P32[0];
      }
    }
    accumulate(sums, Math.floor((this.#load(this.#at, length - this.#at) - 1) / STRIPE_BYTES), 0);
    this.#load(length - STRIPE_BYTES, STRIPE_BYTES);
    accumulate(sums, 1, LAST_STRIPE_SECRET_AT);
    let hash = BigInt(length) * P64[0];
    for (let i = 0; i < 8; i += 2) {
      hash += fold(sums[i] ^ long(SECRET, 11 + i * 8), sums[i + 1] ^ long(SECRET, 19 + i * 8));
    }
    return this.#finish(avalanche(hash));
  }

  /** Hashes the next blocks with SIMD. Returns true if only the last block is left. */
  #hashBlocks(kernels: BulkKernels, ownSums: BigUint64Array): boolean {
    const state = localScratch(), value = this.#value;
    const sums = new BigUint64Array(state.buffer, state.byteOffset, 8);
    const last = Math.floor((value.lengthBytes - 1) / BLOCK_BYTES) * BLOCK_BYTES;
    const end = Math.min(last, this.#at + KERNEL_BLOCKS_PER_STEP * BLOCK_BYTES);
    sums.set(ownSums);
    state.set(SECRET_BYTES, KERNEL_SECRET_AT);
    while (this.#at < end) {
      const count = Math.min(end - this.#at, state.length - BLOCK_BYTES);
      this.#copy(this.#at, count, state, KERNEL_BLOCKS_AT);
      kernels.hashBlocks(state.byteOffset, count / BLOCK_BYTES);
      this.#at += count;
    }
    ownSums.set(sums);
    return end === last;
  }

  #finish(hash: bigint): true {
    hashView.setBigUint64(0, hash);
    this.hex = hashBytes.toHex();
    return true;
  }

  /** Copies `count` bytes into `scratch`, and returns `count`. */
  #load(offset: number, count: number): number {
    this.#copy(offset, count, scratch, 0);
    return count;
  }

  #copy(offset: number, count: number, to: Uint8Array, toAt: number): void {
    for (let at = 0; at < count;) {
      const copied = copyPiece(this.#value, offset + at, count - at, to, toAt + at);
      if (copied === 0) throw new RangeError(`Cannot hash: the value ends at byte ${offset + at}`);
      at += copied;
    }
  }
}

export function xxh3Hex(value: HashInput): string {
  const hash = new Xxh3(value);
  while (!hash.step());
  return hash.hex;
}

/**
 * Adds stripes of `scratch` to the sums. V8 keeps the BigInts in registers, because each result is
 * truncated to 64 bits.
 */
function accumulate(sums: BigUint64Array, stripes: number, secretAt: number): void {
  for (let stripe = 0; stripe < stripes; stripe++) {
    for (let lane = 0; lane < 8; lane++) {
      const data = input.getBigUint64(stripe * STRIPE_BYTES + lane * 8, true);
      const keyed = BigInt.asUintN(
        64,
        data ^ SECRET.getBigUint64(secretAt + (stripe + lane) * 8, true),
      );
      sums[lane ^ 1] = BigInt.asUintN(64, sums[lane ^ 1] + data);
      sums[lane] = BigInt.asUintN(
        64,
        sums[lane] + BigInt.asUintN(32, keyed) * BigInt.asUintN(32, keyed >> 32n),
      );
    }
  }
}

/** The hash of the first `length` bytes of `scratch`. */
function shortHash(length: number): bigint {
  if (length > 16) return mediumHash(length);
  const count = BigInt(length);
  if (length === 0) return avalanche64(long(SECRET, 56) ^ long(SECRET, 64));
  if (length <= 3) {
    const combined = scratch[0] << 16 | scratch[length >> 1] << 24 | scratch[length - 1] |
      length << 8;
    return avalanche64(BigInt(combined >>> 0) ^ word(SECRET, 0) ^ word(SECRET, 4));
  }
  if (length <= 8) {
    let hash = (word(input, length - 4) + (word(input, 0) << 32n)) ^ long(SECRET, 8) ^
      long(SECRET, 16);
    hash = wrap((hash ^ rotate(hash, 49n) ^ rotate(hash, 24n)) * MIX[1]);
    hash = wrap((hash ^ (hash >> 35n) + count) * MIX[1]);
    return hash ^ hash >> 28n;
  }
  const lowKey = long(SECRET, 24) ^ long(SECRET, 32), low = long(input, 0) ^ lowKey;
  const high = long(input, length - 8) ^ long(SECRET, 40) ^ long(SECRET, 48);
  input.setBigUint64(0, low, true);
  return avalanche(count + input.getBigUint64(0, false) + high + fold(low, high));
}

function mediumHash(length: number): bigint {
  mixSum[0] = BigInt.asUintN(64, BigInt(length) * P64[0]);
  if (length <= 128) {
    for (let i = 0; i * 32 < length; i++) {
      addMix(i * 16, i * 32);
      addMix(length - 16 - i * 16, i * 32 + 16);
    }
  } else {
    for (let i = 0; i < 8; i++) addMix(i * 16, i * 16);
    mixSum[0] = avalanche(mixSum[0]);
    for (let i = 8; i < length >> 4; i++) addMix(i * 16, (i - 8) * 16 + 3);
    addMix(length - 16, 119);
  }
  return avalanche(mixSum[0]);
}

/**
 * Adds `fold()` of 16 keyed bytes to `mixSum`. The product is built from 32-bit parts, because V8
 * keeps only results of up to 64 bits in registers.
 */
function addMix(at: number, secretAt: number): void {
  const a0 = keyedWord(at, secretAt), a1 = keyedWord(at + 4, secretAt + 4);
  const b0 = keyedWord(at + 8, secretAt + 8), b1 = keyedWord(at + 12, secretAt + 12);
  const lowest = BigInt.asUintN(64, a0 * b0);
  const first = BigInt.asUintN(64, a1 * b0 + (lowest >> 32n));
  const second = BigInt.asUintN(64, a0 * b1 + (first & 0xffffffffn));
  const low = second << 32n | lowest & 0xffffffffn,
    high = a1 * b1 + (first >> 32n) + (second >> 32n);
  mixSum[0] = BigInt.asUintN(64, mixSum[0] + (low ^ high));
}

function keyedWord(at: number, secretAt: number): bigint {
  return BigInt.asUintN(32, input.getBigUint64(at, true) ^ SECRET.getBigUint64(secretAt, true));
}

function fold(a: bigint, b: bigint): bigint {
  const product = a * b;
  return wrap(product) ^ product >> 64n;
}

function rotate(value: bigint, bits: bigint): bigint {
  return wrap(value << bits) | value >> 64n - bits;
}

function avalanche(sum: bigint): bigint {
  const value = BigInt.asUintN(64, sum);
  const mixed = BigInt.asUintN(64, (value ^ value >> 37n) * MIX[0]);
  return BigInt.asUintN(64, mixed ^ mixed >> 32n);
}

/** The final mix of XXH64. */
function avalanche64(value: bigint): bigint {
  let hash = wrap((value ^ value >> 33n) * P64[1]);
  hash = wrap((hash ^ hash >> 29n) * P64[2]);
  return hash ^ hash >> 32n;
}
