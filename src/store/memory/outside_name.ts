// Field names and members that are too long for a segment. They are stored like outside values.
//
// The segment holds a stub of three words in place of the name:
//   word 0   length in bytes
//   word 1   reference to the bytes, as in `outside_value.ts`
//   word 2   keyed hash of the name, so that lookups and rehashing need not read the bytes
// A name's position is always given as (word, bytes). Its length alone tells whether `word` is the
// name or the stub. Reading is safe without a lock: the bytes may be torn, and the caller validates
// the seqlock.
import { Buffer } from "node:buffer";
import { copyPiece, fillPieces } from "../../bytes/piecewise_bytes.ts";
import { createWordMemory, type WordMemory } from "../../bytes/word_memory.ts";
import { INLINE_NAME_BYTES_MAX } from "../../limits.ts";
import { hashKeyWords } from "../key_hash.ts";
import * as L from "../layout.ts";
import type { Shard, ShardBank } from "../shard.ts";
import {
  allocateValue,
  freeValue,
  isBlockLength,
  lengthAt,
  type OutsideValue,
  valueOf,
  valueUnits,
} from "./outside_value.ts";

export const STUB_WORDS = 3;
const REFERENCE_AT = 1;
const HASH_AT = 2;

export function isOutsideName(nameBytes: number): boolean {
  return nameBytes > INLINE_NAME_BYTES_MAX;
}

/**
 * Stores `view[start..end)` and returns the reference for its stub, or 0 if out of memory.
 * `ownerHash` is the key's hash, and `number` lets the collection find the stub when a part of the
 * name moves.
 */
export function storeName(
  shard: Shard,
  ownerHash: number,
  number: number,
  view: DataView,
  start: number,
  end: number,
): number {
  const length = end - start, reference = allocateValue(shard, ownerHash, number, length);
  if (reference === 0) return 0;
  const bytes = new Uint8Array(view.buffer, view.byteOffset + start, length);
  fillPieces(valueOf(shard, length, reference), 0, bytes);
  return reference;
}

export function writeStub(
  i32: Int32Array,
  stub: number,
  nameBytes: number,
  reference: number,
  hash: number,
): void {
  i32[stub] = nameBytes;
  i32[stub + REFERENCE_AT] = reference;
  i32[stub + HASH_AT] = hash;
}

export function referenceOf(i32: Int32Array, stub: number): number {
  return i32[stub + REFERENCE_AT];
}

export function setReference(i32: Int32Array, stub: number, reference: number): void {
  i32[stub + REFERENCE_AT] = reference;
}

export function stubHash(i32: Int32Array, stub: number): number {
  return i32[stub + HASH_AT];
}

/** Frees the bytes of a stub that is about to be removed. Returns the 8-byte units they took. */
export function freeName(bank: ShardBank, stub: number): number {
  const nameBytes = lengthAt(bank, stub);
  freeValue(bank.shard, nameBytes, referenceOf(bank.i32, stub));
  return valueUnits(nameBytes);
}

/** Returns the keyed hash of a stored name, inline or not. */
export function storedNameHash(
  i32: Int32Array,
  word: number,
  nameBytes: number,
  k0: number,
  k1: number,
): number {
  return nameBytes > INLINE_NAME_BYTES_MAX
    ? stubHash(i32, word)
    : hashKeyWords(i32, word, nameBytes, k0, k1, 0);
}

/**
 * Returns the name that a stub refers to. If a torn stub's length does not match its block, the
 * result is empty, so that a lock-free reader never copies an arbitrary amount.
 */
export function outsideName(bank: ShardBank, stub: number): OutsideValue {
  const { shard } = bank, nameBytes = lengthAt(bank, stub), reference = referenceOf(bank.i32, stub);
  if (isBlockLength(nameBytes)) {
    const { pages } = shard, meta = ((reference - 1) & shard.pageMask) * L.PAGE_WORDS;
    const isBlock = pages[meta + L.PAGE_KIND] === L.KIND_BLOCK &&
      pages[meta + L.PAGE_LIVE] === Math.ceil(nameBytes / L.PAGE_BYTES);
    if (!isBlock) return valueOf(shard, 0, 0);
  }
  return valueOf(shard, nameBytes, reference);
}

/**
 * Compares a stub's name with `view[start..end)` in byte order: negative if the stored name sorts
 * first.
 */
export function compareOutside(
  bank: ShardBank,
  stub: number,
  view: DataView,
  start: number,
  end: number,
): number {
  const name = outsideName(bank, stub), shared = Math.min(name.lengthBytes, end - start);
  for (let offset = 0; offset < shared;) {
    const piece = name.piece(offset, shared - offset), count = piece.length, at = start + offset;
    const order = Buffer.compare(piece, new Uint8Array(view.buffer, view.byteOffset + at, count));
    if (order !== 0) return order;
    offset += count;
  }
  return name.lengthBytes - (end - start);
}

/** Presents stored names as contiguous bytes: inline ones in place, outside ones as a copy. */
export class NameReader {
  /**
   * The name that was read last is `[start, end)`. `start` is a multiple of 4, and 3 bytes past
   * `end` are readable.
   */
  start = 0;
  end = 0;
  /**
   * The buffer for copies of outside names. It is held weakly, so that an idle reader does not
   * retain its longest name.
   */
  #copy: WeakRef<WordMemory> | null = null;
  #copied: OutsideValue | null = null;

  /** Returns the memory that holds the name, valid until the next call. */
  read(bank: ShardBank, word: number, nameBytes: number): WordMemory {
    if (nameBytes > INLINE_NAME_BYTES_MAX) return this.copy(outsideName(bank, word));
    this.start = word * 4;
    this.end = word * 4 + nameBytes;
    return bank;
  }

  /**
   * Like `read()`, for a result of `outsideName()`. Repeated calls with the same object copy only
   * once.
   */
  copy(name: OutsideValue): WordMemory {
    const { lengthBytes } = name, words = (lengthBytes >>> 2) + 2;
    let memory = this.#copy?.deref();
    this.start = 0;
    this.end = lengthBytes;
    if (memory !== undefined && name === this.#copied) return memory;
    if (memory === undefined || memory.i32.length < words) {
      memory = createWordMemory(Math.max(words, 2 * (memory?.i32.length ?? 0)));
      this.#copy = new WeakRef(memory);
    }
    for (let at = 0; at < lengthBytes;) at += copyPiece(name, at, lengthBytes - at, memory.u8, at);
    this.#copied = name;
    return memory;
  }
}
