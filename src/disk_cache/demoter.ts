// Keeps memory free by moving the stalest strings to the disk cache, ahead of need.
//
// It runs in the disk thread, one batch per step. While it makes progress it says so in the shared
// state, and writes that find memory short then wait instead of evicting. If the disk is slow, has
// failed or has reached its write limit, the workers evict as they do without a disk cache.

import { BY_FREQUENCY, clockKindOf } from "../config/eviction_policies.ts";
import { ProcessState, type Settings } from "../config/settings.ts";
import { DISK_KEYS_FRACTION_MAX } from "../limits.ts";
import {
  accessStamp,
  ANY_IN_MEMORY,
  CandidateSampler,
  type DiskCandidate,
  type DiskState,
  type DiskStatus,
  NO_CANDIDATES,
  ONLY_CANDIDATES,
  setCounting,
  type Store,
} from "../store/store.ts";
import type { EffectLog } from "../wal/effects.ts";
import { BATCH_BYTES_MAX, BatchWriter, BUFFER_BYTES } from "./batch_writer.ts";
import { itemBytes, loadedHead, type RingFile, wholeSectors } from "./ring_file.ts";
import { ValueMover } from "./value_move.ts";
import { ValueCarrier } from "./value_carrier.ts";
import { EvictionWarnings } from "./eviction_warnings.ts";

export const IDLE_MS = 100;
const EVICTION_POLL_MS = 2;
const RETRY_MS = 1000;
/** After a sample that finds nothing to write, pause for this multiple of the sample's duration. */
const SAMPLE_PAUSE_FACTOR = 50, SAMPLE_PAUSE_MS_MIN = 5;
/**
 * That pause ends early once this fraction of the keys has been removed. Large values that can move
 * to disk may have replaced them.
 */
const OUTDATED_FRACTION = 1 / 8;
/**
 * How long after the last shortage the extra memory for a large write (`demandBytes`) is kept free.
 */
const DEMAND_KEPT_MS = 5000;
/**
 * If keys whose values are on disk take more than DISK_KEYS_FRACTION_MAX of `maxmemory`, the oldest
 * EVICTED_FRACTION of the ring's contents is evicted, except for values in use.
 */
const EVICTED_FRACTION = 1 / 16;
/**
 * Added to the current tick, so that a key accessed during a sample does not look a whole clock
 * wraparound old.
 */
const TICKS_AHEAD = 2048;
/**
 * Below this many keys, each move also advances the access clock. Insertions alone would advance it
 * too slowly to order the keys.
 */
const COARSE_CLOCK_KEYS_MAX = 8192;

const DAY_MS = 86_400_000;
/** The largest burst that the write limit allows, as a fraction of the daily limit. */
const BURST_FRACTION = 1 / 24;

export interface DemoterOptions {
  readonly store: Store;
  readonly settings: Settings;
  readonly file: RingFile;
  readonly effects: EffectLog | null;
  /** The most bytes written to disk per day, or 0 for no limit. */
  readonly bytesPerDayMax: number;
  /** How long a write that lacks memory waits for the next batch before it evicts. */
  readonly waitMs: number;
  /** Starts a sync of the WAL, and returns a test for its end. */
  syncWal(): () => boolean;
  nowMs(): number;
  log(level: "info" | "warning" | "error", text: string): void;
}

export class Demoter {
  readonly #options: DemoterOptions;
  readonly #state: DiskState;
  readonly #sampler: CandidateSampler;
  readonly #mover: ValueMover;
  readonly #carrier: ValueCarrier;
  #dueCandidates: DiskCandidate[] = [];
  #countsAtLastSample = { entries: 0, evicted: 0 };
  #busyAtMs = 0;
  #retryAtMs = 0;
  /**
   * The bytes that the write limit still allows, as of `#allowedAtMs`. Negative after a batch that
   * exceeded the limit.
   */
  #allowedBytes: number;
  #allowedAtMs: number;
  #hasLoggedLimit = false;
  readonly #warnings: EvictionWarnings;

  /** Create it only after the store has been loaded, because it appends after the loaded values. */
  constructor(options: DemoterOptions) {
    const { store, file, effects, nowMs } = this.#options = options;
    const state = this.#state = store.disk;
    this.#warnings = new EvictionWarnings(state, (text) => options.log("warning", text));
    this.#sampler = new CandidateSampler(store.shards, state);
    const writer = new BatchWriter(
      file,
      state,
      () => this.#letWritersWait(nowMs()),
      options.syncWal,
    );
    this.#mover = new ValueMover(store, writer, effects, nowMs);
    this.#allowedBytes = options.bytesPerDayMax * BURST_FRACTION;
    this.#allowedAtMs = nowMs();
    state.head = loadedHead(state.loadedEnds);
    state.raiseTail(state.head - state.capacityBytes);
    this.#carrier = new ValueCarrier(store, writer, effects, nowMs);
  }

