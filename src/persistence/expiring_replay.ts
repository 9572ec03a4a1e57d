// Replay of a data directory that deletes expired keys as it goes.
//
// Expiry is not logged, so a WAL can hold several times more keys than were ever in memory at once.
// Whenever the store has grown by a step, the expired keys and fields that no later record needs
// are deleted. Finding those takes one more read of the WAL, but no work while the server runs.
// Hashes are packed whenever they would not fit otherwise.
import { PackingSchedule, type Store } from "../store/store.ts";
import type { Disk } from "../wal/disk/disk_interface.ts";
import type { RecordTarget } from "../wal/files/frame_records.ts";
import { recover } from "../wal/recovery/recovery.ts";
import type { EntryLoader } from "./entry_loader.ts";
import { TtlExtensions } from "./ttl_extensions.ts";

/** The size of a step and of the table of TTL extensions, as a fraction of `maxmemory`. */
const STEP_FRACTION = 1 / 16;
const STEP_BYTES_MIN = 2 ** 20, TABLE_BYTES_MAX = 2 ** 30;

export class ExpiringReplay implements RecordTarget {
  readonly #stepBytes: number;
  #sweepAboveBytes: number;
  #sequence = 0;
  #extensions: TtlExtensions | null = null;
  #expired = 0;
  readonly #packing: PackingSchedule;

  constructor(
    readonly disk: Disk,
    readonly store: Store,
    readonly loader: EntryLoader,
    readonly maxmemoryBytes: number,
    readonly startedAtMs: number,
  ) {
    this.#packing = new PackingSchedule(store);
    this.#sweepAboveBytes = this.#stepBytes = Math.max(
      STEP_BYTES_MIN,
      maxmemoryBytes * STEP_FRACTION,
    );
  }

  take(
    bytes: Uint8Array,
    view: DataView,
    start: number,
    end: number,
    sequence: number,
  ): string | null {
    this.#sequence = sequence;
    return this.loader.take(bytes, view, start, end, sequence);
  }

  endFrame(): string | null {
    const { store, loader, startedAtMs } = this, problem = loader.endFrame();
    if (problem === null) this.#packing.packIfDue(this.maxmemoryBytes);
    // A snapshot's keys were all in memory, and its collections are incomplete until its end.
    if (problem !== null || this.#sequence === 0) return problem;
    if (store.account.usedBytes <= this.#sweepAboveBytes) return null;
    for (const shard of store.shards) {
      if (store.isDue(shard, startedAtMs)) {
        const extensions = this.#extensions ??= this.#lookAhead();
        extensions.appliedSequence = this.#sequence;
        this.#expired += store.sweep(shard, Infinity, startedAtMs, extensions);
      }
      store.compactor.compactFully(shard);
    }
    this.#sweepAboveBytes = store.account.usedBytes + this.#stepBytes;
    return null;
  }

  applyDeferred(): string | null {
    return this.loader.applyDeferred();
  }

  /**
   * Deletes the remaining expired keys and fields after the last record, and frees their pages.
   * Returns how many were deleted during the whole replay.
   */
  finish(nowMs: number): number {
    for (const shard of this.store.shards) {
      this.#expired += this.store.sweepAll(shard, nowMs);
      this.store.compactor.compactFully(shard);
    }
    if (this.#packing.packIfDue(this.maxmemoryBytes, true)) {
      for (const shard of this.store.shards) this.store.compactor.compactFully(shard);
    }
    return this.#expired;
  }

  #lookAhead(): TtlExtensions {
    const tableBytes = Math.min(this.#stepBytes, TABLE_BYTES_MAX);
    const extensions = new TtlExtensions(this.store, this.startedAtMs, this.#sequence, tableBytes);
    // If this fails, replay fails at the same record, and reports the error.
    recover(this.disk, extensions);
    return extensions;
  }
}
