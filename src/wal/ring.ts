// The WAL ring: a buffer in shared memory that carries records from the threads that change keys to
// the thread that writes them to disk.
//
// A producer takes credit, which is space in the ring, before it locks any shard, and waits for it
// only while it holds no lock. With the changed shards still locked, it reserves a position by one
// atomic addition. That cannot fail, because of the credit, and for each key it puts the records in
// the same order as the changes in memory. It then copies the record in, and publishes it by
// storing its first word.
//
// The consumer must hold the writer role (see `WalState`). It zeroes what it has consumed before it
// advances the head, so that old bytes never look like a published record, and returns the credit.
//
// The cursors are synced ≤ head ≤ tail. They are int32 values in units of 8 bytes, and wrap around:
// compare them as `(a - b) | 0`, and mask them to get an index.
import { SHORT_COPY_BYTES_MAX } from "../bytes/short_copy.ts";
import { CONTROL_BYTES, WAKE, WalState } from "./wal_state.ts";
import { hasParts, recordBytes, recordFirstWord, recordSecondWord } from "./record.ts";

const UNIT_BYTES = 8;
const REASON_BYTES_MAX = 200;

// Control words, in cache lines of 16 words, grouped by who writes them. `WalState` owns words 48,
// 52 to 54, 56 and 57, and those from 64 on.
const TAIL = 0;
const CREDIT = 16;
/**
 * The KiB that will be written to the WAL but are not in the ring: large values that records refer
 * to, and the space reserved for such values.
 */
const REFERRED_KIB = 17;
/**
 * The largest reservation, in KiB, that failed for lack of disk space since the snapshot thread
 * last checked.
 */
const MISSING_KIB = 18;
const HEAD = 32;
const SYNCED = 33;
const STATE = 34;
const FAILURES = 35;
const CREDIT_EPOCH = 36;
const REASON_LENGTH = 37;
const SLEEPING = 49;
const CREDIT_WAITERS = 50;
/** The tail position at which the WAL thread wants to be woken from `gather()`. */
const WAKE_AT = 51;
const REASON_AT = 1536;
/** Set when a worker's write has failed, until the WAL thread has noticed. */
const FAILED_IN_PLACE = 55;

const NO_BYTES = new Uint8Array(0);
const NO_VIEW = new DataView(NO_BYTES.buffer);

/** The values of SLEEPING. */
const AWAKE = 0;
const ASLEEP = 1;
const GATHERING = 2;

/** The values of STATE. */
export const LOG_WORKING = 0;
/**
 * A write or sync has failed. Records are discarded and writes rejected until a new snapshot is
 * durable.
 */
export const LOG_FAILED = 1;
/** New writes are rejected, but those in the ring are still written. */
export const LOG_REJECTING = 2;

/**
 * A "part": consecutive pages of a large value that a record refers to instead of copying them into
 * the ring. They stay pinned in the store until they have been written.
 */
export interface RingPart {
  /** The offset in the record at which the value's bytes belong. */
  readonly at: number;
  readonly shardNumber: number;
  readonly firstPage: number;
  /** The offset of the bytes from the start of `firstPage`. */
  readonly offsetBytes: number;
  readonly lengthBytes: number;
}

/**
 * Allocates a ring. `ringBytes` must be a power of two. Tests set `cursorStart` to make the cursors
 * wrap early.
 */
export function createRingMemory(ringBytes: number, cursorStart = 0): SharedArrayBuffer {
  if (!Number.isInteger(Math.log2(ringBytes)) || ringBytes < 4096 || ringBytes > 2 ** 30) {
    throw new RangeError(
      `Cannot create a ring: not a power of two in range: received ${ringBytes}`,
    );
  }
  const memory = new SharedArrayBuffer(CONTROL_BYTES + ringBytes);
  const words = new Int32Array(memory, 0, CONTROL_BYTES / 4);
  words[TAIL] = words[HEAD] = words[SYNCED] = cursorStart | 0;
  words[CREDIT] = ringBytes / UNIT_BYTES;
  return memory;
}

/** One thread's view of a ring. */
export class Ring extends WalState {
  readonly capacityUnits: number;
  readonly data: Int32Array;
  readonly bytes: Uint8Array<SharedArrayBuffer>;
  readonly view: DataView<SharedArrayBuffer>;
  /** For zeroing, because V8 fills shared memory one element at a time. */
  readonly #units: Float64Array;
  readonly #mask: number;

