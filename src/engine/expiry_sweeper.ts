// Active expiry: deletes expired keys in time slices between a worker's commands.
//
// Each shard is swept by one worker. The snapshot thread is unsuitable: it exists only with a WAL,
// is busy during snapshots, and would contend with all workers for locks.
//
// The effort follows the load. Nothing is scanned before the earliest time in the expiry index. An
// idle worker sweeps at full speed. A busy one spends a share of its time, which grows if the sweep
// lags or memory is short. It prefers idle moments: a slice runs when the poll after a batch finds
// no new request.
import { COUNTER } from "../telemetry/metrics.ts";
import { ProcessState, type Settings } from "../config/settings.ts";
import type { Shard, Store } from "../store/store.ts";

/** The longest and the shortest interval between a worker's checks for expired keys. */
export const EXPIRY_POLL_MS = 100;
export const EXPIRY_POLL_MS_MIN = 10;
/** Keys examined per lock acquisition: about 20 µs. */
const EXPIRY_SWEEP_ENTRIES = 64;
/**
 * The longest slice of active expiry, used after EXPIRY_IDLE_MS without a command. The next command
 * may have to wait this long.
 */
export const EXPIRY_SLICE_MS_MAX = 2;
export const EXPIRY_IDLE_MS = 20;
/**
 * The time slice of active expiry while commands arrive, which is enough for two or three lock
 * acquisitions. A slice preferably runs in a loop iteration without commands, so a new command
 * waits no longer than this. Slices are not driven by a timer, which fires after 2 ms at best. They
 * would then have to take 0.4 to 0.8 ms, which made one GET in ten wait a millisecond.
 */
export const EXPIRY_SLICE_MS_MIN = 0.05;
/** The longest slice while commands arrive, which is used when expiry is overdue. */
export const EXPIRY_SLICE_BUSY_MS_MAX = 0.4;
/** The delay of the timer that resumes expiry when a worker's commands have just stopped. */
export const EXPIRY_REST_MS = 2;
/** The share of a busy worker's time for expiry: a base, plus a step per `active-expire-effort`. */
const EXPIRY_PART_BASE = 0.13;
const EXPIRY_PART_PER_EFFORT = 0.04;
/**
 * Expiry's share of time doubles for each EXPIRY_LAG_STEP_MS of lag. It also doubles while memory
 * use exceeds the fraction EXPIRY_MEMORY_SHORT of `maxmemory`. It never exceeds EXPIRY_PART_MAX.
 */
const EXPIRY_LAG_STEP_MS = 1000;
const EXPIRY_MEMORY_SHORT = 0.9;
const EXPIRY_PART_MAX = 0.5;
/** The interval at which a worker removes old leases, while any exist. */
const LEASE_CLEANING_MS = 60_000;

/** The reported expiry lag is the maximum over this window. */
const LATE_WINDOW_MS = 1000;

export interface SweeperParts {
  readonly store: Store;
  readonly settings: Pick<
    Settings,
    "isActiveExpire" | "isReplaying" | "activeExpireEffort" | "state" | "pauseEndsAtMs"
  >;
  /** The worker's counters. The sweeper updates those for expiry. */
  readonly counters: Float64Array;
  readonly workerIndex: number;
  readonly workerCount: number;
  /** The clock that expiry times refer to. */
  readonly nowMs: () => number;
  /** A monotonic clock, for durations. */
  readonly elapsedMs: () => number;
  /** Calls back once, after the worker has polled its sockets and served the ready ones. */
  readonly onTurnEnd: (callback: () => void) => void;
  /** Whether expiry should wait, because the keyspace events of earlier keys are still queued. */
  readonly awaitsEvents?: () => boolean;
  /** Receives the duration of each slice. */
  readonly onSlice: (tookMs: number) => void;
}

export class ExpirySweeper {
  /**
   * Whether a slice has left expired keys behind. The worker must then call `runBetween()` after
   * each batch.
   */
  isWaiting = false;

