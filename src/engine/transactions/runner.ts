// EXEC: runs the queued commands atomically.
//
// It stages large values, locks the shards of all commands and watched keys in order, checks the
// watches, runs the commands, and publishes their effects as one WAL record. Commands that access
// undeclared keys lock every shard. Nothing is awaited meanwhile: other threads are queried
// beforehand.
import * as errors from "../../protocol/error_replies.ts";
import { WAL_RECORD_BYTES_MAX } from "../../limits.ts";
import type { EffectLog } from "../../wal/effects.ts";
import { COUNTER, type WorkerMetrics } from "../../telemetry/metrics.ts";
import type { DroppingWriter } from "../../protocol/reply_writer.ts";
import type { BatchAccounts } from "../batch_accounts.ts";
import { type MemoryReservation, waitForLogSpace } from "../memory_reservation.ts";
import type { HeldCommands } from "../held_commands.ts";
import type { Command } from "../../commands/command.ts";
import type { CommandContext, Transactions } from "../../commands/context/context.ts";
import { Wait, WORK } from "../../commands/context/wait.ts";
import type { Session } from "../../session.ts";
import { selectDatabase } from "../../commands/databases.ts";
import type { Admission } from "../admission.ts";
import { hashKeys } from "../command_keys.ts";
import { EFFECT_BYTES_PER_COMMAND, SLACK_BYTES_MAX } from "../effect_bytes.ts";
import { IN_EXEC } from "../entry_path.ts";
import { NestedCall } from "../nested_call.ts";
import type { Transaction } from "./transaction.ts";
import { TransactionPlan } from "./plan.ts";
import { TransactionQueue } from "./queue.ts";

/**
 * The extra WAL space that EXEC reserves before locking, if its commands may log more than their
 * arguments. Under the locks, a command cannot wait for more space, and fails if there is none.
 */
const GROWTH_LOG_BYTES = 1_048_576;

export class TransactionRunner implements Transactions {
  /** MULTI, WATCH and queueing. */
  readonly queue: TransactionQueue;

  readonly #plan: TransactionPlan;
  readonly #outer = new NestedCall();
  /** Set by a write that ran out of memory. */
  #ranOutOfMemory = false;
  /** The limit on the replies of this EXEC. */
  #outputBytesMax = 0;

  constructor(
    readonly effects: EffectLog | null,
    readonly accounts: BatchAccounts,
    readonly metrics: WorkerMetrics,
    readonly silent: DroppingWriter,
    readonly reservation: MemoryReservation,
    readonly held: HeldCommands,
    readonly admission: Admission,
    context: CommandContext,
  ) {
    this.queue = new TransactionQueue(context, metrics.counters);
    this.#plan = new TransactionPlan(context.store, reservation, silent, admission);
  }

  open(c: CommandContext): void {
    this.queue.open(c);
  }

  watch(c: CommandContext): boolean {
    return this.queue.watch(c);
  }

  unwatch(session: Session): void {
    this.queue.unwatch(session);
  }

  end(session: Session): void {
    this.queue.end(session);
  }

  /**
   * Returns a wait if EXEC needs WAL space, values on disk or other threads' answers, or null if it
   * can run. It is called again after the wait.
   */
  prepare(c: CommandContext): Wait | null {
    const transaction = c.session.transaction!, { effects } = this;
    // CONFIG SET may have lowered the limit since the commands were queued.
    transaction.refusal ??= this.#sizeError(transaction);
    if (transaction.refusal !== null) return null;
    if (transaction.askCount > 0) {
      transaction.askCount = 0;
      const answers = this.#plan.ask(c, transaction);
      if (answers !== null) return Wait.toRetry(WORK, answers);
    }
    const { disk } = this.held;
    if (disk !== null && this.#plan.requestValues(c, transaction, disk, false)) return disk.wait();
    const swapWait = transaction.hasSwap ? c.runners.swapBarrier.raise() : null;
    if (swapWait !== null) return swapWait;
    if (effects === null || !transaction.hasWrites || effects.rejectionReason() !== null) {
      return null;
    }
    const boundBytes = reservedLogBytes(transaction);
    const isAdmitted = effects.admit(boundBytes, c.nowMs, transaction.referredBytes) &&
      this.reservation.admitsRemovals(boundBytes);
    return isAdmitted ? null : waitForLogSpace(effects);
  }

  /** Runs the queue after `prepare()`, and writes the reply. */
  run(c: CommandContext): void {
    const { session } = c, transaction = session.transaction!;
    this.#outer.save(c);
    // Evictions must not use the WAL space that `prepare()` has reserved.
    if (this.reservation.evictionLog !== null) {
      this.reservation.evictionLog.keptBytes = transaction.effectBytes;
    }
    const refusal = this.#refusal(transaction);
    if (refusal !== null) c.reply.error(refusal);
    else if (this.#plan.stage(c, transaction)) {
      this.#plan.hold(c, transaction);
      if (this.#waitsForDisk(c, transaction)) return;
      this.#runHeld(c, transaction);
    } else c.reply.error(errors.execAborted(this.reservation.reject()));
    this.#outer.restore(c);
    c.staging.discard();
    this.queue.end(session);
  }

  /**
   * Checks whether a value has moved to disk since `prepare()`. If so, unlocks, makes EXEC wait and
   * returns true. A transaction that has staged large values cannot start again, so it never waits
   * here, and the key is evicted instead.
   */
  #waitsForDisk(c: CommandContext, transaction: Transaction): boolean {
    const { disk } = this.held;
    const { attachments } = transaction.commands;
    if (disk === null || attachments.some(({ blocks }) => blocks.length > 0)) return false;
    if (!this.#plan.requestValues(c, transaction, disk, true)) return false;
    this.#plan.release();
    this.#outer.restore(c);
    c.wait = disk.wait();
    return true;
  }

  #sizeError(transaction: Transaction): string | null {
    const recordBytes = reservedLogBytes(transaction) + transaction.referredBytes;
    const error = this.effects !== null && recordBytes > WAL_RECORD_BYTES_MAX
      ? errors.transactionRecordTooLarge(WAL_RECORD_BYTES_MAX)
      : this.queue.budget.sizeError(transaction.queuedBytes);
    return error === null ? null : errors.execAborted(error);
  }

  #refusal(transaction: Transaction): string | null {
    const { effects } = this;
    if (transaction.refusal !== null) return transaction.refusal;
    if (!transaction.hasWrites) return null;
    const failure = effects?.rejectionReason() ?? null;
    if (failure !== null) return errors.execAborted(errors.walFailed(failure));
    const error = effects?.isTooLong(transaction.effectBytes)
      ? errors.OUT_OF_MEMORY
      : this.admission.memory.checkTransaction(transaction.storedBytes);
    return error === null ? null : errors.execAborted(error);
  }

