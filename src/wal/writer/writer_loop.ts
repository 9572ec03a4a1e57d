// What the log's thread does until it is asked to stop: writes what the ring brings, syncs it by the policy, answers what
// others ask of it, and begins anew after a failure. Disk, clock and waiting are handed in; it knows no thread.
import type { Clock } from "../../clock.ts";
import {
  GATHER_LEARN,
  GATHER_MS_MAX,
  GATHER_PART,
  HEAL_TRY_MS,
  LOG_IDLE_ROUNDS,
  LOG_POLL_MS,
} from "../../limits.ts";
import { isMistake } from "../disk/disk_errors.ts";
import {
  ASK_HEALED,
  ASK_ROTATE,
  ASK_SPARE,
  ASK_STOP,
  ASK_SYNC,
  FSYNC_ALWAYS,
  FSYNC_INTERVAL,
  ROLE_OF_LOG,
} from "../log_board.ts";
import type { LogWriter } from "./log_writer.ts";
import { LOG_WORKING, type Ring } from "../ring.ts";

/** While the disk fails, the ring is emptied this often, so that nobody waits for space in it. */
const DISCARD_MS = 20;
const SLEEP_MS_MAX = 1000;

interface WriterLoopOptions {
  readonly ring: Ring;
  readonly writer: LogWriter;
  /** How the loop waits: the ring itself, whose waits block the thread. */
  readonly waiting: Pick<Ring, "gather" | "rest" | "sleep">;
  /** The time by which commands that write judge how late the log is. */
  readonly clock: Clock;
  /** For intervals: any clock that is never put back. */
  readonly nowMs: () => number;
  readonly log: (level: "info" | "error", text: string) => void;
}

export class WriterLoop {
  readonly #options: WriterLoopOptions;
  #idleRounds = 0;
  #syncedAtMs = -Infinity;
  #inFlightUnits = 0;
  /** Replies wait for what was put into the ring under `always`, up to here, also when that policy has ended. */
  #lastFsync: number;
  #isOwed = false;
  #owedTo = 0;
  #healAfterMs = -Infinity;
  #hasEnded = false;

  constructor(options: WriterLoopOptions) {
    this.#options = options;
    this.#lastFsync = options.ring.fsync;
  }

