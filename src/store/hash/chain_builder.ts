// A builder that copies field entries into a new, unlinked chain of parts for one segment.
//
// A split or merge builds the new chain first and then swaps it in, so running out of memory leaves
// the hash unchanged.
import type { Shard, ShardBank } from "../shard.ts";
import {
  allocateDataPart,
  freePart,
  nextPart,
  PART_WORDS_MAX,
  partWords,
  payloadBank,
  payloadBase,
  setNextPart,
} from "../memory/part.ts";
import * as S from "./segment.ts";

/** A new part gets an eighth more space than its contents need, because it will soon grow. */
const SLACK_SHIFT = 3;

export class ChainBuilder {
  /** The first part of the chain, or 0 if it is empty. */
  head = 0;
  /** The number of fields added. */
  fields = 0;
  /** The size of their entries and slots, in words. */
  words = 0;
  /** The earliest expiry time of the fields, or 0 for none. */
  earliestMs = 0;
  #number = 0;
  #wordsLeft = 0;
  #i32!: Int32Array;
  #base = 0;
  #capacity = 0;

  /**
   * Starts a chain for segment `number`. `wordsWanted` is the size of all its entries and slots.
   */
  begin(number: number, wordsWanted: number): void {
    this.head = 0;
    this.fields = 0;
    this.words = 0;
    this.earliestMs = 0;
    this.#number = number;
    this.#wordsLeft = wordsWanted;
  }

  /**
   * Adds a copy of the entry at `location` of `from`, whose `slotBits()` are `bits`. Returns false
   * if out of memory.
   */
  add(from: ShardBank, ownerHash: number, bits: number, location: S.FieldLocation): boolean {
    const { shard } = from, words = location.entryWords;
    let i32 = this.#i32;
    if (
      this.head === 0 ||
      S.freeWords(i32, this.#base, this.#capacity) < this.#wordsNeeded(i32, location)
    ) {
      const wanted = this.#wordsLeft + (this.#wordsLeft >>> SLACK_SHIFT) + S.HEADER_WORDS +
        S.EXPIRY_WORDS;
      const wordsMin = words + 1 + S.HEADER_WORDS + S.EXPIRY_WORDS;
      const created = allocateDataPart(
        shard,
        ownerHash,
        this.#number,
        Math.max(wordsMin, Math.min(wanted, PART_WORDS_MAX)),
        wordsMin,
      );
      if (created === 0) return false;
      setNextPart(shard, created, this.head);
      this.head = created;
      i32 = this.#i32 = payloadBank(shard, created).i32;
      this.#base = payloadBase(shard, created);
      this.#capacity = partWords(shard, created);
      S.clearSegment(i32, this.#base);
    }
    const { expiresAtMs } = location;
    if (location.hasExpiry) S.addExpiryWords(i32, this.#base);
    if (expiresAtMs !== 0) {
      S.lowerEarliest(i32, this.#base, expiresAtMs);
      if (this.earliestMs === 0 || expiresAtMs < this.earliestMs) this.earliestMs = expiresAtMs;
    }
    S.addCopy(i32, this.#base, this.#capacity, bits, from.i32, location.entryWord, words);
    this.fields++;
    this.words += words + 1;
    this.#wordsLeft -= words + 1;
    return true;
  }

  /** Frees the chain instead of linking it. */
  discard(shard: Shard): void {
    while (this.head !== 0) {
      const next = nextPart(shard, this.head);
      freePart(shard, this.head);
      this.head = next;
    }
  }

  #wordsNeeded(i32: Int32Array, location: S.FieldLocation): number {
    return location.entryWords + 1 + S.extraHeaderWords(i32, this.#base, location.hasExpiry);
  }
}
