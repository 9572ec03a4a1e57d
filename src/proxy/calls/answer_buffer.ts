// The bytes of a running answer, which one call writes and each client reads at its own pace.
//
// The buffer keeps everything, so that late clients can start at the beginning and the answer can
// be stored. After `overflow()` it keeps only what some client has yet to read, and the fastest
// client sets the upstream's pace.
import type { AnswerSource, Piece } from "../messages/answer_source.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { CACHED_BYTES_MAX, PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { Exchange } from "../upstream/upstream.ts";

interface Cursor {
  /** The offset in the answer of the next byte to read. */
  offset: number;
  /** Set while the reader waits. */
  take: ((piece: Piece) => void) | null;
}

const GROWTH = 1.5;
/** Tokens are copied into a common slab, because a buffer for each costs more than its parsing. */
const SLAB_BYTES = 4096, TOKEN_BYTES_MAX = 1024;

export class AnswerBuffer {
  /** The answer's length if that is known, or else 0. */
  expectedBytes = 0;
  readonly #charge: Charge;
  readonly #onReaderLeft: () => void;
  readonly #cursors = new Set<Cursor>();
  /** Set by an overflow. */
  #exchange: Exchange | null = null;
  #bytes = NO_BYTES;
  /** Offsets in the answer: of `#bytes[0]`, of the readable part's end, and of the end. */
  #start = 0;
  #published = 0;
  #end = 0;
  #ending: "end" | "cut" | null = null;
  #slab = NO_BYTES.buffer;
  #slabUsedBytes = SLAB_BYTES;

  /** The buffer is valid until `charge` is released. */
  constructor(charge: Charge, onReaderLeft: () => void) {
    this.#charge = charge;
    this.#onReaderLeft = onReaderLeft;
  }

  get hasOverflowed(): boolean {
    return this.#exchange !== null;
  }

  get readerCount(): number {
    return this.#cursors.size;
  }

  get lengthBytes(): number {
    return this.#end;
  }

  /** The whole answer so far. After an overflow it is valid only until the first read. */
  get bytes(): Bytes {
    return this.#bytes.subarray(0, this.#end);
  }

  /** Whether the whole answer can still be kept after `addedBytes` more. */
  hasRoomFor(addedBytes: number, bytesMax: number): boolean {
    const end = this.#end + addedBytes;
    return Math.max(end, this.expectedBytes) <= bytesMax &&
      (end <= Math.max(PIECE_BYTES_MAX, this.#bytes.length) || !this.#charge.isExhausted);
  }

  /** Stops keeping the whole answer. No reader may be added after the next `publish()`. */
  overflow(exchange: Exchange): void {
    this.#exchange = exchange;
    this.expectedBytes = 0;
  }

  /** Appends bytes, which readers get after the next `publish()`. */
  append(piece: Uint8Array): void {
    if (this.#end + piece.length - this.#start > this.#bytes.length) this.#makeRoom(piece.length);
    this.#bytes.set(piece, this.#end - this.#start);
    this.#end += piece.length;
  }

  /** Replaces what has not been published. */
  replace(piece: Uint8Array): void {
    this.#end = this.#published;
    this.append(piece);
  }

  publish(): void {
    let fastest = 0;
    this.#published = this.#end;
    for (const cursor of this.#cursors) {
      this.#serve(cursor);
      fastest = Math.max(fastest, cursor.offset);
    }
    if (this.#end - fastest > this.#charge.readAheadBytesMax) this.#exchange?.pause();
  }

  /** Ends the answer. Readers get the remaining bytes, and then `ending`. */
  finish(ending: "end" | "cut"): void {
    this.#ending = ending;
    this.publish();
  }

  addReader(): AnswerSource {
    const cursor: Cursor = { offset: 0, take: null };
    this.#cursors.add(cursor);
    return {
      next: (take) => {
        if (!this.#cursors.has(cursor)) return take("cut");
        cursor.take = take;
        this.#serve(cursor);
      },
      close: () => this.#remove(cursor),
    };
  }

  #serve(cursor: Cursor): void {
    const { take, offset } = cursor, count = Math.min(this.#published - offset, PIECE_BYTES_MAX);
    if (take === null || count === 0 && this.#ending === null) return;
    const from = offset - this.#start;
    cursor.take = null;
    cursor.offset += count;
    if (this.#end - cursor.offset <= PIECE_BYTES_MAX) this.#exchange?.resume();
    take(count === 0 ? this.#ending! : this.#copy(from, count));
  }

  #copy(from: number, count: number): Bytes {
    const bytes = this.#bytes;
    if (count > TOKEN_BYTES_MAX || this.#ending !== null) return bytes.slice(from, from + count);
    if ((this.#slabUsedBytes += count) > SLAB_BYTES) {
      this.#slab = new ArrayBuffer(SLAB_BYTES);
      this.#slabUsedBytes = count;
    }
    const copy = new Uint8Array(this.#slab, this.#slabUsedBytes - count, count);
    for (let i = 0; i < count; i++) copy[i] = bytes[from + i];
    return copy;
  }

  #remove(cursor: Cursor): void {
    if (this.#cursors.delete(cursor)) this.#onReaderLeft();
  }

  #makeRoom(addedBytes: number): void {
    const charge = this.#charge, old = this.#bytes;
    const start = this.hasOverflowed ? this.#cutSlowReaders() : 0;
    const neededBytes = this.#end - start + addedBytes;
    const isExpected = neededBytes <= this.expectedBytes && !charge.isExhausted;
    this.#bytes = charge.borrow(isExpected ? this.expectedBytes : neededBytes * GROWTH);
    if (old !== NO_BYTES) {
      this.#bytes.set(old.subarray(start - this.#start, this.#end - this.#start));
      charge.giveBack(old);
    }
    this.#start = start;
  }

  /** Removes the readers that are far behind the fastest. Returns the first offset still needed. */
  #cutSlowReaders(): number {
    const behindBytesMax = this.#charge.isExhausted ? 4 * PIECE_BYTES_MAX : CACHED_BYTES_MAX;
    let fastest = 0, slowest = this.#published;
    for (const { offset } of this.#cursors) fastest = Math.max(fastest, offset);
    for (const cursor of this.#cursors) {
      if (fastest - cursor.offset > behindBytesMax) this.#remove(cursor);
      else slowest = Math.min(slowest, cursor.offset);
    }
    return slowest;
  }
}
