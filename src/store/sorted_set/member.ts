// A sorted-set member that is being looked up or inserted.
import { SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { INLINE_NAME_BYTES_MAX } from "../../limits.ts";
import { hashKey, hashKeyWords } from "../key_hash.ts";
import { compareOutside, referenceOf } from "../memory/outside_name.ts";
import type { ShardBank } from "../shard.ts";

/**
 * The longest member that fits in the initial buffer. The buffer starts small, because a command
 * may have a cursor for each of many keys.
 */
const SHORT_BYTES_MAX = 56;

export class Member {
  /** The member's bytes, padded with zeros to whole words. An outside member is truncated here. */
  words = new Int32Array((SHORT_BYTES_MAX >>> 2) + 2);
  bytes = 0;
  /** The member's hash. Valid only after `keyedHash()`. */
  hash = 0;
  /** For an outside member: the reference to its stored bytes, 0 while there are none. */
  reference = 0;
  /** The complete bytes: in `words`, or in the caller's buffer for an outside member. */
  view: DataView;
  start = 0;
  #wordsView = new DataView(this.words.buffer);
  #isHashed = false;
  /** The reference of the outside member that has compared equal to this one, or 0. */
  #equalReference = 0;

  constructor() {
    this.view = this.#wordsView;
  }

  /** Sets the member to `view[start..end)`. `view` must be readable for 3 bytes past `end`. */
  set(view: DataView, start: number, end: number): void {
    this.#begin(end - start);
    if (end - start > INLINE_NAME_BYTES_MAX) {
      this.view = view;
      this.start = start;
      this.reference = 0;
      end = start + INLINE_NAME_BYTES_MAX;
    }
    const { words } = this, wholeWordsEnd = end - 3;
    let word = 0;
    if (end - start > SHORT_COPY_BYTES_MAX) {
      word = (end - start) >>> 2;
      new Uint8Array(words.buffer).set(
        new Uint8Array(view.buffer, view.byteOffset + start, word * 4),
      );
      start += word * 4;
    }
    for (; start < wholeWordsEnd; start += 4) words[word++] = view.getInt32(start, true);
    if (start < end) {
      words[word] = view.getInt32(start, true) & ((1 << ((end - start) << 3)) - 1);
    }
  }

  /** Like `set()`, for an inline member of a segment. */
  copy(i32: Int32Array, from: number, bytes: number): void {
    this.#begin(bytes);
    const { words } = this;
    for (let i = 0; i < bytes; i += 4) words[i >>> 2] = i32[from++];
  }

  #begin(bytes: number): void {
    if (bytes > SHORT_BYTES_MAX && this.words.length * 4 < INLINE_NAME_BYTES_MAX) {
      this.words = new Int32Array(((INLINE_NAME_BYTES_MAX + 3) >>> 2) + 2);
      this.view = this.#wordsView = new DataView(this.words.buffer);
    }
    if (this.bytes > INLINE_NAME_BYTES_MAX) {
      this.view = this.#wordsView;
      this.start = 0;
    }
    this.bytes = bytes;
    this.#isHashed = false;
    this.#equalReference = 0;
  }

  /** Returns the member's keyed hash, which is computed once. */
  keyedHash(k0: number, k1: number): number {
    if (!this.#isHashed) {
      this.hash = this.bytes > INLINE_NAME_BYTES_MAX
        ? hashKey(this.view, this.start, this.bytes, k0, k1, 0)
        : hashKeyWords(this.words, 0, this.bytes, k0, k1, 0);
      this.#isHashed = true;
    }
    return this.hash;
  }

  /**
   * Compares the outside member at `stub` with this one. Negative if the stored one sorts first.
   */
  compareStub(bank: ShardBank, stub: number): number {
    const reference = referenceOf(bank.i32, stub);
    if (reference === this.#equalReference) return 0;
    const order = compareOutside(bank, stub, this.view, this.start, this.start + this.bytes);
    if (order === 0) this.#equalReference = reference;
    return order;
  }
}