  #runHeld(c: CommandContext, transaction: Transaction): void {
    const { effects } = this;
    selectDatabase(c.session, c.services.settings, c.session.databaseNumber);
    if (this.#plan.isBroken(c, transaction)) c.reply.nilArray();
    else {
      c.isInTransaction = true;
      c.isLocked = true;
      this.reservation.beginAtomic();
      for (const { key } of transaction.watches) this.held.noteWatched(key);
      c.services.searches.beginAtomic(this.#plan.shards);
      this.#runAll(c, transaction);
      c.services.searches.endAtomic();
      this.held.serveKeys(this.#plan.shards);
      c.isLocked = false;
      c.isInTransaction = false;
    }
    effects?.publish();
    this.reservation.endAtomic();
    this.#plan.release();
    if (this.#ranOutOfMemory) {
      // Free memory now, so that the client's next attempt can succeed.
      this.#ranOutOfMemory = false;
      c.staging.reclaim(c.nowMs, transaction.effectBytes);
    }
    this.metrics.counters[COUNTER.writeGroups]++;
    this.metrics.counters[COUNTER.writesGrouped] += transaction.commandCount;
  }

  /**
   * Runs the queued commands. A command whose reply exceeds the client's output limit still runs,
   * but its reply becomes an error.
   */
  #runAll(c: CommandContext, transaction: Transaction): void {
    const { accounts } = this, { reply } = c;
    this.#outputBytesMax = c.services.settings.atomicReplyBytesMax;
    reply.array(transaction.commandCount);
    let keptBytes = transaction.effectBytes;
    // The queue shrinks while the WAL record grows, so that the two do not add up.
    for (const queued = transaction.commands.cursor(); queued.take();) {
      const { command, attachment } = queued;
      const isRecordFull = !this.#admitEffects(transaction, command, keptBytes);
      keptBytes -= queued.effectBytes;
      this.#plan.load(c, queued);
      if (c.session.database !== queued.database) hashKeys(c, command, c.session.database);
      if (attachment !== null) c.staging.restore(attachment.blocks.splice(0));
      const errorsBefore = reply.out.errors.length;
      const finish = attachment?.finish ?? null;
      reply.mark();
      const error = isRecordFull && command.isWrite
        ? errors.OUT_OF_MEMORY
        : this.admission.admit(command, IN_EXEC) as string | null;
      const sinceMs = error === null ? accounts.beginNested(c, command) : 0;
      if (error !== null) reply.error(accounts.rejectNested(command, error));
      else if (!this.held.run(command, finish, this.#outputBytesMax)) this.#ranOutOfMemory = true;
      if (reply.out.segmentBytes > this.#outputBytesMax) {
        reply.rewind();
        reply.error(errors.atomicReplyTooLarge(c.services.settings));
      }
      if (command.isWrite) this.admission.memory.noteWrite();
      if (command.isSlow) c.services.reportAlive();
      this.held.end();
      if (error === null) accounts.endNested(c, command, sinceMs, errorsBefore, false);
      else reply.out.errors.length = errorsBefore;
    }
  }

  /** Returns whether the WAL record has space for the command, and `keptBytes` for the rest. */
  #admitEffects(transaction: Transaction, command: Command, keptBytes: number): boolean {
    const { effects } = this;
    if (effects === null) return true;
    if (!effects.beginAtomic(keptBytes)) return false;
    if (!command.isWrite || command.hasSmallEffects) return true;
    return transaction.effectBytes <= SLACK_BYTES_MAX ||
      effects.admitHeld(EFFECT_BYTES_PER_COMMAND);
  }
}

/** Returns the WAL space that EXEC reserves, without the values that stay in their blocks. */
function reservedLogBytes({ effectBytes, mayGrow }: Transaction): number {
  return effectBytes + (mayGrow ? GROWTH_LOG_BYTES : 0);
}
