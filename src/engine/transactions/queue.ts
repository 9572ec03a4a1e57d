// A transaction before EXEC: MULTI, queueing, WATCH and DISCARD.
import * as errors from "../../protocol/error_replies.ts";
import { TRANSACTION_BYTES_MAX, WATCH_BYTES, WORD_PADDING_BYTES } from "../../limits.ts";
import type { Session } from "../../session.ts";
import type { KeyRange, Store } from "../../store/store.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { queuedEffectBytes, referredBytes } from "../effect_bytes.ts";
import { tenureOf, Transaction } from "./transaction.ts";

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
    const { settings, config } = c.services;
    const bytesMax = Math.max(
      TRANSACTION_BYTES_MAX,
      settings.allClientsOutputBytesMax / config.workerCount,
    );
    if (after > TRANSACTION_BYTES_MAX || this.#queuedBytes + after - before > bytesMax) {
      c.reply.error(
        after > TRANSACTION_BYTES_MAX
          ? errors.transactionTooLarge(TRANSACTION_BYTES_MAX)
          : `${errors.transactionTooLarge(Math.floor(bytesMax))} by all clients of this worker`,
      );
      return false;
    }
    const writes = command.mayWrite, hasSmallEffects = command.has("small_effects");
    const effectBytes = writes ? queuedEffectBytes(batch, c.first, c.argCount, hasSmallEffects) : 0;
    if (writes) {
      transaction.hasWrites = true;
      transaction.effectBytes += effectBytes;
      transaction.referredBytes += referredBytes(batch, c.first, c.argCount);
      if (!hasSmallEffects) transaction.mayGrow = true;
    }
    transaction.add(batch, index, command, effectBytes);
    this.#queuedBytes += transaction.queuedBytes - before;
    for (let i = 0; command.deniesOom && i < c.argCount; i++) {
      transaction.storedBytes += c.argLength(i);
    }
    if (command.has("asks_workers")) transaction.hasAsks = true;
    if (command.name === "swapdb") transaction.hasSwap = true;
    c.reply.status("QUEUED");
    return true;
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
    const transaction = this.#transactionOf(c.session), { batch } = c;
    for (let i = 1; i < c.argCount; i++) {
      const at = c.first + i, start = batch.argStart[at], end = batch.argEnd[at];
      const bytes = new Uint8Array(end - start + WORD_PADDING_BYTES);
      bytes.set(batch.bytes.subarray(start, end));
      const { databaseNumber, database } = c.session;
      const hash = batch.argHash[at];
      if (transaction.isWatched(hash, databaseNumber, bytes)) continue;
      const key = keyOf(bytes, hash, database);
      const watch = this.#store.watch(this.#store.shardOf(key.hash), key, c.nowMs);
      if (transaction.watchCount === 0) this.#counters[COUNTER.clientsWatchingNow]++;
      transaction.addWatch({ bytes, databaseNumber, key, watch, tenure: tenureOf(c, key) });
      this.#watchedBytes += key.end + WATCH_BYTES;
    }
    return true;
  }

  unwatch(session: Session): void {
    const transaction = session.transaction;
    if (transaction === null) return;
    for (const { key, watch } of transaction.watches) {
      this.#store.unwatch(watch);
      this.#watchedBytes -= key.end + WATCH_BYTES;
    }
    if (transaction.watchCount > 0) this.#counters[COUNTER.clientsWatchingNow]--;
    transaction.forgetWatches();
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

function keyOf(bytes: Uint8Array, hash: number, database: number): KeyRange {
  const view = new DataView(bytes.buffer);
  return { hash, database, view, start: 0, end: bytes.length - WORD_PADDING_BYTES };
}
