// Keeps a read that yields in the database that its client has selected.
//
// SWAPDB does not wait for such a read, and the database that it swaps out is often flushed next. So
// the read starts again after a swap, and its reply comes from one database.
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { CommandContext } from "./context.ts";

/** After this many restarts a read keeps swaps out, so that frequent ones cannot starve it. */
const RESTARTS_MAX = 2;

/**
 * Runs the work that `start` returns for the store's number of the client's database. After a swap,
 * that work is cancelled where it yields null, and `start` is called again. It must then discard the
 * earlier results, and cannot use the context, which serves other commands by then.
 */
export function* inCurrentDatabase<Result>(
  { services: { settings, reportAlive }, session, runners, isInTransaction }: CommandContext,
  start: (database: number, isRestart: boolean) => WaitingWork<Result>,
): WaitingWork<Result> {
  let work = start(session.database, false);
  if (isInTransaction) return yield* work;
  let version = session.databaseVersion;
  let restarts = 0;
  let step: IteratorResult<Promise<unknown> | null, Result> | null = null;
  try {
    for (;;) {
      const excludesSwaps = restarts >= RESTARTS_MAX;
      if (excludesSwaps) runners.swapBarrier.beginBatch();
      try {
        // Work that waits for a promise may still be written to, for example by a disk read.
        const isWaiting = step?.done === false && step.value !== null;
        if (version !== settings.databaseVersion && !isWaiting) {
          version = settings.databaseVersion;
          restarts++;
          work.return(undefined as Result);
          work = start(settings.databaseAt(session.databaseNumber), true);
        }
        step = work.next();
        while (excludesSwaps && !step.done && step.value === null) {
          reportAlive();
          step = work.next();
        }
        if (step.done && version === settings.databaseVersion) return step.value;
      } finally {
        if (excludesSwaps) runners.swapBarrier.endBatch();
      }
      yield step.done ? null : step.value;
    }
  } finally {
    work.return(undefined as Result);
  }
}
