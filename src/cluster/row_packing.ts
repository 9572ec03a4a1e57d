// Packs a node's hashes in slices that never wait for a lock.
//
// All nodes of a group must hold the same keys in about the same memory, because a replica never
// evicts. So all share names, and a node that is less dense than its source catches up.
import { PackingSchedule } from "../store/store.ts";
import type { NodeOptions } from "./node_options.ts";

/** A fifth of the node's tick. */
const SLICE_MS = 10;
/** An import evicts at `maxmemory`, so it packs from this share on. */
const IMPORT_SHARE = 7 / 8;
/** Between these fractions above `maxmemory`, packing takes ever more of a replica's time. */
const EXCESS_MIN = 1 / 32;
const EXCESS_MAX = 1 / 8;
/** At one step for this many replicated bytes, a pass ends before the store grows much. */
const BYTES_PER_STEP = 256;

export class RowPacking {
  readonly #schedule: PackingSchedule;

  constructor(
    readonly options: Pick<NodeOptions, "store" | "locks" | "settings">,
  ) {
    this.#schedule = new PackingSchedule(options.store);
  }

  /** Ends a running pass. Call it before loading. */
  stop(): void {
    this.#schedule.cancel();
  }

  /** Call it regularly once the node has caught up with the log. */
  tick(): void {
    this.#run(SLICE_MS);
  }

  /**
   * Packs after a replicated batch, the more the further the keys exceed `maxmemory`. It counts
   * steps instead of time, so that a slow replica falls behind instead of growing.
   */
  keepUp(batchBytes: number): void {
    const { store, settings: { maxmemoryBytes } } = this.options;
    this.#schedule.beginIfDue(maxmemoryBytes);
    const excess = store.account.usedBytes / maxmemoryBytes - 1;
    const urgency = Math.min(1, (excess - EXCESS_MIN) / (EXCESS_MAX - EXCESS_MIN));
    let stepCount = urgency * batchBytes / BYTES_PER_STEP;
    while (stepCount > 0 && this.#step()) stepCount--;
  }

  /** Packs for a while if the keys exceed `maxmemory`. */
  catchUp(durationMs: number): void {
    const { store, settings: { maxmemoryBytes } } = this.options;
    this.#schedule.beginIfDue(maxmemoryBytes);
    if (store.account.usedBytes > maxmemoryBytes) this.#run(durationMs);
  }

  /** Packs for a while if an import may not fit. Returns whether it should wait for more of that. */
  delaysImport(): boolean {
    this.#schedule.beginIfDue(this.options.settings.maxmemoryBytes * IMPORT_SHARE);
    this.#run(SLICE_MS);
    return this.#schedule.shard !== null;
  }

  #run(durationMs: number): void {
    const endMs = performance.now() + durationMs;
    while (performance.now() < endMs) {
      if (!this.#step()) return;
    }
  }

  /** Returns false if no pass is running, or its shard is locked. */
  #step(): boolean {
    const { shard } = this.#schedule;
    if (shard === null) return false;
    return this.options.locks.tryRun([shard], "write", () => this.#schedule.step()) !== null;
  }
}
