// A worker's inbox: a ring of frames in shared memory, with many writers and one reader.
//
// A writer reserves space first, so appending never waits and may be done under a lock. A position
// is claimed with one atomic add, so writers that append to several inboxes under the same lock
// give all readers the same order. A frame is published by storing its first word. Consumed frames
// are zeroed before their space is released, so stale bytes never look published. Cursors are
// wrapping int32 in units of 8 bytes: compare them as `(a - b) | 0`, and mask them to index.
//
//   frame   int32 length << 3 | form << 1 | 1    int32 sender << 8 | topic    bytes, padded to 8
import { awaitInRuntime, sleepUntilWoken, wakeSleeper } from "../runtime/runtime_work.ts";

/** The size of a worker's inbox. Messages above an eighth of this size are sent in parts. */
const INBOX_BYTES = 1_048_576;

/** The unit of the cursors, which is also the size of a frame's header. */
export const UNIT_BYTES = 8;
const CONTROL_BYTES = 256;

// The indexes of the control words. Each cache line holds 16 words.
const TAIL = 0;
const FREE_UNITS = 16;
/** The number of threads waiting for space, and a counter that changes when space is freed. */
const WAITERS = 17;
const SPACE_EPOCH = 18;
const HEAD = 32;
/**
 * 1 while the reader sleeps: the writer that sets the word to 0 wakes the reader. The next word
 * belongs to `sleepUntilWoken()`.
 */
const SLEEPING = 48;

/** The forms of a frame, which say what part of a message it holds. WHOLE is a complete message. */
export const WHOLE = 0;
/** A part of a long message. More parts follow, up to a LAST_PART. */
export const PART = 1;
export const LAST_PART = 2;
/** The message is cancelled, and its earlier parts must be discarded. */
export const WITHDRAWN = 3;

/** Waiters poll at this interval, which bounds the cost of a lost wake-up. */
const SPACE_POLL_MS = 100;
/** Shorter ranges are copied byte by byte, which is cheaper than `set()`. */
const COPY_BYTES_MIN = 48;

/** `inboxBytes` must be a power of two. `cursorStart` lets tests choose the initial cursors. */
export function createInboxMemory(inboxBytes = INBOX_BYTES, cursorStart = 0): SharedArrayBuffer {
  if (!Number.isInteger(Math.log2(inboxBytes)) || inboxBytes < 256 || inboxBytes > 2 ** 30) {
    throw new RangeError(
      `Cannot create an inbox: not a power of two in range: received ${inboxBytes}`,
    );
  }
  const memory = new SharedArrayBuffer(CONTROL_BYTES + inboxBytes);
  const words = new Int32Array(memory, 0, CONTROL_BYTES / 4);
  words[TAIL] = words[HEAD] = cursorStart | 0;
  words[FREE_UNITS] = inboxBytes / UNIT_BYTES;
  return memory;
}

/** Returns the size of a frame in units, including its header. */
function unitsOf(lengthBytes: number): number {
  return (lengthBytes + UNIT_BYTES + 7) >>> 3;
}