  constructor(memory: SharedArrayBuffer) {
    super(memory);
    this.data = new Int32Array(memory, CONTROL_BYTES);
    this.bytes = new Uint8Array(memory, CONTROL_BYTES);
    this.view = new DataView(memory, CONTROL_BYTES);
    this.#units = new Float64Array(memory, CONTROL_BYTES);
    this.capacityUnits = this.#units.length;
    this.#mask = this.capacityUnits - 1;
  }

  get capacityBytes(): number {
    return this.capacityUnits * UNIT_BYTES;
  }

  // ---- producers --------------------------------------------------------------------------------

  /**
   * Takes credit for `units` of 8 bytes. Returns false, and takes nothing, if there is not enough.
   */
  takeCredit(units: number): boolean {
    if (Atomics.sub(this.words, CREDIT, units) >= units) return true;
    Atomics.add(this.words, CREDIT, units);
    return false;
  }

  returnCredit(units: number): void {
    if (units === 0) return;
    Atomics.add(this.words, CREDIT, units);
    if (Atomics.load(this.words, CREDIT_WAITERS) !== 0) this.#wakeCreditWaiters();
  }

  // ---- disk space -------------------------------------------------------------------------------

  /**
   * Adjusts the count of bytes that will reach the WAL without being in the ring. `bytes` may be
   * negative.
   */
  addReferred(bytes: number): void {
    Atomics.add(this.words, REFERRED_KIB, Math.sign(bytes) * Math.ceil(Math.abs(bytes) / 1024));
  }

  /**
   * The bytes that have yet to be written, including those that holders of credit may still add.
   */
  get waitingBytes(): number {
    const units = this.capacityUnits - Atomics.load(this.words, CREDIT);
    return units * UNIT_BYTES + Atomics.load(this.words, REFERRED_KIB) * 1024;
  }

  /**
   * Whether the disk has space for all waiting bytes. A producer checks this after taking credit,
   * and gives the credit back if there is no space.
   */
  get hasSpace(): boolean {
    // Read `waitingBytes` first, so that bytes written meanwhile are counted twice, never missed.
    const waitingBytes = this.waitingBytes, bytesMax = this.number("bytesMax");
    return bytesMax === 0 || this.number("bytes") + waitingBytes <= bytesMax;
  }

  /** Reports to the snapshot thread that a command is waiting for `bytes` of disk space. */
  reportMissingSpace(bytes: number): void {
    const words = this.words, kib = Math.ceil(bytes / 1024);
    for (let seen = Atomics.load(words, MISSING_KIB); seen < kib;) {
      const found = Atomics.compareExchange(words, MISSING_KIB, seen, kib);
      if (found === seen) return;
      seen = found;
    }
  }

  get isSpaceMissing(): boolean {
    return Atomics.load(this.words, MISSING_KIB) !== 0;
  }

  /**
   * Returns and resets the most disk space, in bytes, that a command has waited for. Called by the
   * snapshot thread.
   */
  takeMissingSpace(): number {
    return Atomics.exchange(this.words, MISSING_KIB, 0) * 1024;
  }

  /**
   * Sets the limit on the total bytes written since startup, and wakes waiting producers if it has
   * risen. For the snapshot thread.
   */
  setSpace(bytesMax: number): void {
    const hasRisen = bytesMax > this.number("bytesMax");
    this.setNumber("bytesMax", Math.max(1, bytesMax));
    // This addition is only a memory barrier. After it, a producer either sees the new limit, or
    // has already taken its credit, which `hasSpace` then counts.
    Atomics.add(this.words, REFERRED_KIB, 0);
    if (hasRisen && Atomics.load(this.words, CREDIT_WAITERS) !== 0) this.#wakeCreditWaiters();
  }

  /**
   * Resolves when credit may be available, when a sync ends, or on timeout. The caller must then try
   * again. `isOver` is asked once no wake-up can be missed, and skips the wait if it returns true.
   */
  async creditChanged(timeoutMs: number, isOver?: () => boolean): Promise<void> {
    Atomics.add(this.words, CREDIT_WAITERS, 1);
    const epoch = Atomics.load(this.words, CREDIT_EPOCH);
    this.forceWake();
    if (!isOver?.()) await Atomics.waitAsync(this.words, CREDIT_EPOCH, epoch, timeoutMs).value;
    Atomics.sub(this.words, CREDIT_WAITERS, 1);
  }

