// Bytes that are also read as words.
import { copyExactly, copyShort, SHORT_COPY_BYTES_MAX } from "../bytes/short_copy.ts";

/** `copyShort()` may touch this many bytes after a range. */
export const SLACK_BYTES = 8;

/** Views of the same memory, such as a shard's arena. */
export interface WordViews {
  readonly u8: Uint8Array;
  readonly i32: Int32Array;
  readonly view: DataView;
}

export class WordBuffer implements WordViews {
  readonly i32: Int32Array;
  readonly view: DataView;

  /** `u8` must start at a multiple of four. */
  constructor(readonly u8: Uint8Array) {
    this.i32 = new Int32Array(u8.buffer, u8.byteOffset, u8.length >> 2);
    this.view = new DataView(u8.buffer, u8.byteOffset, u8.length);
  }

  static of(capacityBytes: number): WordBuffer {
    return new WordBuffer(new Uint8Array(padded(capacityBytes, 8) + SLACK_BYTES));
  }

  static copyOf(bytes: Uint8Array): WordBuffer {
    const copy = WordBuffer.of(bytes.length);
    copy.u8.set(bytes);
    return copy;
  }

  /** Returns this buffer if it holds `capacityBytes`, or else a larger one with its first bytes. */
  withCapacity(capacityBytes: number, keptBytes: number = 0): WordBuffer {
    if (capacityBytes + SLACK_BYTES <= this.u8.length) return this;
    const larger = WordBuffer.of(Math.ceil(1.25 * capacityBytes));
    larger.u8.set(this.u8.subarray(0, keptBytes));
    return larger;
  }
}

/** Rounds up to a multiple of `unit`. */
export function padded(bytes: number, unit: number): number {
  return Math.ceil(bytes / unit) * unit;
}

/** Copies the words `[start, end)` to the word `at`. */
export function copyWords(
  from: WordBuffer,
  start: number,
  end: number,
  to: WordBuffer,
  at: number,
): void {
  if (4 * (end - start) > SHORT_COPY_BYTES_MAX) to.i32.set(from.i32.subarray(start, end), at);
  else copyShort(from.view, 4 * start, 4 * end, to.view, 4 * at);
}

/** Copies the bytes `[start, end)` to the byte `at`, without touching any after them. */
export function copyBytes(
  from: DataView,
  start: number,
  end: number,
  to: WordViews,
  at: number,
): void {
  const count = end - start;
  if (count <= SHORT_COPY_BYTES_MAX) copyExactly(from, start, count, to.view, at);
  else to.u8.set(new Uint8Array(from.buffer, from.byteOffset + start, count), at);
}

/** Copies `count` single words, which are `fromStep` apart and then `toStep` apart. */
export function copyStrided(
  from: Int32Array,
  word: number,
  fromStep: number,
  to: Int32Array,
  at: number,
  toStep: number,
  count: number,
): void {
  for (let i = 0; i < count; i++) {
    to[at] = from[word];
    word = word + fromStep | 0;
    at = at + toStep | 0;
  }
}
