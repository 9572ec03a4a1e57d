// The WAL's shared state apart from the ring itself: settings, statistics, the writer role, and
// requests to the WAL thread.
//
// It is stored in front of the ring's data. The segment fields are written by the holder of the
// writer role, and every other number by a single thread. Each kind of request has one counter for
// requests and one for completions, so threads that block cannot miss either.
import { loadFloat, storeFloat } from "../runtime/seqlock.ts";
import { PARALLEL_LOAD_WORDS } from "./recovery/parallel_load.ts";

/** The size of the shared state in front of the ring's data. */
export const CONTROL_BYTES = 2048;

/** The word that the WAL thread sleeps on. It is incremented for each wake-up. */
export const WAKE = 48;
/** The index of the word that says which thread holds the writer role. */
const ROLE = 52;
/** The indexes of the current segment's serial number, its open flag, and its file ID. */
const SEGMENT_SERIAL = 53;
const SEGMENT_OPEN = 54;
const SEGMENT_ID = 56;
/** The writes that have joined another write's record since the last frame. */
export const JOINED_WRITES = 58;
/** The size of the documents that were patched since the last snapshot, in PATCHED_UNIT_BYTES. */
const PATCHED_UNITS = 62;
const PATCHED_UNIT_BYTES = 4096;
/** A lone patch takes about as long to replay as this fraction of its document's size in WAL. */
const PATCH_REPLAY_FRACTION = 1 / 32;
const FSYNC = 64;
const INTERVAL_MS = 65;
const REQUEST_COUNTS_AT = 66;
const DONE_COUNTS_AT = 72;
/** The number of snapshots that clients have requested, and that have not ended. */
const SNAPSHOT_REQUESTS = 79;
/** The index of the first of the words that coordinate the parallel loading of a snapshot. */
const PARALLEL_LOAD_AT = 80;
// The float64 index of the LOG_NUMBER values, which start at word 96.
const NUMBERS_AT = 96 / 2;
/**
 * The float64 index of the histogram of sync times. Its buckets end at 2^10 ns, 2^11 ns and so on,
 * and the last is unbounded.
 */
const SYNC_TIMES_AT = 1024 / 8;
export const SYNC_TIME_EXPONENT_MIN = 10;
const SYNC_TIMES_COUNT = 23;

/**
 * The holder of the writer role: nobody, the WAL thread, or ROLE_FIRST_WORKER plus a worker's
 * number.
 */
export const ROLE_FREE = 0;
export const ROLE_WAL_THREAD = 1;
export const ROLE_FIRST_WORKER = 2;
/** The timeout of each wait for the role. */
const ROLE_WAIT_MS = 1000;

export const FSYNC_ALWAYS = 0;
export const FSYNC_INTERVAL = 1;
export const FSYNC_NEVER = 2;
export const FSYNC_NAMES = ["always", "interval", "never"] as const;

/** The weight of the latest sync in the moving average. */
export const SYNC_MEAN_WEIGHT = 1 / 8;

/** The kinds of request to the WAL thread. */
export const REQUEST_SYNC = 0;
export const REQUEST_ROTATE = 1;
export const REQUEST_STOP = 2;
export const REQUEST_RESUME = 3;
/** A prefilled file is ready to become the next segment. */
export const REQUEST_SPARE = 4;
const REQUEST_KINDS = 5;

/** The WAL's statistics and positions, most of them for INFO. Times are Unix milliseconds. */
const LOG_NUMBER = {
  sequence: 0,
  syncedSequence: 1,
  segmentFirst: 2,
  frames: 3,
  bytes: 4,
  syncs: 5,
  syncMsTotal: 6,
  syncMsLast: 7,
  /** The `monotonicMs()` of the oldest unsynced write, or 0 if everything is synced. */
  unsyncedSinceMs: 8,
  sizeBytes: 9,
  snapshotSequence: 10,
  snapshotAtMs: 11,
  snapshotMs: 12,
  snapshotBytes: 13,
  snapshotEntries: 14,
  /**
   * −1 if the last snapshot failed or could not start, otherwise 1. It is 0 until snapshots are
   * possible.
   */
  snapshotOk: 15,
  snapshotRunningSinceMs: 16,
  snapshots: 17,
  loadedEntries: 18,
  loadMs: 19,
  cutBytes: 20,
  loadPercent: 21,
  failures: 23,
  /** 1 while a prefilled file is waiting to be used. Written by the WAL thread. */
  hasSpare: 25,
  /** 1 once a new segment is open after a failure, so that only a snapshot is missing. */
  isReopened: 26,
  /** The size of the current segment. `sizeBytes` is the size of all other segments. */
  segmentBytes: 27,
  /** The number of records written since startup. */
  groups: 28,
  /** The bytes that are written but not yet synced. */
  unsyncedBytes: 29,
  /**
   * A snapshot starts when the WAL has reached this size and is this many percent larger than the
   * last snapshot. 0 percent disables that.
   */
  compactBytesMin: 30,
  compactPercent: 31,
  /** The moving average of the sync time. */
  syncMsMean: 32,
  /** The number of `syncs` that workers did themselves. */
  syncsInPlace: 33,
  /** The number of snapshots that failed or could not start. */
  snapshotFailures: 34,
  /**
   * The limit for `bytes`, which leaves enough disk space for a snapshot. 0 means no limit. Written
   * by the snapshot thread.
   */
  bytesMax: 35,
  /** The writes in the written and in the synced records. A micro-batch is one record. */
  writes: 36,
  syncedWrites: 37,
  /** The values at the last CONFIG RESETSTAT. */
  writesAtReset: 38,
  syncedWritesAtReset: 39,
  framesAtReset: 40,
  syncsAtReset: 41,
  /** The times of the first change and the first flush after the last snapshot. 0 means none. */
  changedAtMs: 42,
  firstFlushedAtMs: 43,
  /** The time of the latest flush, which is infinite until `SnapshotAge` has noticed it. */
  flushedAtMs: 44,
} as const;
export type LogNumber = keyof typeof LOG_NUMBER;
const RESETTABLE = ["writes", "syncedWrites", "frames", "syncs"] as const;