  /** Runs until `ASK_STOP`; gives whether the log was closed in order. Throws mistakes, and nothing of the disk's. */
  run(): boolean {
    while (!this.#hasEnded) this.turn();
    return this.#options.ring.state === LOG_WORKING;
  }

  /** Whether it was told to stop, and has. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Writes what there is, does what is due, and rests. */
  turn(): void {
    const { ring, writer, waiting } = this.#options;
    if (ring.state !== LOG_WORKING && !writer.isOpen) return this.#heal();
    if (ring.fsync === FSYNC_ALWAYS && !ring.isEmpty) {
      waiting.gather(Math.floor(this.#inFlightUnits * GATHER_PART), GATHER_MS_MAX);
    }
    ring.waitForRole(ROLE_OF_LOG);
    try {
      if (!writer.takeOver()) return this.#logFailure();
      this.#serve();
    } catch (error) {
      if (isMistake(error)) throw error;
      writer.abandon();
      ring.setFailed((error as Error).message);
      return this.#logFailure();
    } finally {
      ring.giveRole();
    }
    if (!this.#hasEnded) this.#rest();
  }

  #serve(): void {
    const { ring, writer, clock } = this.#options, { fsync } = ring;
    if (fsync !== FSYNC_ALWAYS && this.#lastFsync === FSYNC_ALWAYS) {
      this.#isOwed = true;
      this.#owedTo = ring.tail;
    }
    this.#lastFsync = fsync;
    const nowMs = this.#options.nowMs();
    const wrote = writer.drain();
    if (wrote && ring.number("unsyncedSinceMs") === 0) {
      ring.setNumber("unsyncedSinceMs", clock.nowMs());
    }
    const stop = ring.asked(ASK_STOP);
    if (stop >= 0) {
      if (writer.drain() || writer.hasUnsynced) writer.sync();
      writer.close();
      return this.#end(stop);
    }
    const isAsked = this.#answer();
    const isDue = fsync === FSYNC_ALWAYS || this.#isOwed ||
      fsync === FSYNC_INTERVAL && nowMs - this.#syncedAtMs >= ring.intervalMs;
    if (writer.hasUnsynced && isDue) {
      this.#inFlightUnits += (ring.inFlightUnits - this.#inFlightUnits) * GATHER_LEARN;
      writer.sync();
      this.#syncedAtMs = nowMs;
    }
    if (this.#isOwed && ring.isSynced(this.#owedTo)) this.#isOwed = false;
    this.#idleRounds = wrote || isAsked ? 0 : this.#idleRounds + 1;
  }

  /** Does what others have asked for; true if anything was. Throws what the disk throws. */
  #answer(): boolean {
    const { ring, writer, log } = this.#options;
    let isAsked = false;
    const spare = ring.asked(ASK_SPARE);
    if (spare >= 0) {
      isAsked = true;
      writer.spareIsReady();
      ring.done(ASK_SPARE, spare);
      // The first segment of a run is made before there is a spare.
      if (!writer.isPrefilled) writer.adoptSpare();
    }
    const rotate = ring.asked(ASK_ROTATE);
    if (rotate >= 0) {
      isAsked = true;
      writer.drain();
      writer.rotate();
      ring.done(ASK_ROTATE, rotate);
    }
    const sync = ring.asked(ASK_SYNC);
    if (sync >= 0) {
      isAsked = true;
      // What the caller has seen in memory may be behind a group that is not published yet: then the next turn answers.
      if (writer.drainAll()) {
        if (writer.hasUnsynced) writer.sync();
        ring.done(ASK_SYNC, sync);
      }
    }
    const healed = ring.asked(ASK_HEALED);
    if (healed >= 0) {
      isAsked = true;
      // The newest snapshot may be of a segment before the last failure: then another one is needed.
      const isCovered = ring.number("snapshotSequence") >= ring.number("segmentFirst");
      if (ring.state !== LOG_WORKING && isCovered) {
        writer.serveAgain();
        log(
          "info",
          "the disk is writable again: a new snapshot was saved, and writes are accepted",
        );
      }
      ring.done(ASK_HEALED, healed);
    }
    return isAsked;
  }

  #rest(): void {
    const { ring, writer, waiting } = this.#options, { fsync } = ring;
    const isNeeded = () => !ring.isEmpty || ring.hasRequests;
    if (fsync === FSYNC_ALWAYS) {
      // Clients wait for each write: it wakes this thread at once.
      waiting.sleep(SLEEP_MS_MAX, isNeeded);
    } else if (
      this.#idleRounds < LOG_IDLE_ROUNDS || writer.hasUnsynced && fsync === FSYNC_INTERVAL
    ) {
      // Nobody waits: a look now and then gathers more for less, and costs the writers no wake.
      if (!ring.hasRequests) waiting.rest(LOG_POLL_MS);
    } else waiting.sleep(SLEEP_MS_MAX, isNeeded);
  }

  /** While the disk fails: what comes goes nowhere, and now and then a new segment is tried. */
  #heal(): void {
    const { ring, writer, waiting, nowMs } = this.#options;
    // There is no segment to write to, so nobody else wants the role for more than a look.
    ring.waitForRole(ROLE_OF_LOG);
    try {
      writer.discard();
      const stop = ring.asked(ASK_STOP);
      if (stop >= 0) return this.#end(stop);
      for (const what of [ASK_SYNC, ASK_ROTATE, ASK_SPARE, ASK_HEALED]) {
        const asked = ring.asked(what);
        if (asked >= 0) ring.done(what, asked);
      }
      if (nowMs() >= this.#healAfterMs) return writer.reopen();
    } catch (error) {
      if (isMistake(error)) throw error;
      // It still fails; the first failure has been logged.
      this.#healAfterMs = nowMs() + HEAL_TRY_MS;
    } finally {
      ring.giveRole();
    }
    waiting.rest(DISCARD_MS);
  }

  #end(stop: number): void {
    this.#hasEnded = true;
    this.#options.ring.done(ASK_STOP, stop);
  }

  #logFailure(): void {
    const { ring, log } = this.#options;
    log("error", `cannot write the WAL, so writes are rejected: ${ring.reason}`);
  }
}
