// The main loop of the WAL thread. It writes the records in the ring, syncs them according to the
// fsync policy, serves requests from other threads, and recovers from disk failures. Disk, clock
// and waiting are injected for tests.
//
// Except under `always`, syncs run in the background, because replies wait for this thread's writes.
import { isProgramError } from "../disk/disk_errors.ts";
import {
  FSYNC_ALWAYS,
  FSYNC_INTERVAL,
  REQUEST_RESUME,
  REQUEST_ROTATE,
  REQUEST_SPARE,
  REQUEST_STOP,
  REQUEST_SYNC,
  ROLE_WAL_THREAD,
} from "../wal_state.ts";
import type { LogWriter } from "./log_writer.ts";
import { LOG_WORKING, type Ring } from "../ring.ts";

/** The interval at which a busy WAL writer polls for records, unless a client waits for a sync. */
const WAL_POLL_MS = 4;
/**
 * The writer is busy once it has found new records this many times, each within BUSY_GAP_MS of the
 * last. Polling then saves the workers their wake-up calls. Otherwise it sleeps until it is needed.
 */
const BUSY_ROUNDS = 4;
const BUSY_GAP_MS = 3 * WAL_POLL_MS;
/** Ends an fsync interval early, which leaves little for the sync that ends a segment. */
const EARLY_SYNC_BYTES = 2 * 2 ** 20;
/** All writes wait for the sync that ends a segment, so even `never` syncs this far before it. */
const SEGMENT_END_BYTES = 8 * 2 ** 20;
/** The interval between attempts to use a disk that has failed. */
const HEAL_TRY_MS = 500;
/**
 * Group commit under `always`: a sync waits for this fraction of the expected writes, for at most
 * this long. A large sync costs little more than a small one, and the other clients are served
 * meanwhile. The expected amount is learned from earlier syncs. With 50 clients, 0.75 gave 14 %
 * more throughput than not waiting, and 6 % more than waiting for all.
 */
const GATHER_PART = 0.75;
const GATHER_MS_MAX = 0.3;
const GATHER_LEARN = 0.25;

/**
 * The interval at which the ring is emptied while the disk is failing, so that no command waits for
 * ring space.
 */
const DISCARD_INTERVAL_MS = 20;
const SLEEP_MS_MAX = 1000;

interface WriterLoopOptions {
  readonly ring: Ring;
  readonly writer: LogWriter;
  /** The wait functions. In production they are the ring's own, which block the thread. */
  readonly waiting: Pick<Ring, "gather" | "rest" | "sleep">;
  /** A monotonic clock. Workers compare its times with `monotonicMs()` to find overdue syncs. */
  readonly nowMs: () => number;
  readonly log: (level: "info" | "error", text: string) => void;
}

export class WriterLoop {
  readonly #options: WriterLoopOptions;
  #busyRounds = 0;
  #writtenAtMs = -Infinity;
  /** Whether the last iteration has left a sync that was due, because another one was unfinished. */
  #isSyncPostponed = false;
  #lastHead = 0;
  #syncedAtMs = -Infinity;
  #inFlightUnits = 0;
  /** The fsync policy in the previous iteration. */
  #lastFsync: number;
  /**
   * Set when the policy changes from `always` to another. Replies to earlier writes still wait for
   * a sync, so one more is needed, up to the position `#syncOwedTo`.
   */
  #isSyncOwed = false;
  #syncOwedTo = 0;
  /** The REQUEST_SYNC that is being served, and the position that it needs to be durable. */
  #syncRequest: { readonly ticket: number; readonly cursor: number } | null = null;
  #reopenAfterMs = -Infinity;
  #hasEnded = false;

  constructor(options: WriterLoopOptions) {
    this.#options = options;
    this.#lastFsync = options.ring.fsync;
  }