/** One thread's view of the WAL's shared state. */
export class WalState {
  readonly words: Int32Array;
  /** The shared words for `ParallelLoad`. */
  readonly parallelLoadWords: Int32Array;
  readonly #numbers: Float64Array;

  constructor(readonly memory: SharedArrayBuffer) {
    this.words = new Int32Array(memory, 0, CONTROL_BYTES / 4);
    this.parallelLoadWords = this.words.subarray(
      PARALLEL_LOAD_AT,
      PARALLEL_LOAD_AT + PARALLEL_LOAD_WORDS,
    );
    this.#numbers = new Float64Array(memory, 0, CONTROL_BYTES / 8);
  }

  countPatched(documentBytes: number): void {
    Atomics.add(this.words, PATCHED_UNITS, Math.round(documentBytes / PATCHED_UNIT_BYTES));
  }

  /** Records a flush, which gets its time from `SnapshotAge.noteChange()`. */
  noteFlush(): void {
    this.setNumber("flushedAtMs", Infinity);
  }

  /** Call when a snapshot begins. */
  resetPatched(): void {
    Atomics.store(this.words, PATCHED_UNITS, 0);
  }

  /**
   * The time that replaying the patches takes, expressed as a size of WAL. It makes a snapshot due,
   * because a short log of edits to long documents could otherwise delay a restart by minutes.
   */
  get patchReplayBytes(): number {
    const units = Atomics.load(this.words, PATCHED_UNITS) >>> 0;
    return units * PATCHED_UNIT_BYTES * PATCH_REPLAY_FRACTION;
  }

  get fsync(): number {
    return this.words[FSYNC];
  }
  set fsync(policy: number) {
    Atomics.store(this.words, FSYNC, policy);
    // Replies that were held under the previous policy may be waiting for one last sync.
    this.forceWake();
  }

  get intervalMs(): number {
    return this.words[INTERVAL_MS];
  }
  set intervalMs(ms: number) {
    Atomics.store(this.words, INTERVAL_MS, ms);
    // The WAL thread may sleep until the end of the previous interval.
    this.forceWake();
  }

  /** The WAL size below which no automatic snapshot starts. */
  get compactBytesMin(): number {
    return this.number("compactBytesMin");
  }
  set compactBytesMin(bytes: number) {
    this.setNumber("compactBytesMin", bytes);
  }

  get compactPercent(): number {
    return this.number("compactPercent");
  }
  set compactPercent(percent: number) {
    this.setNumber("compactPercent", percent);
  }

