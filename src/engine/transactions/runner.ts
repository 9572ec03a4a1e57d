// EXEC: runs the queued commands of a transaction at one moment.
//
// It plans which shards its commands and watched keys lie in, puts large values into blocks, holds all those
// shards in their order, looks at the watches, runs every command, publishes all effects as one group, lets go.
// Commands that look at more than their own keys hold every shard. Nothing is awaited meanwhile: what asks other
// threads has asked before, and memory is made by letting entries of the shards go that are held, of no others.
import * as errors from "../../commands/error_replies.ts";
import type { EffectLog } from "../../wal/effects.ts";
import { GROWTH_LOG_BYTES } from "../../limits.ts";
import { COUNTER, type WorkerMetrics } from "../../telemetry/metrics.ts";
import type { DroppingWriter } from "../../protocol/reply_writer.ts";
import type { BatchAccounts } from "../batch_accounts.ts";
import { type CommandRoom, roomMade } from "../command_room.ts";
import type { HeldCommands } from "../held_commands.ts";
import type { CommandContext, Finish, Transactions } from "../../commands/context/context.ts";
import type { Session } from "../../session.ts";
import { selectDatabase } from "../../commands/databases.ts";
import type { Admission } from "../admission.ts";
import { hashKeys } from "../command_keys.ts";
import { IN_EXEC } from "../entry_path.ts";
import { NestedCall } from "../nested_call.ts";
import type { Transaction } from "./transaction.ts";
import { TransactionPlan } from "./plan.ts";
import { TransactionQueue } from "./queue.ts";

export class TransactionRunner implements Transactions {
  /** What comes before EXEC. */
  readonly queue: TransactionQueue;

  readonly #plan: TransactionPlan;
  readonly #outer = new NestedCall();
  /** Set by a change that found no memory while the shards are held. */
  #isStarved = false;
  /** What the replies may come to while EXEC runs. */
  #outputBytesMax = 0;

  constructor(
    readonly effects: EffectLog | null,
    readonly accounts: BatchAccounts,
    readonly metrics: WorkerMetrics,
    readonly silent: DroppingWriter,
    readonly room: CommandRoom,
    readonly held: HeldCommands,
    readonly admission: Admission,
    { store }: CommandContext,
  ) {
    this.queue = new TransactionQueue(store);
    this.#plan = new TransactionPlan(store, room, silent, admission);
  }

  open(c: CommandContext): void {
    this.queue.open(c);
  }

  watch(c: CommandContext): void {
    this.queue.watch(c);
  }

  unwatch(session: Session): void {
    this.queue.unwatch(session);
  }

  end(session: Session): void {
    this.queue.end(session);
  }

  /**
   * What has to be waited for before EXEC may run: room in the log, answers of other threads; null for nothing. It
   * is asked anew afterwards.
   */
  prepare(c: CommandContext): Promise<Finish> | null {
    const transaction = c.session.transaction as Transaction, { effects } = this;
    if (transaction.isAborted) return null;
    if (transaction.hasAsks) {
      transaction.hasAsks = false;
      const answers = this.#plan.ask(c, transaction);
      if (answers !== null) return answers;
    }
    if (effects === null || !transaction.hasWrites || effects.refusal() !== null) return null;
    const boundBytes = transaction.effectBytes + (transaction.mayGrow ? GROWTH_LOG_BYTES : 0);
    const isAdmitted = effects.admit(boundBytes, c.nowMs, transaction.referredBytes) &&
      this.room.admitsRemovals(boundBytes);
    return isAdmitted ? null : roomMade(effects);
  }

  /** Runs what is queued, after `prepare()`, and replies for all of it. */
  run(c: CommandContext): void {
    const { session } = c, transaction = session.transaction as Transaction;
    this.#outer.save(c);
    // What is evicted must leave the log the room that `prepare()` has taken.
    if (this.room.evictionLog !== null) this.room.evictionLog.keptBytes = transaction.effectBytes;
    const refusal = this.#refusal(transaction);
    if (refusal !== null) c.reply.error(refusal);
    else if (this.#plan.stage(c, transaction) && this.#plan.hold(c, transaction)) {
      this.#runHeld(c, transaction);
    } else {
      c.reply.error(errors.execAborted(errors.OUT_OF_MEMORY));
      this.metrics.counters[COUNTER.outOfMemory]++;
    }
    this.#outer.restore(c);
    c.staging.discard();
    this.queue.end(session);
  }

  #refusal(transaction: Transaction): string | null {
    const { effects } = this;
    if (transaction.isAborted) return errors.EXEC_ABORTED;
    if (effects === null || !transaction.hasWrites) return null;
    const refusal = effects.refusal();
    if (refusal !== null) return errors.execAborted(errors.logFailed(refusal));
    return effects.isTooLong(transaction.effectBytes)
      ? errors.execAborted(errors.OUT_OF_MEMORY)
      : null;
  }

  #runHeld(c: CommandContext, transaction: Transaction): void {
    const { effects } = this;
    selectDatabase(c.session, c.services.settings, c.session.databaseNumber);
    if (this.#plan.isBroken(c, transaction)) c.reply.nilArray();
    else {
      c.isInTransaction = true;
      c.isLocked = true;
      this.room.evictor.beginBeside();
      this.#runAll(c, transaction);
      this.held.serveKeys(this.#plan.shards);
      c.isLocked = false;
      c.isInTransaction = false;
    }
    effects?.publish();
    this.room.evictor.endBeside();
    this.#plan.release();
    if (this.#isStarved) {
      // For the client's next try.
      this.#isStarved = false;
      c.staging.reclaim(c.nowMs, transaction.effectBytes);
    }
    this.metrics.counters[COUNTER.writeGroups]++;
    this.metrics.counters[COUNTER.writesGrouped] += transaction.commandCount;
  }

  /** A command whose reply makes all of them more than a client may leave unread has run, and an error is its reply. */
  #runAll(c: CommandContext, transaction: Transaction): void {
    const { accounts } = this, { reply } = c;
    this.#outputBytesMax = c.services.settings.momentReplyBytesMax;
    reply.array(transaction.commandCount);
    let keptBytes = transaction.effectBytes;
    for (const command of transaction.commands) {
      this.effects?.gather(keptBytes);
      keptBytes -= command.effectBytes;
      this.#plan.load(c, transaction, command);
      hashKeys(c, command.command, c.session.database);
      c.staging.give(command.blocks.splice(0));
      const errorsBefore = reply.out.errors.length, { command: row, finish } = command;
      reply.mark();
      const error = this.admission.admit(row, IN_EXEC) as string | null;
      if (error !== null) reply.error(error);
      else if (!this.held.run(row, finish, this.#outputBytesMax)) this.#isStarved = true;
      if (reply.out.segmentBytes > this.#outputBytesMax) {
        reply.rewind();
        reply.error(errors.momentTooLarge(c.services.settings));
      }
      if (row.isSlow) c.services.signOfLife();
      this.held.end();
      accounts.noteQueued(c, row.number, reply, errorsBefore);
    }
  }
}
