// What an index stores about a document, and a reusable view of it. Queries filter and rank without
// the store.
//
//   record   header | key | for each field: start · count
//            | for each term: address · posting position · count | values
//
// Terms are sorted by address. A field's start is relative to the record, and its count is −1 if it
// is missing. Its values are term addresses in word order (TEXT), float64s (NUMERIC, GEO) or node
// addresses (VECTOR). The values of a long field follow its digest (`field_digest.ts`).
import type { IndexMemory } from "../memory/index_memory.ts";
import { type Digest, DIGEST_WORDS } from "./field_digest.ts";

/** The offsets of a document record's 32-bit fields, in words. */
export const HASH = 8, FIELD_COUNT = 9, TERM_COUNT = 10, LENGTH = 11, FREQUENCY_MAX = 12;
export const CLUSTER_SLOT = 13, ID = 14, SCORE = 15, KEY = 16;
/**
 * The offsets of a document record's float64 fields, in float64s. CREATED and UPDATED hold the
 * index's write counter, not times.
 */
export const CREATED = 0, UPDATED = 1, EXPIRES_AT_MS = 2, FIELD_EXPIRES_AT_MS = 3;
/** The size of a term's entry in words, and the offsets of two fields in that entry. */
export const TERM_WORDS = 3, POSITION = 1, COUNT = 2;
/** Set in a field's `start` word if a digest precedes the field's values. */
export const HAS_DIGEST = 1 << 30;

/** A view of one document's record. It is valid only while the index is locked. */
export class DocumentView {
  record = 0;
  termCount = 0;
  /** The address of the first term. */
  termsAt = 0;
  readonly words: Int32Array;
  readonly doubles: Float64Array;
  readonly floats: Float32Array;
  #fieldsAt = 0;
  #fieldCount = 0;

  constructor({ words, doubles, floats }: IndexMemory) {
    this.words = words;
    this.doubles = doubles;
    this.floats = floats;
  }

  open(record: number): this {
    const { words } = this;
    this.record = record;
    this.termCount = words[record + TERM_COUNT];
    this.#fieldCount = words[record + FIELD_COUNT];
    this.#fieldsAt = record + KEY + 1 + (words[record + KEY] + 3 >> 2);
    this.termsAt = this.#fieldsAt + this.#fieldCount * 2;
    return this;
  }

  get id(): number {
    return this.words[this.record + ID];
  }

  get created(): number {
    return this.doubles[(this.record >> 1) + CREATED];
  }

  get updated(): number {
    return this.doubles[(this.record >> 1) + UPDATED];
  }

  get expiresAtMs(): number {
    return this.doubles[(this.record >> 1) + EXPIRES_AT_MS];
  }

  get fieldExpiresAtMs(): number {
    return this.doubles[(this.record >> 1) + FIELD_EXPIRES_AT_MS];
  }

  get length(): number {
    return this.floats[this.record + LENGTH];
  }

  /** The document's explicit score, or NaN if it has none. */
  get score(): number {
    return this.floats[this.record + SCORE];
  }

  get frequencyMax(): number {
    return this.floats[this.record + FREQUENCY_MAX];
  }

  /** Returns a field's number of values, or −1 if it is missing or was added to the index later. */
  countOf(field: number): number {
    return field < this.#fieldCount ? this.words[this.#fieldsAt + field * 2 + 1] : -1;
  }

  /** The address of a field's first value. */
  startOf(field: number): number {
    return this.record + (this.words[this.#fieldsAt + field * 2] & HAS_DIGEST - 1);
  }

  /** Returns a copy of a field's digest, or null if the field is short or missing. */
  digestOf(field: number): Digest | null {
    if (this.countOf(field) < 0 || this.words[this.#fieldsAt + field * 2] < HAS_DIGEST) return null;
    const end = this.startOf(field);
    return [...this.words.subarray(end - DIGEST_WORDS, end)];
  }

  numberAt(field: number, index: number): number {
    return this.doubles[(this.startOf(field) >> 1) + index];
  }

  /** The address of the document's entry for a term, or 0. */
  findTerm(term: number): number {
    const { words, termsAt } = this;
    for (let low = 0, high = this.termCount - 1; low <= high;) {
      const middle = low + high >> 1, entry = termsAt + middle * TERM_WORDS;
      if (words[entry] === term) return entry;
      if (words[entry] < term) low = middle + 1;
      else high = middle - 1;
    }
    return 0;
  }
}
