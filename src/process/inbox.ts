// A worker's inbox in shared memory: every thread appends frames of bytes, the worker alone takes them out; it must
// not know what the bytes mean.
//
// Invariant: a writer reserves space first, so appending never waits and may be done with a lock held. A place is one
// atomic add, so writers that hold the same lock while they append to several inboxes give all readers one order. A
// frame is published by storing its first word; what was taken is zeroed before its space is given back, so old bytes
// never look like a published frame. Cursors are int32 in units of 8 bytes and wrap: compared as (a - b) | 0, used as
// index through the mask.
//
//   frame   int32 length << 3 | form << 1 | 1    int32 sender << 8 | topic    bytes, padded to 8
import { INBOX_BYTES } from "../limits.ts";
import { awaitInRuntime, sleepUntilWoken, wakeSleeper } from "../runtime/runtime_work.ts";

const UNIT_BYTES = 8;
const CONTROL_BYTES = 256;

// Words of control, in cache lines of 16.
const TAIL = 0;
const FREE_UNITS = 16;
/** Threads that wait for space, and what changes when there is some. */
const WAITERS = 17;
const SPACE_EPOCH = 18;
const HEAD = 32;
/** 1 while the reader sleeps: the writer that sets it to 0 wakes it. The next word belongs to `sleepUntilWoken()`. */
const SLEEPING = 48;

/** What a frame is of its message. */
export const WHOLE = 0;
/** One of several, and more come. */
export const PART = 1;
export const LAST_PART = 2;
/** No more comes, and the parts so far are void. */
export const WITHDRAWN = 3;

/** Waiting threads look by themselves this often: a wake that is lost costs no more. */
const SPACE_LOOK_MS = 100;
/** Shorter pieces are copied byte by byte: a call of `set()` costs more. */
const COPY_BYTES_MIN = 48;

/** `inboxBytes`: a power of two. `cursorStart`: for tests, where cursors begin. */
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

/** Units that a frame of so many bytes takes. */
function unitsOf(lengthBytes: number): number {
  return (lengthBytes + UNIT_BYTES + 7) >>> 3;
}

/** One thread's view of an inbox. */
export class Inbox {
  /** The longest frame: an eighth of the ring, so that a half that is free always fits several. */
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

  // ---- writers --------------------------------------------------------------------------------------

  /** Reserves space for a frame of so many bytes; false, and nothing reserved, if there is too little. */
  reserve(lengthBytes: number): boolean {
    const words = this.#words, units = unitsOf(lengthBytes);
    let free = Atomics.load(words, FREE_UNITS);
    while (free >= units) {
      // Others wait: what is left of a full inbox is not given to small frames before large ones.
      if (free < this.#halfUnits && Atomics.load(words, WAITERS) !== 0) return false;
      const seen = Atomics.compareExchange(words, FREE_UNITS, free, free - units);
      if (seen === free) return true;
      free = seen;
    }
    return false;
  }

  /** Gives back what `reserve()` took for a frame that is not appended. */
  release(lengthBytes: number): void {
    this.#free(unitsOf(lengthBytes));
  }

  /** Resolves when half of the inbox is free, or after a while; the caller then tries again. */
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
    const straight = Math.min(lengthBytes, target.length - first);
    copy(bytes, start, start + straight, target, first);
    if (straight < lengthBytes) copy(bytes, start + straight, end, target, 0);
    this.#data[unit * 2 + 1] = sender << 8 | topic;
    Atomics.store(this.#data, unit * 2, lengthBytes << 3 | form << 1 | 1);
    if (
      Atomics.load(words, SLEEPING) === 1 &&
      Atomics.compareExchange(words, SLEEPING, 1, 0) === 1
    ) wakeSleeper(words, SLEEPING);
  }

  // ---- the reader -----------------------------------------------------------------------------------

  /**
   * Moves published frames, as they are, to the start of `into`, which holds `frameBytesMax` and 8 bytes at least;
   * gives how many bytes they take, 0 if there are none.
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
    const straight = Math.min(count, this.#bytes.length - from);
    into.set(this.#bytes.subarray(from, from + straight));
    this.#bytes.fill(0, from, from + straight);
    if (straight < count) {
      into.set(this.#bytes.subarray(0, count - straight), straight);
      this.#bytes.fill(0, 0, count - straight);
    }
    Atomics.store(words, HEAD, (head + units) | 0);
    this.#free(units);
    return count;
  }

  /** Resolves once the next frame may be there. */
  async filled(): Promise<void> {
    const words = this.#words;
    Atomics.store(words, SLEEPING, 1);
    if (Atomics.load(this.#data, (words[HEAD] & this.#mask) * 2) !== 0) {
      Atomics.store(words, SLEEPING, 0);
      return;
    }
    await sleepUntilWoken(words, SLEEPING);
  }

  /** Ends the reader's sleep without a frame. */
  rouse(): void {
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
    // Even if it need not wait it comes back later: `spaceFreed()` has to hold the promise before it is over.
    await (isFree ? null : Atomics.waitAsync(words, SPACE_EPOCH, epoch, SPACE_LOOK_MS).value);
    Atomics.sub(words, WAITERS, 1);
    this.#spaceFreed = null;
  }
}

function copy(from: Uint8Array, start: number, end: number, into: Uint8Array, at: number): void {
  if (end - start >= COPY_BYTES_MIN) into.set(from.subarray(start, end), at);
  else while (start < end) into[at++] = from[start++];
}
