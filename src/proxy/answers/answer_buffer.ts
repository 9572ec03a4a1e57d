// The bytes of a running answer, which one call writes and each client reads at its own pace.
//
// The buffer keeps everything, so that late clients can start at the beginning and the answer can
// be stored. After `overflow()` it keeps only what some client has yet to read.
import type { BodySource, Bytes } from "../body_source.ts";
import { free } from "../../bytes/buffer_pool.ts";
import type { BufferBudget, Charge } from "../buffer_budget.ts";
import { CACHED_BYTES_MAX, PIECE_BYTES_MAX } from "../proxy_limits.ts";

interface Cursor {
  /** The offset in the answer of the next byte to read. */
  offset: number;
}

const CAPACITY_BYTES_MIN = 4096;

export class AnswerBuffer {
  hasOverflowed = false;
  readonly #budget: BufferBudget;
  readonly #charge: Charge;
  readonly #onReaderLeft: () => void;
  readonly #cursors = new Set<Cursor>();
  #bytes = new Uint8Array(0);
  /**
   * Offsets in the answer: of `#bytes[0]`, of the end of the readable part, and of the end of all
   * appended bytes.
   */
  #start = 0;
  #published = 0;
  #end = 0;
  #state: "open" | "ended" | "cut" = "open";
  #change: PromiseWithResolvers<void> | null = null;

  constructor(budget: BufferBudget, onReaderLeft: () => void) {
    this.#onReaderLeft = onReaderLeft;
    this.#budget = budget;
    this.#charge = budget.open();
  }

  get readerCount(): number {
    return this.#cursors.size;
  }

  get lengthBytes(): number {
    return this.#end;
  }

  /** The whole answer so far. Only valid before an overflow. */
  get bytes(): Bytes {
    return this.#bytes.subarray(0, this.#end);
  }

  /** Whether the whole answer still fits the buffer after `bytes` more bytes. */
  hasRoomFor(bytes: number): boolean {
    const end = this.#end + bytes;
    return end <= CACHED_BYTES_MAX && (end <= PIECE_BYTES_MAX || !this.#budget.isSpent);
  }

  /** Stops keeping the whole answer. No reader may be added afterwards. */
  overflow(): void {
    this.hasOverflowed = true;
  }

  /** Appends bytes, which readers get after the next `publish()`. */
  append(piece: Uint8Array): void {
    if (this.#end + piece.length - this.#start > this.#bytes.length) this.#reallocate(piece.length);
    this.#bytes.set(piece, this.#end - this.#start);
    this.#end += piece.length;
  }

  /** Drops what has not been published. */
  retract(): void {
    this.#end = this.#published;
  }

  publish(): void {
    this.#published = this.#end;
    this.#notify();
  }

  /**
   * Waits until the fastest reader has nearly caught up, and then disconnects the readers that are
   * too far behind. Call it after an overflow.
   */
  async drain(): Promise<void> {
    const isBehind = ({ offset }: Cursor) => this.#end - offset > PIECE_BYTES_MAX;
    while (this.#cursors.size > 0 && this.#cursors.values().every(isBehind)) await this.#changed();
    const behindBytesMax = this.#budget.isSpent ? 4 * PIECE_BYTES_MAX : CACHED_BYTES_MAX;
    for (const cursor of this.#cursors) {
      if (this.#end - cursor.offset > behindBytesMax + PIECE_BYTES_MAX) this.#remove(cursor);
    }
  }

  /** Ends the answer. Readers get the remaining bytes, and then the end or an error. */
  finish(state: "ended" | "cut"): void {
    this.#state = state;
    this.publish();
    if (this.#cursors.size === 0) this.#free();
  }

  addReader(): BodySource {
    const cursor: Cursor = { offset: 0 };
    this.#cursors.add(cursor);
    return { read: () => this.#read(cursor), close: () => this.#remove(cursor) };
  }

  async #read(cursor: Cursor): Promise<Bytes | null> {
    while (this.#cursors.has(cursor)) {
      const from = cursor.offset - this.#start;
      const count = Math.min(this.#published - cursor.offset, PIECE_BYTES_MAX);
      if (count > 0) {
        cursor.offset += count;
        if (this.hasOverflowed) this.#notify();
        return this.#bytes.slice(from, from + count);
      }
      if (this.#state === "ended") return null;
      if (this.#state === "cut") break;
      await this.#changed();
    }
    throw new Error("The answer was cut");
  }

  #remove(cursor: Cursor): void {
    if (!this.#cursors.delete(cursor)) return;
    if (this.#cursors.size === 0 && this.#state !== "open") this.#free();
    this.#notify();
    this.#onReaderLeft();
  }

  #free(): void {
    this.#charge.release();
    free(this.#bytes);
  }

  #reallocate(addedBytes: number): void {
    let start = this.hasOverflowed ? this.#published : 0;
    for (const { offset } of this.#cursors) start = Math.min(start, offset);
    const kept = this.#bytes.subarray(start - this.#start, this.#end - this.#start);
    const needed = kept.length + addedBytes;
    const bytes = new Uint8Array(Math.max(CAPACITY_BYTES_MIN, Math.ceil(needed * 1.5)));
    bytes.set(kept);
    this.#charge.add(bytes.length - this.#bytes.length);
    free(this.#bytes);
    this.#bytes = bytes;
    this.#start = start;
  }

  #changed(): Promise<void> {
    return (this.#change ??= Promise.withResolvers()).promise;
  }

  #notify(): void {
    this.#change?.resolve();
    this.#change = null;
  }
}