  /**
   * Moves at most one batch. Returns the time to pause in ms, or null if there is no work until
   * memory is short.
   */
  step(): number | null {
    const { store, settings, effects } = this.#options, state = this.#state;
    const nowMs = this.#options.nowMs();
    const isFrozen = settings.state > ProcessState.READY || settings.pauseEndsAtMs > nowMs ||
      effects?.rejectionReason() != null;
    if (isFrozen) return this.#letWritersEvict(IDLE_MS);
    this.#followRules();
    if (state.hasRoom(store.account, 2, state.demandBytes)) {
      if (nowMs - this.#busyAtMs > DEMAND_KEPT_MS) state.demandBytes = 0;
      if (state.status === "ok") this.#letWritersWait(nowMs + IDLE_MS);
      return null;
    }
    this.#busyAtMs = nowMs;
    this.#warnings.check();
    if (store.compactor.hasPendingFrees && this.#compact()) return 0;
    this.#limitKeyMemory();
    if (this.#compact()) return 0;

    const { isStopped } = this.#carrier;
    if (isStopped) this.#setStatus("full", "is full of values under a rule with evict=no");
    const isBlocked = isStopped || nowMs < this.#retryAtMs || !this.#checkWriteLimit(nowMs);
    if (this.#dueCandidates.length === 0 || isBlocked) {
      const startMs = performance.now();
      this.#sample(nowMs, isBlocked);
      const pauseMs = (performance.now() - startMs) * SAMPLE_PAUSE_FACTOR;
      if (isBlocked) return this.#letWritersEvict(Math.max(IDLE_MS, pauseMs));
      if (this.#dueCandidates.length === 0) {
        state.demandBytes = 0;
        return this.#letWritersEvict(Math.max(SAMPLE_PAUSE_MS_MIN, pauseMs));
      }
    }
    if (state.readyUntilMs === 0 && state.status === "ok") this.#letWritersWait(nowMs);
    return this.#moveBatch(nowMs);
  }

  /**
   * Whether a pause, in which writers evict, should end early. That is so if many keys have been
   * removed since the last sample, or if memory was short only for one large command.
   */
  get isSampleOutdated(): boolean {
    if (this.#state.hasRoom(this.#options.store.account, 2, 0)) return true;
    const { entries, evicted } = this.#keyCounts(), then = this.#countsAtLastSample;
    return Math.max(evicted - then.evicted, then.entries - entries) >
      then.entries * OUTDATED_FRACTION;
  }

  /** Call it right before the tail may rise, which evicts the values that were left behind. */
  #followRules(): void {
    const { store, settings } = this.#options;
    store.useRules(settings.cacheRules);
    this.#carrier.reconsider();
  }

  #keyCounts(): { entries: number; evicted: number } {
    const { store } = this.#options;
    return { entries: store.diskTotals().entries, evicted: store.totals().evicted };
  }

  /** Tells the workers to wait for the disk instead of evicting, until `waitMs` after `fromMs`. */
  #letWritersWait(fromMs: number): void {
    const { waitMs } = this.#options;
    this.#state.readyUntilMs = waitMs === 0 ? 0 : fromMs + waitMs;
  }

  #letWritersEvict(restMs: number): number {
    this.#state.readyUntilMs = 0;
    return restMs;
  }