  number(name: LogNumber): number {
    return loadFloat(this.#numbers, NUMBERS_AT + LOG_NUMBER[name]);
  }

  setNumber(name: LogNumber, value: number): void {
    storeFloat(this.#numbers, NUMBERS_AT + LOG_NUMBER[name], value);
  }

  addNumber(name: LogNumber, value: number): void {
    this.setNumber(name, this.number(name) + value);
  }

  sinceReset(name: typeof RESETTABLE[number]): number {
    return this.number(name) - this.number(`${name}AtReset`);
  }

  noteReset(): void {
    for (const name of RESETTABLE) this.setNumber(`${name}AtReset`, this.number(name));
  }

  /** Adds a sync to the histogram. */
  noteSyncTime(ms: number): void {
    const exponent = Math.ceil(Math.log2(Math.max(1, ms * 1e6)));
    const bucket = Math.min(SYNC_TIMES_COUNT - 1, Math.max(0, exponent - SYNC_TIME_EXPONENT_MIN));
    this.#numbers[SYNC_TIMES_AT + bucket]++;
  }

  /**
   * Returns a copy of the histogram. Bucket `i` has the upper bound 2^(SYNC_TIME_EXPONENT_MIN + i)
   * ns.
   */
  syncTimes(): Float64Array {
    return this.#numbers.slice(SYNC_TIMES_AT, SYNC_TIMES_AT + SYNC_TIMES_COUNT);
  }

  // ---- the writer role --------------------------------------------------------------------------
  // Only its holder may consume records, write the segment, report a sync, and switch segments.

  get role(): number {
    return Atomics.load(this.words, ROLE);
  }

  /**
   * Tries to take the writer role. Returns false if another thread holds it, after waiting up to
   * `pauseMs` for its release.
   */
  takeRole(role: number, pauseMs = 0): boolean {
    const holder = Atomics.compareExchange(this.words, ROLE, ROLE_FREE, role);
    if (holder === ROLE_FREE || pauseMs === 0) return holder === ROLE_FREE;
    // Wait on the value just seen. If we reloaded the word and the role had been released
    // meanwhile, nobody would wake us.
    Atomics.wait(this.words, ROLE, holder, pauseMs);
    return this.takeRole(role);
  }

  /**
   * Blocks until this thread has the role. A holder keeps it only for the duration of its disk I/O.
   */
  waitForRole(role: number): void {
    while (!this.takeRole(role, ROLE_WAIT_MS));
  }

  releaseRole(): void {
    Atomics.store(this.words, ROLE, ROLE_FREE);
    Atomics.notify(this.words, ROLE);
  }

  /** Announces a new segment, to which any holder of the role may append. */
  beginSegment(id: bigint): void {
    const { words } = this;
    words[SEGMENT_ID] = Number(BigInt.asIntN(32, id));
    words[SEGMENT_ID + 1] = Number(BigInt.asIntN(32, id >> 32n));
    Atomics.add(words, SEGMENT_SERIAL, 1);
    Atomics.store(words, SEGMENT_OPEN, 1);
  }

  endSegment(): void {
    Atomics.store(this.words, SEGMENT_OPEN, 0);
  }

  /** A number that identifies the current segment, or 0 if none is open. */
  get segmentSerial(): number {
    return Atomics.load(this.words, SEGMENT_OPEN) === 0
      ? 0
      : Atomics.load(this.words, SEGMENT_SERIAL);
  }

  get segmentId(): bigint {
    const low = this.words[SEGMENT_ID], high = this.words[SEGMENT_ID + 1];
    return BigInt.asUintN(64, (BigInt(high) << 32n) | BigInt(low >>> 0));
  }

  countSnapshotRequest(change: 1 | -1): void {
    Atomics.add(this.words, SNAPSHOT_REQUESTS, change);
  }

  /** Whether a snapshot runs, or has been requested. Backup scripts poll this after BGSAVE. */
  get isSnapshotPending(): boolean {
    return Atomics.load(this.words, SNAPSHOT_REQUESTS) > 0 ||
      this.number("snapshotRunningSinceMs") !== 0;
  }

  // ---- requests to the WAL thread ---------------------------------------------------------------

  /** Posts a request. Returns a ticket for `isDone()` or `waitDone()`. */
  request(kind: number): number {
    const number = Atomics.add(this.words, REQUEST_COUNTS_AT + kind, 1) + 1;
    this.forceWake();
    return number;
  }

  isDone(kind: number, number: number): boolean {
    return ((Atomics.load(this.words, DONE_COUNTS_AT + kind) - number) | 0) >= 0;
  }

  /** Blocks until the request is done. Returns false on timeout. */
  waitDone(kind: number, number: number, timeoutMs: number): boolean {
    const endMs = performance.now() + timeoutMs;
    for (;;) {
      const done = Atomics.load(this.words, DONE_COUNTS_AT + kind);
      if (((done - number) | 0) >= 0) return true;
      const leftMs = endMs - performance.now();
      if (leftMs <= 0) return false;
      Atomics.wait(this.words, DONE_COUNTS_AT + kind, done, Math.min(leftMs, 50));
    }
  }

  /** Returns the ticket of the latest request of this kind if it is pending, otherwise −1. */
  pendingRequest(kind: number): number {
    const number = Atomics.load(this.words, REQUEST_COUNTS_AT + kind);
    return number === Atomics.load(this.words, DONE_COUNTS_AT + kind) ? -1 : number;
  }

  complete(kind: number, number: number): void {
    Atomics.store(this.words, DONE_COUNTS_AT + kind, number);
    Atomics.notify(this.words, DONE_COUNTS_AT + kind);
  }

  get hasRequests(): boolean {
    for (let kind = 0; kind < REQUEST_KINDS; kind++) {
      if (this.pendingRequest(kind) >= 0) return true;
    }
    return false;
  }

  /** Wakes the WAL thread unconditionally, even from a polling pause. */
  forceWake(): void {
    Atomics.add(this.words, WAKE, 1);
    Atomics.notify(this.words, WAKE);
  }
}
