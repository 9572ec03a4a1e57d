// Joins the parts of a key's text, and hashes them with SHA-256 (FIPS 180-4).
//
// Short texts, such as rows, are hashed here. A native hash has a fixed cost of several blocks, and
// leaves an object that only a full garbage collection frees.
import { createHash } from "node:crypto";
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import { asciiText } from "../../runtime/byte_text.ts";
import type { Work } from "../../runtime/pacing.ts";

const BLOCK_BYTES = 64,
  PADDING_BYTES_MIN = 9,
  SHORT_BYTES_MAX = 4 * BLOCK_BYTES - PADDING_BYTES_MIN;
/** Up to this length a byte loop is faster than a native copy. */
const LOOP_BYTES_MAX = 64;
/** Hashing this much takes up to half a millisecond. */
const STEP_BYTES = 65_536;
const PRIMES: number[] = [];
for (let n = 2; PRIMES.length < 64; n++) if (PRIMES.every((prime) => n % prime)) PRIMES.push(n);
/** The first 32 bits of the roots' fractions. */
const INITIAL = Int32Array.from(PRIMES.slice(0, 8), (prime) => Math.sqrt(prime) * 2 ** 32);
const ROUND_CONSTANTS = Int32Array.from(PRIMES, (prime) => Math.cbrt(prime) * 2 ** 32);

const encoder = new TextEncoder(), HEX_DIGITS = encoder.encode("0123456789abcdef");
const joined = new Uint8Array(16_384), view = new DataView(joined.buffer);
const state = new Int32Array(8), schedule = new Int32Array(64);
let length = 0;
/** The text before that in `joined`. */
let earlierParts: Uint8Array[] | null = null;
let currentHead: Uint8Array = joined;
/** The state after the whole blocks of a head, which a client's requests have in common. */
const headState = new Int32Array(8);
let hashedHead: Uint8Array | null = null;

/** Starts a hash with these bytes, which must never change. There is one hash at a time. */
export function beginHash(head: Uint8Array): void {
  earlierParts = null;
  length = 0;
  currentHead = head;
  addToHash(head);
}

export function addAsciiToHash(text: string): void {
  if (length + text.length > joined.length) return addToHash(encoder.encode(text));
  for (let i = 0; i < text.length; i++) joined[length++] = text.charCodeAt(i);
}

/** The bytes must not change until the hash has ended. */
export function addToHash(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
  const count = end - start, at = length;
  length += count;
  if (length > joined.length) {
    earlierParts ??= [];
    earlierParts.push(pooledCopy(joined, 0, at), bytes.subarray(start, end));
    length = 0;
  } else if (count > LOOP_BYTES_MAX) joined.set(bytes.subarray(start, end), at);
  else for (let i = 0; i < count; i++) joined[at + i] = bytes[start + i];
}

/** Returns the ASCII `prefix`, followed by the hash in hexadecimal. */
export function endHash(prefix: string): string {
  if (earlierParts !== null || length > SHORT_BYTES_MAX) {
    const hash = createHash("sha256");
    earlierParts?.forEach((part) => hash.update(part));
    earlierParts = null;
    return prefix + hash.update(joined.subarray(0, length)).digest("hex");
  }
  const end = Math.ceil((length + PADDING_BYTES_MIN) / BLOCK_BYTES) * BLOCK_BYTES;
  for (let i = length; i < end; i++) joined[i] = 0;
  joined[length] = 0x80;
  view.setUint32(end - 4, 8 * length);
  for (let at = skipHead(); at < end; at += BLOCK_BYTES) compress(at);
  let at = 0;
  for (; at < prefix.length; at++) joined[at] = prefix.charCodeAt(at);
  for (let i = 0; i < 64; i++) joined[at++] = HEX_DIGITS[state[i >> 3] >>> 28 - 4 * (i & 7) & 15];
  return asciiText(joined, 0, at);
}

/** Like `endHash()`, for a long text. Other hashes may run between its steps. */
export function endHashInSteps(prefix: string): Work<string> {
  const parts = [...earlierParts ?? [], joined.slice(0, length)];
  earlierParts = null;
  return hashParts(prefix, parts);
}

function* hashParts(prefix: string, parts: readonly Uint8Array[]): Work<string> {
  const hash = createHash("sha256");
  for (const part of parts) {
    for (let at = 0; at < part.length; at += STEP_BYTES) {
      hash.update(part.subarray(at, at + STEP_BYTES));
      yield null;
    }
  }
  return prefix + hash.digest("hex");
}

/** Sets the state to that after the head's whole blocks, and returns their length. */
function skipHead(): number {
  const end = currentHead.length - currentHead.length % BLOCK_BYTES;
  if (currentHead !== hashedHead) {
    state.set(INITIAL);
    for (let at = 0; at < end; at += BLOCK_BYTES) compress(at);
    headState.set(state);
    hashedHead = currentHead;
  }
  for (let i = 0; i < state.length; i++) state[i] = headState[i];
  return end;
}

function rotate(word: number, bits: number): number {
  return word >>> bits | word << 32 - bits;
}

function compress(at: number): void {
  const w = schedule;
  for (let i = 0; i < 16; i++) w[i] = view.getInt32(at + 4 * i);
  for (let i = 16; i < 64; i++) {
    const x = w[i - 15], y = w[i - 2];
    w[i] = w[i - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ x >>> 3) + w[i - 7] +
      (rotate(y, 17) ^ rotate(y, 19) ^ y >>> 10);
  }
  let a = state[0], b = state[1], c = state[2], d = state[3];
  let e = state[4], f = state[5], g = state[6], h = state[7];
  for (let i = 0; i < 64; i++) {
    const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + (g ^ e & (f ^ g)) +
        ROUND_CONSTANTS[i] + w[i] | 0;
    const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + (a & b | c & (a | b)) | 0;
    h = g;
    g = f;
    f = e;
    e = d + t1 | 0;
    d = c;
    c = b;
    b = a;
    a = t1 + t2 | 0;
  }
  state[0] += a;
  state[1] += b;
  state[2] += c;
  state[3] += d;
  state[4] += e;
  state[5] += f;
  state[6] += g;
  state[7] += h;
}
