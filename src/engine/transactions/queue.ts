// A transaction before EXEC: MULTI, queueing, WATCH and DISCARD.
import * as errors from "../../protocol/error_replies.ts";
import {
  QUEUED_ASKS_MAX,
  QUEUED_BYTES_PER_ARGUMENT,
  QUEUED_BYTES_PER_COMMAND,
  WATCH_BYTES,
} from "../../limits.ts";
import type { Session } from "../../session.ts";
import type { Store } from "../../store/store.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { blockBytes } from "../../keyspace/staging.ts";
import { queuedEffectBytes, SLACK_BYTES_MAX } from "../effect_bytes.ts";
import { QueueBudget } from "./queue_budget.ts";
import { Transaction } from "./transaction.ts";
import { WatchedKeys } from "./watched_keys.ts";

/** The transactions of one worker's sessions. */
export class TransactionQueue {
  readonly budget: QueueBudget;
  readonly #store: Store;
  readonly #counters: Float64Array;
  /** The total bytes that this worker's sessions use for watched keys. */
  #watchedBytes = 0;

  constructor({ store, services }: CommandContext, counters: Float64Array) {
    this.budget = new QueueBudget(services, store.account);
    this.#counters = counters;
    this.#store = store;
  }

  /** Implements MULTI. */
  open(c: CommandContext): void {
    this.#transactionOf(c.session).isOpen = true;
  }

  /** Makes EXEC fail, and frees the queue for other clients. */
  abort(session: Session): void {
    const transaction = session.transaction!;
    transaction.refusal = errors.EXEC_ABORTED;
    this.#free(transaction);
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
    const transaction = c.session.transaction!;
    // As in Redis, an aborted transaction keeps no further commands.
    const error = transaction.isAborted ? null : this.#add(c, transaction, index, command);
    if (error !== null) return c.fail(error, false);
    c.reply.status("QUEUED");
    return true;
  }

  #add(
    c: CommandContext,
    transaction: Transaction,
    index: number,
    command: Command,
  ): string | null {
    const { batch, first, argCount } = c;
    if (command.asksWorkers) transaction.askCount++;
    if (transaction.askCount > QUEUED_ASKS_MAX) return errors.tooManyQueuedAsks(QUEUED_ASKS_MAX);
    let lengthBytes = 0;
    for (let at = first; at < first + argCount; at++) {
      lengthBytes += batch.argEnd[at] - batch.argStart[at];
    }
    const overheadBytes = QUEUED_BYTES_PER_COMMAND + QUEUED_BYTES_PER_ARGUMENT * argCount;
    const error = this.budget.grow(transaction, lengthBytes + overheadBytes);
    if (error !== null) return error;
    let effectBytes = 0;
    if (command.mayWrite) {
      const hasSlack = !command.hasSmallEffects && transaction.effectBytes <= SLACK_BYTES_MAX;
      effectBytes = queuedEffectBytes(batch, first, argCount, hasSlack);
      transaction.hasWrites = true;
      transaction.effectBytes += effectBytes;
      if (!command.hasSmallEffects) transaction.mayGrow = true;
      if (c.hasLargeArgument) {
        transaction.hasLargeArguments = true;
        transaction.referredBytes += blockBytes(batch, first, argCount);
      }
    }
    if (command.deniesOom) {
      const receivedBytes = c.hasReceivedBlock ? batch.stagedValue!.lengthBytes : 0;
      transaction.receivedBytes += receivedBytes;
      transaction.storedBytes += lengthBytes + receivedBytes;
    }
    if (command.name === "swapdb") transaction.hasSwap = true;
    transaction.commands.add(c, command, batch.commandStyle[index], lengthBytes, effectBytes);
    return null;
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
    this.#free(transaction);
    transaction.isOpen = false;
    this.unwatch(session);
  }

  #free(transaction: Transaction): void {
    this.budget.release(transaction);
    transaction.commands.clear();
    transaction.storedBytes = 0;
  }

  #transactionOf(session: Session): Transaction {
    return session.transaction ??= new Transaction();
  }
}
