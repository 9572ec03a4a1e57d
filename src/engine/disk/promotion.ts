// Brings values from disk back into memory: for a write that changes one, and after a second read.
//
// A promoted value stays backed by its copy on disk, so nothing is logged. It is detached, and
// logged in full, before it changes or that copy is overwritten.

import { copyPieces } from "../../bytes/piecewise_bytes.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import type { DiskCopy } from "../../disk_cache/disk_copy.ts";
import { findOnDisk, type KeyOnDisk } from "../../disk_cache/reference_eviction.ts";
import { logStoredForm, storedFormLogBytes } from "../../disk_cache/value_move.ts";
import { RECLAIM_TRIES_MAX } from "../../limits.ts";
import {
  diskReferences,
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
    let isDone = this.#tryPromote(copy, key);
    for (let tries = 1; !isDone && tries < RECLAIM_TRIES_MAX; tries++) {
      if (!staging.reclaim(nowMs, lengthBytes, true)) break;
      isDone = this.#tryPromote(copy, key);
    }
    store.account.endReserve();
    return isDone && this.detach({ key, reference: copy.reference });
  }

  /** Detaches a backed value for the running write. Returns false if a transaction lacks WAL space. */
  detach(found: KeyOnDisk): boolean {
    const { isInTransaction, nowMs } = this.context, { logBytes } = this.reservation;
    if (isInTransaction) return this.tryDetach(found);
    for (let tries = 0; tries < RECLAIM_TRIES_MAX; tries++) {
      if (this.tryDetach(found, logBytes)) return true;
      this.effects!.admitBlocking(logBytes + 2 * logBytesOf(found), nowMs);
    }
    return false;
  }

  /** Detaches the value if it is backed. Returns false if the WAL has no space beyond `keptBytes`. */
  tryDetach(found: KeyOnDisk, keptBytes = 0): boolean {
    const { store, nowMs, isInTransaction } = this.context, { effects } = this;
    const { hash } = found.key, shard = store.shardOf(hash);
    store.enterWrite(shard);
    const old = findOnDisk(shard, found, record.isBacked);
    const isLogged = old !== 0 && effects !== null && !record.isTransient(shard, old);
    const hasSpace = !isLogged || effects.admitEviction(keptBytes, logBytesOf(found), nowMs);
    if (old !== 0 && hasSpace) {
      const ref = entries.detachFromDisk(shard, old);
      if (isLogged) logStoredForm(effects, shard, ref, hash);
      if (!isInTransaction) effects?.publish();
    }
    store.leaveWrite(shard);
    return hasSpace;
  }

  /**
   * Records a read from disk. If the value was also read recently or has been left behind, it is
   * promoted after the reply, unless that needs an eviction or a wait.
   */
  noteRead(copy: DiskCopy): void {
    const { store, services } = this.context,
      { disk, account } = store,
      shard = store.shardOf(copy.key.hash);
    store.enterWrite(shard);
    const ref = findOnDisk(shard, copy);
    if (ref !== 0) diskReferences.setReads(shard, ref, diskReferences.readsOf(shard, ref) + 1);
    store.leaveWrite(shard);
    const { position } = copy.reference, windowBytes = account.limitBytes * REREAD_WINDOW_FRACTION;
    if (!disk.isReadAgain(position, windowBytes) && position >= disk.carried) return;
    copy.hold();
    if (this.#queued.push(copy) > 1) return;
    void services.yieldToClients().then(() => this.betweenBatches(() => this.#promoteQueued()));
  }

  #promoteQueued(): void {
    const { disk, account } = this.context.store;
    for (const copy of this.#queued.splice(0)) {
      const { lengthBytes } = copy.reference;
      if (lengthBytes <= account.limitBytes * REREAD_WINDOW_FRACTION) {
        disk.demandBytes = Math.max(disk.demandBytes, lengthBytes);
        if (disk.hasRoom(account, 1, lengthBytes)) this.#tryPromote(copy, copy.key);
      }
      copy.release();
    }
    if (!disk.hasRoom(account, 2, disk.demandBytes)) disk.wake();
  }

  /** Returns false if out of memory. */
  #tryPromote(copy: DiskCopy, key: KeyRange): boolean {
    const { store } = this.context, value = copy.value!, shard = store.shardOf(key.hash);
    let block: StagedBlock | null = null;
    if (value.lengthBytes > LONG_VALUE_BYTES_MAX) {
      block = store.stage(shard, value.lengthBytes);
      if (block === null) return false;
      copyPieces(value, block, value.lengthBytes);
    }
    store.enterWrite(shard);
    // If the key has changed since it was read, there is nothing to promote, and the command finds
    // the new value.
    const old = findOnDisk(shard, { key, reference: copy.reference });
    const isMoved = old !== 0 && entries.moveToMemory(shard, old, block ?? value) !== 0;
    store.leaveWrite(shard);
    block?.discard();
    if (isMoved) store.disk.count("promotions");
    return isMoved || old === 0;
  }
}

/** Returns the WAL size of a value. A block is logged by reference, so its bytes do not count. */
function logBytesOf({ key, reference: { lengthBytes } }: KeyOnDisk): number {
  const copiedBytes = lengthBytes > LONG_VALUE_BYTES_MAX ? 0 : lengthBytes;
  return storedFormLogBytes(key.end - key.start, copiedBytes);
}
