// Brings values from disk back into memory: for a write that changes one, and after a second read.

import { copyPieces } from "../../bytes/piecewise_bytes.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import type { DiskCopy } from "../../disk_cache/disk_copy.ts";
import { findOnDisk } from "../../disk_cache/reference_eviction.ts";
import { logStoredForm, storedFormLogBytes } from "../../disk_cache/value_move.ts";
import { RECLAIM_TRIES_MAX } from "../../limits.ts";
import {
  entries,
  type KeyRange,
  LONG_VALUE_BYTES_MAX,
  record,
  type StagedBlock,
} from "../../store/store.ts";
import type { EffectLog } from "../../wal/effects.ts";
import type { MemoryReservation } from "../memory_reservation.ts";

/**
 * A value returns to memory if it is read twice within a short span. The span is measured in bytes
 * read from disk meanwhile, and is this fraction of `maxmemory`.
 */
const REREAD_WINDOW_FRACTION = 1 / 4;

type Outcome = "done" | "no memory" | "no WAL space";

/** Moves values from the disk cache back into memory. One per worker. */
export class Promotion {
  readonly #queued: DiskCopy[] = [];

  /** `betweenBatches` runs a function while no command is running. */
  constructor(
    readonly context: CommandContext,
    readonly effects: EffectLog | null,
    readonly reservation: MemoryReservation,
    readonly betweenBatches: (run: () => void) => void,
  ) {}

  /**
   * Brings a value back into memory for the running write, evicting other keys if necessary.
   * Returns false if it gets no memory, or no WAL space to log the move. `key` may differ from
   * the key for which the copy was read, because RENAME and COPY pass references on.
   */
  promote(copy: DiskCopy, key: KeyRange): boolean {
    const c = this.context, { store, staging, nowMs } = c, { lengthBytes } = copy.reference;
    const { evictionLog, logBytes } = this.reservation;
    if (evictionLog !== null && !c.isInTransaction) evictionLog.keptBytes = logBytes;
    let outcome: Outcome = "no memory";
    for (let tries = 0; tries < RECLAIM_TRIES_MAX; tries++) {
      outcome = this.#tryPromote(copy, key, c.isInTransaction ? 0 : logBytes, c.isInTransaction);
      if (outcome === "done") break;
      if (outcome === "no memory") {
        if (!staging.reclaim(nowMs, lengthBytes, true)) break;
      } else if (c.isInTransaction) break;
      else this.effects!.admitBlocking(logBytes + 2 * logBytesOf(key, lengthBytes), nowMs);
    }
    store.account.endReserve();
    return outcome === "done";
  }

  /**
   * Records a read from disk. If the value was also read recently, it is promoted after the reply,
   * unless that needs an eviction or a wait.
   */
  noteRead(copy: DiskCopy): void {
    const { store: { disk, account }, services } = this.context;
    if (!disk.isReadAgain(copy.reference.position, account.limitBytes * REREAD_WINDOW_FRACTION)) {
      return;
    }
    copy.hold();
    if (this.#queued.push(copy) > 1) return;
    void services.yieldToClients().then(() => this.betweenBatches(() => this.#promoteQueued()));
  }

  #promoteQueued(): void {
    const { store: { disk, account }, services: { settings }, nowMs } = this.context;
    const mayWrite = settings.pauseEndsAtMs <= nowMs && this.effects?.rejectionReason() == null;
    for (const copy of this.#queued.splice(0)) {
      const { lengthBytes } = copy.reference;
      if (lengthBytes <= account.limitBytes * REREAD_WINDOW_FRACTION) {
        disk.demandBytes = Math.max(disk.demandBytes, lengthBytes);
        const isPossible = mayWrite && disk.hasRoom(account, 1, lengthBytes) &&
          this.effects?.admit(logBytesOf(copy.key, lengthBytes), nowMs, lengthBytes) !== false;
        if (isPossible) this.#tryPromote(copy, copy.key, 0, false);
      }
      copy.release();
    }
    if (!disk.hasRoom(account, 2, disk.demandBytes)) disk.wake();
  }

  #tryPromote(copy: DiskCopy, key: KeyRange, keptBytes: number, isInTransaction: boolean): Outcome {
    const { store, nowMs } = this.context, { effects } = this, value = copy.value!;
    const { hash } = key, shard = store.shardOf(hash);
    let block: StagedBlock | null = null, outcome: Outcome = "done";
    if (value.lengthBytes > LONG_VALUE_BYTES_MAX) {
      block = store.stage(shard, value.lengthBytes);
      if (block === null) return "no memory";
      copyPieces(value, block, 0, value.lengthBytes);
    }
    store.enterWrite(shard);
    // If the key has changed since it was read, there is nothing to promote, and the command finds
    // the new value.
    const old = findOnDisk(shard, { key, reference: copy.reference });
    const isLogged = old !== 0 && effects !== null && !record.isTransient(shard, old);
    if (isLogged && !effects.admitEviction(keptBytes, logBytesOf(key, value.lengthBytes), nowMs)) {
      outcome = "no WAL space";
    } else if (old !== 0) {
      const ref = entries.moveToMemory(shard, old, block ?? value);
      if (ref === 0) outcome = "no memory";
      else store.disk.count("promotions");
      if (ref !== 0 && isLogged) logStoredForm(effects, shard, ref, hash);
      if (!isInTransaction) effects?.publish();
    }
    store.leaveWrite(shard);
    block?.discard();
    return outcome;
  }
}

/**
 * Returns the WAL size of a promotion. A block is logged by reference, so its bytes do not count.
 */
function logBytesOf(key: KeyRange, lengthBytes: number): number {
  const copiedBytes = lengthBytes > LONG_VALUE_BYTES_MAX ? 0 : lengthBytes;
  return storedFormLogBytes(key.end - key.start, copiedBytes);
}
