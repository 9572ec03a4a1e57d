// Values of any size that say themselves whether they are whole; it must not know what stores them.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { payload } from "./payload.ts";

export const SIZE_MAX = 8 * 2 ** 20;
const HEAD_BYTES = 8;
const OFFSETS = 2 ** 20;
/** All values are parts of it, behind a head: to make as many bytes for each would take longer than to store them. */
const BYTES = payload(SIZE_MAX + OFFSETS, 1);

/** From 1 byte to `SIZE_MAX`, each order of magnitude as often; `random` gives numbers from 0 to below 1. */
export function anySize(random: () => number): number {
  return Math.floor(SIZE_MAX ** random());
}

/** The value of this size with this number, which is in its first bytes unless it is shorter than they are. */
export function sizedValue(sizeBytes: number, number: number): Uint8Array<ArrayBuffer> {
  if (sizeBytes < HEAD_BYTES) return new Uint8Array(sizeBytes).fill(sizeBytes);
  const from = offsetOf(number), value = BYTES.slice(from, from + sizeBytes);
  const view = new DataView(value.buffer);
  view.setUint32(0, number);
  view.setUint32(4, sizeBytes);
  return value;
}

/** Throws unless it is as it was made; gives its number, −1 for a short one. */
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
