// The record layout in the ring, the WAL and snapshots, and the MessagePack constants of effects.
//
//   record   d6 47 l0 l1  l2 l3 c0 c0   effects   c0 ... up to a multiple of 8 bytes
//
// The 8-byte header is valid MessagePack, so that any library can read a WAL: a 4-byte fixext with
// the little-endian length of the effects, and two nils. Its first word is never zero, so the ring
// can publish a record by storing that word. `effect_kinds.ts` lists the effects.

export const RECORD_HEADER_BYTES = 8;
/** The constant low 16 bits of a header's first word. Its high 16 bits hold part of the length. */
const RECORD_TAG = 0x47d6;
/**
 * Like RECORD_TAG, for a record that refers to blocks in the store. It occurs only in the ring.
 */
const PARTS_RECORD_TAG = 0x52d6;
const NILS = 0xc0c0;
export const NIL = 0xc0;
/** The offset of the kind in an effect, after its array header. */
export const KIND_AT = 1;
/** The maximum size of an effect, not counting its key and value. */
export const EFFECT_OVERHEAD_BYTES = 32;
/** The maximum size of a hash field, not counting its name and value. */
export const FIELD_OVERHEAD_BYTES = 19;

/** MessagePack type bytes. */
export const ARRAY_0 = 0x90, ARRAY_6 = 0x96, ARRAY_7 = 0x97, ARRAY_16 = 0xdc, ARRAY_32 = 0xdd;
export const BIN_8 = 0xc4, BIN_16 = 0xc5, BIN_32 = 0xc6;
export const UINT_32 = 0xce, UINT_64 = 0xcf, FLOAT_64 = 0xcb;
export const MINUS_ONE = 0xff;
/** The factor of the upper 32 bits of a 64-bit time. */
export const HIGH_WORD = 2 ** 32;

export function recordFirstWord(lengthBytes: number, hasParts: boolean): number {
  return (hasParts ? PARTS_RECORD_TAG : RECORD_TAG) | (lengthBytes << 16);
}

export function recordSecondWord(lengthBytes: number): number {
  return (lengthBytes >>> 16) | (NILS << 16);
}

/**
 * Returns the length of a record's effects from its two header words, or −1 if they are invalid.
 */
export function recordBytes(first: number, second: number): number {
  const kind = first & 0xffff;
  if (kind !== RECORD_TAG && kind !== PARTS_RECORD_TAG || second >>> 16 !== NILS) return -1;
  return (first >>> 16) + (second & 0xffff) * 65_536;
}

/** Rounds a size up to a multiple of 8. A bit mask would overflow at 2 GiB. */
export function paddedTo8(bytes: number): number {
  return Math.ceil(bytes / 8) * 8;
}

export function hasParts(first: number): boolean {
  return (first & 0xffff) === PARTS_RECORD_TAG;
}
