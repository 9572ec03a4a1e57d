// The memory limits of queued commands.
//
// A transaction starts in its worker's allowance, which needs no shared counter. If it outgrows
// that, all of it moves to a budget that the workers share. A large transaction thus leaves the
// allowance to the other clients of its worker.
//
// A transaction that does not fit is rejected whole. Two that waited for each other would deadlock.
import type { Services } from "../../commands/services.ts";
import type { MemoryPlan } from "../../config/memory_plan.ts";
import {
  SMALL_TRANSACTION_BYTES_MAX,
  SMALL_TRANSACTIONS_RESERVE_BYTES,
  TRANSACTION_BYTES_MIN,
} from "../../limits.ts";
import * as errors from "../../protocol/error_replies.ts";
import type { Transaction } from "./transaction.ts";

interface StoreAccount {
  readonly usedBytes: number;
}

/** One worker's view of the budget. */
export class QueueBudget {
  readonly #services: Services;
  readonly #account: StoreAccount;
  /** The used part of this worker's allowance. */
  #workerBytes = 0;

  constructor(services: Services, account: StoreAccount) {
    this.#services = services;
    this.#account = account;
  }

  /** Adds `addedBytes` to `queuedBytes`. If they do not fit, releases all and returns the error. */
  grow(transaction: Transaction, addedBytes: number): string | null {
    const bytes = transaction.queuedBytes + addedBytes;
    if (!transaction.isShared && this.#fitsWorker(bytes, this.#workerBytes + addedBytes)) {
      this.#workerBytes += addedBytes;
      transaction.queuedBytes = bytes;
      return null;
    }
    if (!transaction.isShared) this.release(transaction);
    const sizeError = this.sizeError(bytes);
    const bytesMax = sizeError === null ? this.#sharedBytesMax : 0;
    const fits = this.#services.settings.growSharedQueue(transaction.queuedBytes, bytes, bytesMax);
    transaction.isShared = fits;
    transaction.queuedBytes = fits ? bytes : 0;
    return fits ? null : sizeError ?? errors.TRANSACTIONS_FULL;
  }

  release(transaction: Transaction): void {
    if (transaction.isShared) this.#services.settings.releaseSharedQueue(transaction.queuedBytes);
    else this.#workerBytes -= transaction.queuedBytes;
    transaction.queuedBytes = 0;
    transaction.isShared = false;
  }

  /** Returns the error if a queue of `bytes` is too large even without other clients, or null. */
  sizeError(bytes: number): string | null {
    const bytesMax = this.#plan.transactionBytesMax;
    return bytes > bytesMax ? errors.transactionTooLarge(bytesMax) : null;
  }

  #fitsWorker(bytes: number, workerBytes: number): boolean {
    const reserveBytes = bytes > SMALL_TRANSACTION_BYTES_MAX ? 0 : SMALL_TRANSACTIONS_RESERVE_BYTES;
    return bytes <= TRANSACTION_BYTES_MIN &&
      workerBytes <= this.#plan.workerQueueBytesMax + reserveBytes;
  }

  /** The queue borrows half of the store's free memory. The other half is for what it will store. */
  get #sharedBytesMax(): number {
    const plan = this.#plan;
    const freeBytes = Math.max(0, plan.fullStoreBytes - this.#account.usedBytes);
    return plan.sharedQueueBytesMax + Math.min(plan.borrowedQueueBytesMax, freeBytes / 2);
  }

  get #plan(): MemoryPlan {
    return this.#services.settings.memoryPlan(this.#services.config);
  }
}