  /**
   * Compacts the shards, which turns the slots of moved values into free pages. Returns whether
   * enough memory is free now.
   */
  #compact(): boolean {
    const { store } = this.#options, state = this.#state;
    for (let shards = store.shards; shards.length > 0;) {
      shards = shards.filter((shard) => store.compactor.compactBriefly(shard));
      if (state.hasRoom(store.account, 2, state.demandBytes)) return true;
    }
    return false;
  }

  #sample(nowMs: number, isBlocked: boolean): void {
    const { store, settings } = this.#options, kind = clockKindOf(settings.evictionPolicy, false);
    if (kind === BY_FREQUENCY) setCounting(settings.lfuLogFactor, settings.lfuDecayMinutes, nowMs);
    const tick = (store.accessClock.at(nowMs) + TICKS_AHEAD) & 0xffff;
    const { due, isCrowded } = this.#sampler.sample(accessStamp(kind, tick, false));
    this.#dueCandidates = due;
    this.#countsAtLastSample = this.#keyCounts();
    this.#state.victims = !isCrowded
      ? ONLY_CANDIDATES
      : due.length === 0 && !isBlocked
      ? NO_CANDIDATES
      : ANY_IN_MEMORY;
  }

  #moveBatch(nowMs: number): number {
    this.#followRules();
    const { store, waitMs } = this.#options, state = this.#state, due = this.#dueCandidates;
    const wanted = Math.min(BATCH_BYTES_MAX, state.regionBytes, state.reserveBytes(store.account));
    let from = due.length, bytes = 0;
    do bytes += itemBytes(due[--from].lengthBytes); while (
      from > 0 && bytes < wanted && bytes + itemBytes(due[from - 1].lengthBytes) <= BUFFER_BYTES
    );
    const { head } = state,
      carrier = this.#carrier,
      isCarrying = carrier.isDue(wholeSectors(bytes));
    let moved = 0;
    try {
      if (!(isCarrying ? carrier.step() : carrier.writer.makeSpace(bytes))) return EVICTION_POLL_MS;
      if (!isCarrying) {
        const batch = due.splice(from).reverse();
        carrier.noteBatch(Math.max(...batch.map(({ lengthBytes }) => itemBytes(lengthBytes))));
        moved = this.#mover.move(batch);
      }
    } catch (error) {
      if (store.isMutating || store.hasWriteLocks) throw error;
      state.count("writeErrors");
      this.#retryAtMs = this.#options.nowMs() + RETRY_MS;
      this.#setStatus("failed", `cannot be written (${(error as Error).message})`);
      return this.#letWritersEvict(0);
    }
    this.#allowedBytes -= state.head - head;
    if (state.head > head) this.#setStatus("ok", "");
    if (moved === 0 && !isCarrying || state.status !== "ok") return 0;
    const { entries } = store.diskTotals();
    if (entries < COARSE_CLOCK_KEYS_MAX) {
      store.accessClock.noteEvicted(moved, Math.max(256, entries));
    }
    // After a slow batch, count the wait from the batch's start. It has then already expired, so
    // the workers evict instead of waiting.
    const endMs = this.#options.nowMs();
    this.#letWritersWait(endMs - nowMs > waitMs ? nowMs : endMs);
    return 0;
  }

  /**
   * Asks the workers to evict the oldest keys with values on disk, if such keys take too much
   * memory.
   */
  #limitKeyMemory(): void {
    this.#followRules();
    const state = this.#state, { head, tail } = state;
    const carrier = this.#carrier, isSwept = state.writableEnd >= tail + state.capacityBytes;
    if (tail < carrier.evictionEnd) {
      if (state.carried >= carrier.evictionEnd) state.raiseTail(carrier.evictionEnd);
    } else if (isSwept && this.#areKeysTooLarge()) {
      carrier.evictionEnd = Math.ceil(tail + (head - tail) * EVICTED_FRACTION);
    }
  }

  /** Protected keys stay, so the others get their fraction of the remaining memory. */
  #areKeysTooLarge(): boolean {
    const { store } = this.#options;
    const { keyBytes, values } = store.diskTotals();
    const keptBytes = keyBytes * Math.min(1, this.#carrier.protectedCount / values);
    const remainingBytes = Math.max(0, store.account.limitBytes - keptBytes);
    return keyBytes - keptBytes > remainingBytes * DISK_KEYS_FRACTION_MAX;
  }

  #checkWriteLimit(nowMs: number): boolean {
    const { bytesPerDayMax } = this.#options;
    if (bytesPerDayMax === 0) return true;
    const earnedBytes = bytesPerDayMax * (nowMs - this.#allowedAtMs) / DAY_MS;
    this.#allowedBytes = Math.min(
      bytesPerDayMax * BURST_FRACTION,
      this.#allowedBytes + earnedBytes,
    );
    this.#allowedAtMs = nowMs;
    if (this.#allowedBytes > 0) return true;
    this.#setStatus("write-limit", "has reached --disk-cache-write-limit");
    return false;
  }

  /** Logs each failure and recovery, and the first time that the write limit is reached. */
  #setStatus(status: DiskStatus, problem: string): void {
    const { log } = this.#options, before = this.#state.status;
    if (status === before) return;
    this.#state.status = status;
    if (before !== "write-limit" && status === "ok") log("info", "the disk cache is written again");
    if (status === "ok" || status === "write-limit" && this.#hasLoggedLimit) return;
    this.#hasLoggedLimit ||= status === "write-limit";
    log("warning", `the disk cache ${problem}: values are evicted instead of moved to disk`);
  }
}
