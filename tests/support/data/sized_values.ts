// Self-verifying values of any size.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { payload } from "./payload.ts";

export const SIZE_MAX = 8 * 2 ** 20;
const HEAD_BYTES = 8;
const OFFSETS = 2 ** 20;
/**
 * Each value is a header and a slice of these bytes, because generating it would take longer than
 * storing it.
 */
const BYTES = payload(SIZE_MAX + OFFSETS, 1);

/** Returns a log-uniform size from 1 byte to `SIZE_MAX`. `random` returns numbers in [0, 1). */
export function anySize(random: () => number): number {
  return Math.floor(SIZE_MAX ** random());
}

/** Returns a value that starts with `number`, unless it is too short for the header. */
export function sizedValue(sizeBytes: number, number: number): Uint8Array<ArrayBuffer> {
  if (sizeBytes < HEAD_BYTES) return new Uint8Array(sizeBytes).fill(sizeBytes);
  const from = offsetOf(number), value = BYTES.slice(from, from + sizeBytes);
  const view = new DataView(value.buffer);
  view.setUint32(0, number);
  view.setUint32(4, sizeBytes);
  return value;
}

/** Throws if the value is corrupt. Returns its number, or -1 if it is too short to have one. */
export function checkSizedValue(value: Uint8Array, what: string): number {
  const { length } = value;
  if (length < HEAD_BYTES) {
    assert.ok(length > 0 && value.every((byte) => byte === length), `${what}: ${value}`);
    return -1;
  }
  const view = new DataView(value.buffer, value.byteOffset), number = view.getUint32(0);
  assert.equal(length, view.getUint32(4), `${what}'s length`);
  const from = offsetOf(number), expected = BYTES.subarray(from + HEAD_BYTES, from + length);
  assert.ok(Buffer.compare(value.subarray(HEAD_BYTES), expected) === 0, `${what} is torn`);
  return number;
}

function offsetOf(number: number): number {
  return Math.imul(number, 4_099) & (OFFSETS - 1);
}
