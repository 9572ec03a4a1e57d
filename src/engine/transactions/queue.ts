// A transaction before EXEC: MULTI, queueing, WATCH and DISCARD.
import * as errors from "../../protocol/error_replies.ts";
import { TRANSACTION_BYTES_MAX, WATCH_BYTES } from "../../limits.ts";
import type { Session } from "../../session.ts";
import type { Store } from "../../store/store.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { queuedEffectBytes, referredBytes } from "../effect_bytes.ts";
import { Transaction } from "./transaction.ts";
import { WatchedKeys } from "./watched_keys.ts";

/** The transactions of one worker's sessions, with a common memory limit. */
export class TransactionQueue {
  readonly #store: Store;
  readonly #counters: Float64Array;
  /** The total bytes of the commands that this worker's sessions have queued. */
  #queuedBytes = 0;
  /** The total bytes that this worker's sessions use for watched keys. */
  #watchedBytes = 0;

  constructor(store: Store, counters: Float64Array) {
    this.#counters = counters;
    this.#store = store;
  }

  /** Implements MULTI. */
  open(c: CommandContext): void {
    this.#transactionOf(c.session).isOpen = true;
  }

  /** Makes EXEC fail. */
  abort(session: Session): void {
    session.transaction!.isAborted = true;
  }

  /** Rejects an EXEC that has arguments, and discards the transaction, as Redis does. */
  refuseExec(c: CommandContext, name: string): false {
    c.reply.error(errors.execAborted(errors.wrongArity(name).replace(/^ERR /, "")));
    this.end(c.session);
    return false;
  }

  /**
   * Queues the admitted command at `index` of the batch and replies QUEUED. Returns false after
   * replying with an error.
   */
  add(c: CommandContext, index: number, command: Command): boolean {
    const transaction = c.session.transaction!, { batch } = c;
    const before = transaction.queuedBytes, after = transaction.bytesWith(batch, index);
    const error = this.#sizeError(c, after, this.#queuedBytes + after - before);
    if (error !== null) return c.fail(error, false);
    const { mayWrite: writes, hasSmallEffects } = command;
    const effectBytes = writes ? queuedEffectBytes(batch, c.first, c.argCount, hasSmallEffects) : 0;
    if (writes) {
      transaction.hasWrites = true;
      transaction.effectBytes += effectBytes;
      transaction.referredBytes += referredBytes(batch, c.first, c.argCount);
      if (!hasSmallEffects) transaction.mayGrow = true;
      if (c.hasLargeArgument) transaction.hasLargeArguments = true;
    }
    transaction.add(batch, index, command, effectBytes, c.session.database);
    this.#queuedBytes += transaction.queuedBytes - before;
    for (let i = 0; command.deniesOom && i < c.argCount; i++) {
      transaction.storedBytes += c.argLength(i);
    }
    if (command.asksWorkers) transaction.hasAsks = true;
    if (command.name === "swapdb") transaction.hasSwap = true;
    c.reply.status("QUEUED");
    return true;
  }

  /** Returns the error for a queue of `bytes`, with `totalBytes` in all queues, or null. */
  #sizeError({ services }: CommandContext, bytes: number, totalBytes: number): string | null {
    if (bytes > TRANSACTION_BYTES_MAX) return errors.transactionTooLarge(TRANSACTION_BYTES_MAX);
    if (totalBytes <= TRANSACTION_BYTES_MAX) return null;
    const shareBytes = services.settings.allClientsOutputBytesMax / services.config.workerCount;
    if (totalBytes <= shareBytes) return null;
    const bytesMax = Math.floor(Math.max(TRANSACTION_BYTES_MAX, shareBytes));
    return `${errors.transactionTooLarge(bytesMax)} by all clients of this worker`;
  }

  /**
   * Implements WATCH, whose arguments must already be hashed. Returns false, having watched no key,
   * at the memory limit.
   */
  watch(c: CommandContext): boolean {
    const { settings, config } = c.services;
    let bytesAfter = this.#watchedBytes;
    for (let i = 1; i < c.argCount; i++) bytesAfter += c.argLength(i) + WATCH_BYTES;
    if (bytesAfter > settings.clientStateBytesMax(config.workerCount)) return false;
    const transaction = this.#transactionOf(c.session);
    if (transaction.watched === null) this.#counters[COUNTER.clientsWatchingNow]++;
    const watched = transaction.watched ??= new WatchedKeys();
    for (let i = 1; i < c.argCount; i++) {
      if (watched.add(c, i)) this.#watchedBytes += c.argLength(i) + WATCH_BYTES;
    }
    return true;
  }

  unwatch(session: Session): void {
    const transaction = session.transaction;
    if (transaction === null) return;
    if (transaction.watched !== null) {
      for (const { key, watch } of transaction.watched.all) {
        this.#store.unwatch(watch);
        this.#watchedBytes -= key.end - key.start + WATCH_BYTES;
      }
      this.#counters[COUNTER.clientsWatchingNow]--;
      transaction.watched.release();
      transaction.watched = null;
    }
    if (!transaction.isOpen) session.transaction = null;
  }

  /** Discards the queue and the watches. */
  end(session: Session): void {
    const transaction = session.transaction;
    if (transaction === null) return;
    this.#queuedBytes -= transaction.queuedBytes;
    transaction.clear();
    this.unwatch(session);
  }

  #transactionOf(session: Session): Transaction {
    return session.transaction ??= new Transaction();
  }
}