  readonly #parts: SweeperParts;
  readonly #shards: readonly Shard[];
  /** The index of the shard at which the next slice starts. */
  #nextShardIndex = 0;
  /** The worker's command count at the last check. */
  #lastCommandCount = 0;
  /** The time at which the worker was last seen to have run commands. */
  #busyAtMs = -Infinity;
  #lateMsMax = 0;
  #windowFromMs = 0;
  /** The earliest time for the next slice on a busy worker. */
  #nextAtMs = 0;
  /** The time from which the next slice runs even if the worker has no idle moment. */
  #overdueAtMs = 0;
  /** Whether `#onTurnEnd()` is scheduled. */
  #isScheduled = false;
  /** The worker's command count when `#onTurnEnd()` was scheduled. */
  #scheduledCommandCount = 0;
  /** The time of the next cleanup of expired leases. */
  #leaseCleanupAtMs = 0;

  constructor(parts: SweeperParts) {
    this.#parts = parts;
    this.#shards = parts.store.shards.filter(({ number }) =>
      number % parts.workerCount === parts.workerIndex
    );
  }

  /** Call after a batch. Schedules a slice if one is due. */
  runBetween(): void {
    if (this.#isScheduled || this.#parts.elapsedMs() < this.#nextAtMs) return;
    this.#isScheduled = true;
    this.#scheduledCommandCount = this.#parts.counters[COUNTER.commands];
    this.#parts.onTurnEnd(this.#onTurnEnd);
  }

  /** Runs a slice if the last poll of the sockets found no command, or if the slice is overdue. */
  readonly #onTurnEnd = (): void => {
    const { counters, elapsedMs, onTurnEnd } = this.#parts;
    const commands = counters[COUNTER.commands], isIdle = commands === this.#scheduledCommandCount;
    this.#scheduledCommandCount = commands;
    this.#isScheduled = this.isWaiting && this.#isOn;
    if (!this.#isScheduled) return;
    if (!isIdle && elapsedMs() < this.#overdueAtMs) return onTurnEnd(this.#onTurnEnd);
    this.#isScheduled = false;
    this.#run(false);
  };

  /** Runs a slice if one is due. Returns the delay until the next call, in ms. */
  slice(): number {
    const { counters, nowMs, elapsedMs, store } = this.#parts;
    const commands = counters[COUNTER.commands], beganMs = elapsedMs();
    if (beganMs >= this.#leaseCleanupAtMs) {
      this.#leaseCleanupAtMs = beganMs + LEASE_CLEANING_MS;
      for (const shard of this.#shards) {
        store.cleanLeases(shard);
        store.cleanPlacements(shard);
      }
    }
    if (commands !== this.#lastCommandCount) {
      this.#lastCommandCount = commands;
      this.#busyAtMs = beganMs;
    }
    if (!this.#isOn) {
      this.isWaiting = false;
      return EXPIRY_POLL_MS;
    }
    const isIdle = beganMs - this.#busyAtMs >= EXPIRY_IDLE_MS;
    if (this.isWaiting && !isIdle && beganMs < this.#overdueAtMs) return EXPIRY_REST_MS;
    if (!this.#run(isIdle)) return this.#nextDelayMs(nowMs());
    return isIdle ? 0 : EXPIRY_REST_MS;
  }

  /**
   * Whether active expiry may run. It stops during CLIENT PAUSE, and while a log is replayed,
   * because a later record may extend a TTL.
   */
  get #isOn(): boolean {
    const { settings, nowMs, awaitsEvents } = this.#parts;
    return settings.isActiveExpire && awaitsEvents?.() !== true && !settings.isReplaying &&
      settings.state !== ProcessState.STARTING &&
      !(settings.pauseEndsAtMs > nowMs());
  }

  /** Runs one slice. Returns whether expired keys remain. */
  #run(isIdle: boolean): boolean {
    const { counters, store, nowMs, elapsedMs, onSlice } = this.#parts;
    const atMs = nowMs(), beganMs = elapsedMs();
    // The milliseconds of pause per millisecond of work.
    const rest = isIdle ? 0 : 1 / this.#timeShare(atMs) - 1;
    const sliceMs = isIdle ? EXPIRY_SLICE_MS_MAX : this.#busySliceMs(beganMs, rest);
    const hasMore = this.#sweep(atMs, beganMs + sliceMs);
    if (store.listeners.hasPendingEvents) store.listeners.unlocked();
    const endedMs = elapsedMs(), tookMs = endedMs - beganMs;
    this.#reportLag(atMs);
    counters[COUNTER.expirySweepMs] += tookMs;
    onSlice(tookMs);
    if (hasMore) counters[COUNTER.expirySlicesCut]++;
    this.isWaiting = hasMore;
    // The pause is proportional to the slice's duration, capped just above its planned length. A
    // slice that took much longer was probably preempted by the operating system.
    const restMs = Math.min(tookMs, sliceMs + EXPIRY_SLICE_MS_MIN) * rest;
    this.#nextAtMs = endedMs + restMs;
    this.#overdueAtMs = this.#nextAtMs + restMs;
    return hasMore;
  }

  /** Returns the length of a slice on a busy worker. A slice that starts late is made longer. */
  #busySliceMs(nowMs: number, rest: number): number {
    const lateMs = this.isWaiting ? nowMs - this.#nextAtMs : 0;
    return Math.min(EXPIRY_SLICE_BUSY_MS_MAX, EXPIRY_SLICE_MS_MIN + Math.max(0, lateMs) / rest);
  }

  /**
   * Deletes keys that are expired at `nowMs`, until `endMs` on the monotonic clock. Always makes
   * progress. Returns whether more may remain.
   */
  #sweep(nowMs: number, endMs: number): boolean {
    const { store, elapsedMs } = this.#parts, shards = this.#shards;
    for (let done = 0; done < shards.length; done++) {
      const shard = shards[this.#nextShardIndex];
      while (store.isDue(shard, nowMs)) {
        store.sweep(shard, EXPIRY_SWEEP_ENTRIES, nowMs);
        if (shard.lateMs > this.#lateMsMax) this.#lateMsMax = shard.lateMs;
        if (elapsedMs() >= endMs) return true;
      }
      this.#nextShardIndex = (this.#nextShardIndex + 1) % shards.length;
    }
    return false;
  }

  /** Returns the fraction of a busy worker's time to spend on expiry. */
  #timeShare(nowMs: number): number {
    const { store, settings } = this.#parts;
    let part = EXPIRY_PART_BASE + EXPIRY_PART_PER_EFFORT * settings.activeExpireEffort;
    part *= 2 ** Math.max(0, Math.floor((nowMs - this.#earliestMs()) / EXPIRY_LAG_STEP_MS));
    if (store.account.usedBytes > store.account.limitBytes * EXPIRY_MEMORY_SHORT) part *= 2;
    return Math.min(part, EXPIRY_PART_MAX);
  }

  #nextDelayMs(nowMs: number): number {
    const leftMs = this.#earliestMs() - nowMs;
    return Math.min(EXPIRY_POLL_MS, Math.max(EXPIRY_POLL_MS_MIN, leftMs));
  }

  /** Returns a lower bound on the next expiry time in the worker's shards, or Infinity. */
  #earliestMs(): number {
    let earliestMs = Infinity;
    for (const shard of this.#shards) {
      const ms = this.#parts.store.earliestExpiryMs(shard);
      if (ms !== 0 && ms < earliestMs) earliestMs = ms;
    }
    return earliestMs;
  }

  /** Updates the lag metric. An increase shows immediately, and a decrease after a whole window. */
  #reportLag(nowMs: number): void {
    const { counters } = this.#parts, cell = COUNTER.expiryLateMsMaxNow;
    if (this.#lateMsMax > counters[cell]) counters[cell] = this.#lateMsMax;
    if (nowMs - this.#windowFromMs < LATE_WINDOW_MS) return;
    counters[cell] = this.#lateMsMax;
    this.#lateMsMax = 0;
    this.#windowFromMs = nowMs;
  }
}
