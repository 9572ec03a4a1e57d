// Lock-free checks of whether the store has changed, and whether it has work for background tasks.
import { isAdmissionDue, isAdmitting } from "./eviction/admission.ts";
import { earliestExpiryMs } from "./buckets/expiry_index.ts";
import * as L from "./layout.ts";
import { hasPendingFrees } from "./pending_frees.ts";
import type { Shard } from "./shard.ts";
import { beginRead } from "./shard_lock.ts";

export class StoreWatch {
  readonly #shards: readonly Shard[];
  #sequence = 0;
  #filledBytes = 0;
  #recordsMoved = 0;

  constructor(shards: readonly Shard[]) {
    this.#shards = shards;
  }

  /** Returns how often a shard has been locked for a change since the last call. */
  takeChangeCount(): number {
    const shards = this.#shards;
    const before = this.#sequence;
    let sequence = 0;
    // The two lowest bits are the locks.
    for (let i = 0; i < shards.length; i++) sequence += beginRead(shards[i].words) & ~3;
    this.#sequence = sequence;
    return (sequence - before) >>> 2;
  }

  /**
   * Whether a key expires by `untilMs`, memory waits to be freed, or an admission sketch is due.
   * Also true if records were compacted since the last call, or memory is full and its use changed.
   */
  hasWork(untilMs: number): boolean {
    const shards = this.#shards;
    const { account } = shards[0];
    let filledBytes = account.usedBytes;
    let recordsMoved = 0;
    for (let i = 0; i < shards.length; i++) {
      const shard = shards[i];
      const expiryMs = earliestExpiryMs(shard);
      if (expiryMs !== 0 && expiryMs <= untilMs) return true;
      if (hasPendingFrees(shard) || isAdmitting(shard) && isAdmissionDue(shard)) return true;
      filledBytes -= shard.words[L.FREE_SLOT_UNITS] * 8;
      recordsMoved += shard.counts[L.RECORDS_MOVED];
    }
    const hasWork = recordsMoved !== this.#recordsMoved ||
      filledBytes !== this.#filledBytes && !account.hasRoom(L.PAGE_ACCOUNT_UNITS);
    this.#filledBytes = filledBytes;
    this.#recordsMoved = recordsMoved;
    return hasWork;
  }
}