  /**
   * Runs until REQUEST_STOP, or until `isWanted` returns false. It rejects only for bugs, never for
   * disk errors.
   */
  async run(isWanted: () => boolean = () => true): Promise<void> {
    const { ring, writer } = this.#options;
    while (!this.#hasEnded && isWanted()) {
      this.step();
      if (!writer.isSyncing) continue;
      // The end of the sync ends either wait.
      if (this.#shouldPoll || ring.hasRequests) await ring.restAsync(WAL_POLL_MS);
      else await ring.sleepAsync(Infinity, () => !ring.isEmpty);
    }
  }

  /** Whether the loop has stopped after REQUEST_STOP. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /**
   * Runs one iteration: writes the pending records, syncs and serves requests if due, and waits.
   * During a background sync the caller waits instead, in the event loop.
   */
  step(): void {
    const { ring, writer, waiting } = this.#options;
    if (ring.state !== LOG_WORKING && !writer.isOpen) return this.#recover();
    if (ring.fsync === FSYNC_ALWAYS && !ring.isEmpty) {
      waiting.gather(Math.floor(this.#inFlightUnits * GATHER_PART), GATHER_MS_MAX);
    }
    ring.waitForRole(ROLE_WAL_THREAD);
    try {
      if (!writer.takeOver()) return this.#logFailure();
      this.#serve();
    } catch (error) {
      if (isProgramError(error)) throw error;
      writer.abandon();
      ring.setFailed((error as Error).message);
      return this.#logFailure();
    } finally {
      ring.releaseRole();
    }
    if (!this.#hasEnded && !writer.isSyncing) this.#wait();
  }

  #serve(): void {
    const { ring, writer } = this.#options, { fsync } = ring;
    if (fsync !== FSYNC_ALWAYS && this.#lastFsync === FSYNC_ALWAYS) {
      this.#isSyncOwed = true;
      this.#syncOwedTo = ring.tail;
    }
    this.#lastFsync = fsync;
    const nowMs = this.#options.nowMs(), ticket = ring.pendingRequest(REQUEST_SYNC);
    if (ticket >= 0) this.#syncRequest ??= { ticket, cursor: ring.tail };
    writer.drain();
    this.#noteUnsynced();
    const stop = ring.pendingRequest(REQUEST_STOP);
    if (stop >= 0 && !writer.isSyncing) {
      writer.finishSync();
      if (writer.drain() || writer.hasUnsynced) writer.sync();
      writer.close();
      return this.#end(stop);
    }
    const hasMuch = ring.number("unsyncedBytes") >= EARLY_SYNC_BYTES;
    const isDue = fsync === FSYNC_ALWAYS || this.#isSyncOwed || ticket >= 0 ||
      fsync === FSYNC_INTERVAL && (hasMuch || nowMs - this.#syncedAtMs >= ring.intervalMs) ||
      hasMuch && (ring.hasRequests || writer.endsWithin(SEGMENT_END_BYTES));
    this.#isSyncPostponed = false;
    if (writer.hasUnsynced && isDue) {
      if (fsync === FSYNC_ALWAYS) {
        this.#inFlightUnits += (ring.inFlightUnits - this.#inFlightUnits) * GATHER_LEARN;
        writer.sync();
        this.#syncedAtMs = nowMs;
      } else if (writer.startSync()) this.#syncedAtMs = nowMs;
      else this.#isSyncPostponed = true;
    }
    writer.finishSync();
    this.#noteUnsynced();
    if (!writer.isSyncing) this.#serveRequests();
    if (this.#isSyncOwed && ring.isSynced(this.#syncOwedTo)) this.#isSyncOwed = false;
    if (nowMs - this.#writtenAtMs > BUSY_GAP_MS) this.#busyRounds = 0;
    if (ring.head === this.#lastHead) return;
    this.#busyRounds++;
    this.#writtenAtMs = nowMs;
    this.#lastHead = ring.head;
  }

  #noteUnsynced(): void {
    const { ring, writer, nowMs } = this.#options;
    if (writer.hasUnsynced && ring.number("unsyncedSinceMs") === 0) {
      ring.setNumber("unsyncedSinceMs", nowMs());
    }
  }

  /** Serves pending requests. Throws on a disk error. */
  #serveRequests(): void {
    const { ring, writer, log } = this.#options;
    const spare = ring.pendingRequest(REQUEST_SPARE);
    if (spare >= 0) {
      writer.spareIsReady();
      ring.complete(REQUEST_SPARE, spare);
      // At startup no prefilled file exists yet, so switch to the first one as soon as it is ready.
      if (!writer.isPrefilled) writer.adoptSpare();
    }
    const rotate = ring.pendingRequest(REQUEST_ROTATE);
    if (rotate >= 0) {
      writer.drain();
      writer.rotate();
      ring.complete(REQUEST_ROTATE, rotate);
    }
    if (this.#syncRequest !== null) {
      // Writing stops at a record that is not yet published, and the requester may depend on a
      // later one. Records that a failure has discarded need no sync.
      const { ticket, cursor } = this.#syncRequest;
      if (writer.hasUnsynced ? ring.isSynced(cursor) : ring.isConsumed(cursor)) {
        this.#syncRequest = null;
        ring.complete(REQUEST_SYNC, ticket);
      }
    }
    const resume = ring.pendingRequest(REQUEST_RESUME);
    if (resume >= 0) {
      // If the newest snapshot predates the last failure, another one is needed.
      const isCovered = ring.number("snapshotSequence") >= ring.number("segmentFirst");
      if (ring.state !== LOG_WORKING && isCovered) {
        writer.resumeWrites();
        log(
          "info",
          "the disk is writable again: a new snapshot was saved, and writes are accepted",
        );
      }
      ring.complete(REQUEST_RESUME, resume);
    }
  }

  /** A record that is still being written into the ring would end a sleep at once. */
  get #shouldPoll(): boolean {
    return this.#busyRounds >= BUSY_ROUNDS || this.#isSyncPostponed || !this.#options.ring.isEmpty;
  }

  #wait(): void {
    const { ring, writer, waiting, nowMs } = this.#options;
    const { fsync, intervalMs } = ring;
    const hasWork = (): boolean =>
      !ring.isEmpty || ring.hasRequests || ring.fsync !== this.#lastFsync;
    if (fsync === FSYNC_ALWAYS) {
      // Clients wait for each write, so each write wakes this thread immediately.
      waiting.sleep(SLEEP_MS_MAX, () => hasWork() || writer.hasUnsynced);
    } else if (this.#shouldPoll) {
      if (!ring.hasRequests) waiting.rest(WAL_POLL_MS);
    } else {
      const needsSync = fsync === FSYNC_INTERVAL && writer.hasUnsynced;
      const untilSyncMs = needsSync ? this.#syncedAtMs + intervalMs - nowMs() : Infinity;
      waiting.sleep(
        Math.max(0, Math.min(SLEEP_MS_MAX, untilSyncMs)),
        // A worker that has written in place has moved the head.
        () => hasWork() || ring.head !== this.#lastHead || ring.intervalMs !== intervalMs,
      );
    }
  }

  /**
   * Runs while the disk is failing: discards records, and periodically tries to open a new segment.
   */
  #recover(): void {
    const { ring, writer, waiting, nowMs } = this.#options;
    // With no open segment, other threads hold the role only briefly.
    ring.waitForRole(ROLE_WAL_THREAD);
    try {
      writer.discard();
      this.#syncRequest = null;
      const stop = ring.pendingRequest(REQUEST_STOP);
      if (stop >= 0) return this.#end(stop);
      for (const what of [REQUEST_SYNC, REQUEST_ROTATE, REQUEST_SPARE, REQUEST_RESUME]) {
        const ticket = ring.pendingRequest(what);
        if (ticket >= 0) ring.complete(what, ticket);
      }
      if (nowMs() >= this.#reopenAfterMs) return writer.reopen();
    } catch (error) {
      if (isProgramError(error)) throw error;
      // The disk is still failing. The first failure has already been logged.
      this.#reopenAfterMs = nowMs() + HEAL_TRY_MS;
    } finally {
      ring.releaseRole();
    }
    waiting.rest(DISCARD_INTERVAL_MS);
  }

  #end(stop: number): void {
    this.#hasEnded = true;
    this.#options.ring.complete(REQUEST_STOP, stop);
  }

  #logFailure(): void {
    const { ring, log } = this.#options;
    log("error", `cannot write the WAL, so writes are rejected: ${ring.reason}`);
  }
}