  /** Like `creditChanged()`, but blocks the thread. */
  waitForCredit(timeoutMs: number, isOver?: () => boolean): void {
    Atomics.add(this.words, CREDIT_WAITERS, 1);
    const epoch = Atomics.load(this.words, CREDIT_EPOCH);
    this.forceWake();
    if (!isOver?.()) Atomics.wait(this.words, CREDIT_EPOCH, epoch, timeoutMs);
    Atomics.sub(this.words, CREDIT_WAITERS, 1);
  }

  /**
   * Appends a record of `lengthBytes` from `from`, which must be readable in whole words. With
   * `isWithParts`, the record starts with a list of `RingPart`s. The caller must hold credit for
   * `unitsOf(lengthBytes)`. Returns the number of 8-byte units used.
   */
  append(from: Uint8Array, view: DataView, lengthBytes: number, isWithParts: boolean): number {
    const units = unitsOf(lengthBytes);
    this.fill(this.reserve(units), from, view, lengthBytes, isWithParts);
    return units;
  }

  /**
   * Reserves the position for a record, which `fill()` or `publish()` must then complete. The
   * caller must hold credit for `units`.
   */
  reserve(units: number): number {
    return Atomics.add(this.words, TAIL, units);
  }

  /**
   * Returns the offset in `view` for the effects of the record reserved at `start`, or −1 if the
   * record wraps around the end of the ring.
   */
  offsetOf(start: number, units: number): number {
    const first = (start & this.#mask) * UNIT_BYTES;
    return first + units * UNIT_BYTES <= this.bytes.length ? first + UNIT_BYTES : -1;
  }

  /** Publishes a record whose effects and padding the caller has written at `offsetOf()`. */
  publish(start: number, lengthBytes: number): void {
    const first = (start & this.#mask) << 1;
    this.data[first + 1] = recordSecondWord(lengthBytes);
    Atomics.store(this.data, first, recordFirstWord(lengthBytes, false));
  }

  /** Copies `from` into the record reserved at `start`, and publishes it. */
  fill(
    start: number,
    from: Uint8Array,
    view: DataView,
    lengthBytes: number,
    isWithParts: boolean,
  ): void {
    const units = unitsOf(lengthBytes),
      data = this.data,
      mask = this.#mask * 2 + 1,
      first = start << 1;
    let word = first + 2;
    const wordsEnd = lengthBytes & ~3;
    let at = 0;
    if ((first & mask) + units * 2 > data.length) {
      for (; at < wordsEnd; at += 4) data[word++ & mask] = view.getInt32(at, true);
    } else if (wordsEnd <= SHORT_COPY_BYTES_MAX) {
      word &= mask;
      for (; at < wordsEnd; at += 4) data[word++] = view.getInt32(at, true);
    } else {
      // Both sides are aligned to 8 bytes, so V8 copies whole units.
      this.bytes.set(from.subarray(0, wordsEnd), (word & mask) * 4);
      word += wordsEnd >>> 2;
    }
    // The last partial word, and the padding of nils.
    let rest = 0xc0c0c0c0 | 0;
    for (let i = lengthBytes - 1; i >= wordsEnd; i--) rest = (rest << 8) | from[i];
    const end = first + units * 2;
    if (((end - word) & mask) !== 0) {
      data[word++ & mask] = rest;
      if (((end - word) & mask) !== 0) data[word & mask] = 0xc0c0c0c0 | 0;
    }
    data[(first + 1) & mask] = recordSecondWord(lengthBytes);
    Atomics.store(data, first & mask, recordFirstWord(lengthBytes, isWithParts));
  }

  /**
   * Wakes the WAL thread if it is asleep, or if it is gathering records and enough have arrived.
   */
  wake(): void {
    const words = this.words, state = Atomics.load(words, SLEEPING);
    if (state === AWAKE) return;
    if (state === GATHERING) {
      const missing = Atomics.load(words, WAKE_AT) - Atomics.load(words, TAIL);
      if ((missing | 0) > 0) return;
    }
    // Only one of several concurrent callers needs to wake it.
    if (Atomics.compareExchange(words, SLEEPING, state, AWAKE) === state) this.forceWake();
  }

  /**
   * Appends an empty record, so that the caller can wait for a sync that ends after this call. If
   * the ring is full, nothing is appended, because its records need such a sync anyway.
   */
  mark(): void {
    if (this.takeCredit(1)) this.append(NO_BYTES, NO_VIEW, 0, false);
    this.wake();
  }

  /**
   * The position of the next record. A reply waits until `isSynced()` is true for the tail at the
   * end of its batch.
   */
  get tail(): number {
    return Atomics.load(this.words, TAIL);
  }

  /** Whether everything before the cursor is on disk. */
  isSynced(cursor: number): boolean {
    return ((Atomics.load(this.words, SYNCED) - cursor) | 0) >= 0;
  }

  /** Resolves when the synced cursor has moved past `seen`, when the WAL fails, or on timeout. */
  async syncedChanged(seen: number, timeoutMs: number): Promise<void> {
    const { value } = Atomics.waitAsync(this.words, SYNCED, seen, timeoutMs);
    await value;
  }

  /** Whether everything before the cursor has left the ring. */
  isConsumed(cursor: number): boolean {
    return ((Atomics.load(this.words, HEAD) - cursor) | 0) >= 0;
  }

  /** Resolves when the head has moved past `seen`, or on timeout. */
  async headChanged(seen: number, timeoutMs: number): Promise<void> {
    await Atomics.waitAsync(this.words, HEAD, seen, timeoutMs).value;
  }

  get synced(): number {
    return Atomics.load(this.words, SYNCED);
  }

  get state(): number {
    return Atomics.load(this.words, STATE);
  }

  /** Whether the WAL has failed. The load is not atomic, so it is cheap enough for every batch. */
  get isFailed(): boolean {
    return this.words[STATE] === LOG_FAILED;
  }

  /** Whether writes are rejected, for the cause in `reason`. The load is not atomic. */
  get rejectsWrites(): boolean {
    return this.words[STATE] !== LOG_WORKING;
  }

  get failures(): number {
    return Atomics.load(this.words, FAILURES);
  }

  // ---- failures of a worker's write -------------------------------------------------------------

  /**
   * Reports that a worker's write or sync has failed, so that the WAL thread starts a new segment.
   */
  failInPlace(reason: string): void {
    Atomics.store(this.words, FAILED_IN_PLACE, 1);
    this.setFailed(reason);
    this.forceWake();
  }

  get hasFailedInPlace(): boolean {
    return Atomics.load(this.words, FAILED_IN_PLACE) !== 0;
  }

  /** Called by the WAL thread once it has handled the failure. */
  clearFailedInPlace(): void {
    Atomics.store(this.words, FAILED_IN_PLACE, 0);
  }

  // ---- the consumer -----------------------------------------------------------------------------

  get head(): number {
    return this.words[HEAD];
  }

  get isEmpty(): boolean {
    return Atomics.load(this.words, TAIL) === this.words[HEAD];
  }

  /** Returns the length in bytes of the record at `cursor`, or −1 if none is published there. */
  recordAt(cursor: number): number {
    const word = (cursor & this.#mask) << 1;
    const first = Atomics.load(this.data, word);
    if (first === 0) return -1;
    const lengthBytes = recordBytes(first, this.data[word + 1]);
    if (lengthBytes < 0) throw new RangeError(`no group in the ring at ${cursor}: word ${first}`);
    return lengthBytes;
  }

  hasParts(cursor: number): boolean {
    return hasParts(this.data[(cursor & this.#mask) << 1]);
  }

  /** Returns one or two views of the bytes between two cursors, valid until they are consumed. */
  pieces(from: number, to: number): Uint8Array[] {
    const start = (from & this.#mask) * UNIT_BYTES, count = ((to - from) | 0) * UNIT_BYTES;
    const first = this.bytes.subarray(start, start + count);
    return first.length === count ? [first] : [first, this.bytes.subarray(0, count - first.length)];
  }

  /** Copies the bytes between two cursors into `into`, at offset `at`. */
  copy(from: number, to: number, into: Uint8Array, at: number): void {
    for (const piece of this.pieces(from, to)) {
      into.set(piece, at);
      at += piece.length;
    }
  }

  /** Frees everything before `cursor`: zeroes it, advances the head, and returns the credit. */
  consume(cursor: number): void {
    const from = this.words[HEAD], units = (cursor - from) | 0;
    const start = from & this.#mask, contiguous = Math.min(units, this.capacityUnits - start);
    this.#units.fill(0, start, start + contiguous);
    if (contiguous < units) this.#units.fill(0, 0, units - contiguous);
    Atomics.store(this.words, HEAD, cursor);
    Atomics.notify(this.words, HEAD);
    this.returnCredit(units);
  }

  /** Marks everything before `cursor` as durable, and wakes the threads that wait for that. */
  setSynced(cursor: number): void {
    Atomics.store(this.words, SYNCED, cursor);
    Atomics.notify(this.words, SYNCED);
    if (Atomics.load(this.words, CREDIT_WAITERS) !== 0) this.#wakeCreditWaiters();
  }

  /** Marks the WAL as failed, and wakes the threads that wait for a sync. */
  setFailed(reason: string): void {
    this.#setReason(reason);
    Atomics.store(this.words, STATE, LOG_FAILED);
    Atomics.add(this.words, FAILURES, 1);
    this.addNumber("failures", 1);
    Atomics.notify(this.words, SYNCED);
  }

  /** Rejects new writes until `setWorking()`. Replies that wait for a sync are not affected. */
  setRejecting(reason: string): void {
    this.#setReason(reason);
    Atomics.store(this.words, STATE, LOG_REJECTING);
  }

  #setReason(reason: string): void {
    const bytes = new TextEncoder().encode(reason.replace(/[\r\n]+/g, " ")).subarray(
      0,
      REASON_BYTES_MAX,
    );
    new Uint8Array(this.memory, REASON_AT, REASON_BYTES_MAX).set(bytes);
    Atomics.store(this.words, REASON_LENGTH, bytes.length);
  }

  setWorking(): void {
    Atomics.store(this.words, STATE, LOG_WORKING);
  }

  /** The reason for the last failure or rejection. */
  get reason(): string {
    const length = Atomics.load(this.words, REASON_LENGTH);
    return new TextDecoder().decode(new Uint8Array(this.memory, REASON_AT, length).slice());
  }

  /**
   * Pauses until the timeout, a request or a shortage of credit. `wake()` does not end the pause.
   */
  rest(timeoutMs: number): void {
    Atomics.wait(this.words, WAKE, Atomics.load(this.words, WAKE), timeoutMs);
  }

  /** Like `rest()`, but lets the thread's event loop run. */
  async restAsync(timeoutMs: number): Promise<void> {
    await Atomics.waitAsync(this.words, WAKE, Atomics.load(this.words, WAKE), timeoutMs).value;
  }

  /** Waits until the ring holds `units` of 8 bytes, so that one sync covers more, or times out. */
  gather(units: number, timeoutMs: number): void {
    const words = this.words, wanted = (words[HEAD] + units) | 0;
    const isReached = () => ((Atomics.load(words, TAIL) - wanted) | 0) >= 0;
    if (isReached()) return;
    const wake = Atomics.load(words, WAKE);
    Atomics.store(words, WAKE_AT, wanted);
    Atomics.store(words, SLEEPING, GATHERING);
    if (!isReached()) Atomics.wait(words, WAKE, wake, timeoutMs);
    Atomics.store(words, SLEEPING, AWAKE);
  }

  get isGathering(): boolean {
    return Atomics.load(this.words, SLEEPING) === GATHERING;
  }

  /** The 8-byte units that are in the ring, or consumed but not yet synced. */
  get inFlightUnits(): number {
    return (Atomics.load(this.words, TAIL) - Atomics.load(this.words, SYNCED)) | 0;
  }

  /**
   * Sleeps until `wake()` or the timeout. It checks `isNeeded()` after announcing the sleep, so
   * that no wake-up is lost.
   */
  sleep(timeoutMs: number, isNeeded: () => boolean): void {
    const wake = Atomics.load(this.words, WAKE);
    Atomics.store(this.words, SLEEPING, ASLEEP);
    if (!isNeeded()) Atomics.wait(this.words, WAKE, wake, timeoutMs);
    Atomics.store(this.words, SLEEPING, AWAKE);
  }

  /** Like `sleep()`, for a thread with an event loop. */
  async sleepAsync(timeoutMs: number, isNeeded: () => boolean): Promise<void> {
    const wake = Atomics.load(this.words, WAKE);
    Atomics.store(this.words, SLEEPING, ASLEEP);
    if (!isNeeded()) await Atomics.waitAsync(this.words, WAKE, wake, timeoutMs).value;
    Atomics.store(this.words, SLEEPING, AWAKE);
  }

  #wakeCreditWaiters(): void {
    Atomics.add(this.words, CREDIT_EPOCH, 1);
    Atomics.notify(this.words, CREDIT_EPOCH);
  }
}

/**
 * Returns the number of 8-byte units that a record with `lengthBytes` of effects takes, including
 * its header and padding.
 */
export function unitsOf(lengthBytes: number): number {
  return (lengthBytes + 8 + 7) >>> 3;
}