/** One thread's view of an inbox. */
export class Inbox {
  /**
   * The longest frame. It is an eighth of the ring, so that several frames always fit once half of
   * the ring is free.
   */
  readonly frameBytesMax: number;
  readonly #words: Int32Array;
  readonly #data: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #mask: number;
  readonly #halfUnits: number;
  #spaceFreed: Promise<void> | null = null;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory, 0, CONTROL_BYTES / 4);
    this.#data = new Int32Array(memory, CONTROL_BYTES);
    this.#bytes = new Uint8Array(memory, CONTROL_BYTES);
    const units = this.#bytes.length / UNIT_BYTES;
    this.#mask = units - 1;
    this.#halfUnits = units / 2;
    this.frameBytesMax = this.#bytes.length / 8 - UNIT_BYTES;
  }

  // ---- writers ----------------------------------------------------------------------------------

  /** Reserves space for a frame. Returns false if there is not enough. */
  reserve(lengthBytes: number): boolean {
    const words = this.#words, units = unitsOf(lengthBytes);
    let free = Atomics.load(words, FREE_UNITS);
    while (free >= units) {
      // While writers are waiting, keep the last half of the inbox for them, so that small frames
      // cannot starve large ones.
      if (free < this.#halfUnits && Atomics.load(words, WAITERS) !== 0) return false;
      const seen = Atomics.compareExchange(words, FREE_UNITS, free, free - units);
      if (seen === free) return true;
      free = seen;
    }
    return false;
  }

  /** Releases a reservation that will not be used. */
  release(lengthBytes: number): void {
    this.#free(unitsOf(lengthBytes));
  }

  /** Resolves when half of the inbox is free, or after a timeout. The caller then retries. */
  spaceFreed(): Promise<void> {
    // One wait serves all connections of this thread.
    return this.#spaceFreed ??= awaitInRuntime(this.#waitForSpace());
  }

  /** Appends `bytes[start..end]`, for which the caller has reserved space, and wakes the reader. */
  append(
    sender: number,
    topic: number,
    form: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    const lengthBytes = end - start, mask = this.#mask, words = this.#words;
    const unit = Atomics.add(words, TAIL, unitsOf(lengthBytes)) & mask;
    const target = this.#bytes, first = ((unit + 1) & mask) * UNIT_BYTES;
    const contiguous = Math.min(lengthBytes, target.length - first);
    copy(bytes, start, start + contiguous, target, first);
    if (contiguous < lengthBytes) copy(bytes, start + contiguous, end, target, 0);
    this.#data[unit * 2 + 1] = sender << 8 | topic;
    Atomics.store(this.#data, unit * 2, lengthBytes << 3 | form << 1 | 1);
    if (
      Atomics.load(words, SLEEPING) === 1 &&
      Atomics.compareExchange(words, SLEEPING, 1, 0) === 1
    ) wakeSleeper(words, SLEEPING);
  }

  // ---- the reader -------------------------------------------------------------------------------

  /** The cursor after the last frame that a writer has begun to append. */
  get tail(): number {
    return Atomics.load(this.#words, TAIL);
  }

  /** The cursor after the last frame that was taken. */
  get head(): number {
    return this.#words[HEAD];
  }

  /**
   * Moves published frames to the start of `into`, which must hold at least `frameBytesMax` + 8
   * bytes. Returns their total size, or 0 if there are none.
   */
  take(into: Uint8Array): number {
    const words = this.#words, data = this.#data, mask = this.#mask, head = words[HEAD];
    const unitsMax = into.length >>> 3;
    let units = 0;
    while (units < unitsMax) {
      const first = Atomics.load(data, ((head + units) & mask) * 2);
      if (first === 0) break;
      const next = units + unitsOf(first >>> 3);
      if (next > unitsMax) break;
      units = next;
    }
    if (units === 0) return 0;
    const from = (head & mask) * UNIT_BYTES, count = units * UNIT_BYTES;
    const contiguous = Math.min(count, this.#bytes.length - from);
    into.set(this.#bytes.subarray(from, from + contiguous));
    this.#bytes.fill(0, from, from + contiguous);
    if (contiguous < count) {
      into.set(this.#bytes.subarray(0, count - contiguous), contiguous);
      this.#bytes.fill(0, 0, count - contiguous);
    }
    Atomics.store(words, HEAD, (head + units) | 0);
    this.#free(units);
    return count;
  }

  /** Resolves when a frame may have arrived. */
  async filled(): Promise<void> {
    const words = this.#words;
    Atomics.store(words, SLEEPING, 1);
    if (Atomics.load(this.#data, (words[HEAD] & this.#mask) * 2) !== 0) {
      Atomics.store(words, SLEEPING, 0);
      return;
    }
    await sleepUntilWoken(words, SLEEPING);
  }

  /** Wakes the reader without a frame. */
  wakeReader(): void {
    Atomics.store(this.#words, SLEEPING, 0);
    wakeSleeper(this.#words, SLEEPING);
  }

  #free(units: number): void {
    const words = this.#words, free = Atomics.add(words, FREE_UNITS, units) + units;
    if (free < this.#halfUnits || Atomics.load(words, WAITERS) === 0) return;
    Atomics.add(words, SPACE_EPOCH, 1);
    Atomics.notify(words, SPACE_EPOCH);
  }

  async #waitForSpace(): Promise<void> {
    const words = this.#words;
    Atomics.add(words, WAITERS, 1);
    const epoch = Atomics.load(words, SPACE_EPOCH);
    const isFree = Atomics.load(words, FREE_UNITS) >= this.#halfUnits;
    // Await even if there is space. Otherwise `#spaceFreed` would be cleared below before
    // `spaceFreed()` has set it.
    await (isFree ? null : Atomics.waitAsync(words, SPACE_EPOCH, epoch, SPACE_POLL_MS).value);
    Atomics.sub(words, WAITERS, 1);
    this.#spaceFreed = null;
  }
}

function copy(from: Uint8Array, start: number, end: number, into: Uint8Array, at: number): void {
  if (end - start >= COPY_BYTES_MIN) into.set(from.subarray(start, end), at);
  else while (start < end) into[at++] = from[start++];
}
