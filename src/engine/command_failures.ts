// Handles an exception from a command handler, so that it costs one command instead of the process.
//
// An exception in the middle of a store mutation is different: memory may be inconsistent or ahead
// of the WAL, so the process ends and the WAL restores the data.
import type { CommandContext, Finish } from "../commands/context/context.ts";
import { INTERNAL_ERROR } from "../protocol/error_replies.ts";
import { failureText } from "../process/thread_failure.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { Session } from "../session.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import { LoadFailure } from "../runtime/late_import.ts";

/** How the log line starts. Tests look for it. */
export const HANDLER_EXCEPTION = "exception in command handler";

export class CommandFailures {
  readonly #context: CommandContext;
  readonly #metrics: WorkerMetrics;

  constructor(context: CommandContext, metrics: WorkerMetrics) {
    this.#context = context;
    this.#metrics = metrics;
  }

  /**
   * Logs and counts the exception, and releases the read locks that the handler took. Ends the
   * process if a store mutation was interrupted.
   */
  report(error: unknown, name: string): void {
    const { store, services } = this.#context;
    if (store.isMutating) {
      services.abort(new Error(`${name} failed during a store mutation: ${failureText(error)}`));
    }
    store.releaseReadLocks();
    this.#metrics.counters[COUNTER.handlerExceptions]++;
    services.log("error", `${HANDLER_EXCEPTION} ${name}: ${failureText(error)}`);
  }

  /**
   * Clears what the handler left in the context. Its shards must be unlocked, or held for a
   * transaction.
   */
  clearContext(): void {
    const c = this.#context;
    c.reply.rewind();
    c.releasePins();
    c.staging.discard();
    c.decompressedValues.clear();
    c.diskValues.takeRequests();
    c.retry.clear();
    c.store.account.endReserve();
    c.store.account.endLoan();
    c.afterUnlock = null;
    c.needsLock = false;
    c.targetIndex = 0;
  }

  /**
   * Writes the reply of a command that has waited. If that throws, the command gets an error reply
   * instead.
   */
  guard(finish: Finish, reply: ReplyWriter, name: string, session: Session): void {
    reply.mark();
    const start = reply.out.markedAt;
    try {
      finish(reply);
    } catch (error) {
      this.report(error, name);
      reply.rewind();
      if (reply.out.markedAt === start) reply.error(INTERNAL_ERROR);
      else session.isClosing = true;
    }
  }

  /**
   * Reports an exception that was thrown between batches, and returns the error reply. A shard that
   * is still write-locked means that a write was interrupted, which ends the process.
   */
  reportLate(error: unknown, name: string): Finish {
    const c = this.#context;
    if (error instanceof LoadFailure) {
      c.services.log("warning", error.message);
      return (reply) => reply.error(`ERR ${error.message}`);
    }
    if (c.store.hasWriteLocks) c.store.beginUnloggedChange();
    this.report(error, name);
    c.isLocked = false;
    return (reply) => reply.error(INTERNAL_ERROR);
  }
}
