// The saved results of SORT ... STORE commands that have yielded. Each is kept until its command
// runs again to store it.
import { latin1 } from "../../bytes/latin1.ts";
import type { Session } from "../../session.ts";
import type { CommandContext } from "../context/context.ts";
import type { SortJob } from "./sort_job.ts";

interface KeptJob {
  readonly call: string;
  readonly job: SortJob;
  readonly timer: ReturnType<typeof setTimeout>;
}

/**
 * A result is dropped after this long, because its command may be rejected and never collect it.
 */
const KEPT_MS_MAX = 5000;
const kept = new Map<Session, KeptJob>();

/** Returns a function that saves `job` for the next run of the current command. */
export function keepSorted(c: CommandContext, job: SortJob): () => void {
  const { session } = c, call = callOf(c);
  return () => {
    // The command of a disconnected client does not run again.
    if (session.isClosing) return job.reader.release();
    drop(session);
    kept.set(session, { call, job, timer: setTimeout(() => drop(session), KEPT_MS_MAX) });
  };
}

function drop(session: Session): void {
  const found = kept.get(session);
  if (found === undefined) return;
  clearTimeout(found.timer);
  found.job.reader.release();
  kept.delete(session);
}

/** Returns and removes the job saved for this command, or null on its first run. */
export function takeSorted(c: CommandContext): SortJob | null {
  const found = kept.get(c.session);
  if (found === undefined || found.call !== callOf(c)) {
    drop(c.session);
    return null;
  }
  clearTimeout(found.timer);
  kept.delete(c.session);
  return found.job;
}

/** Returns a string that identifies the command by its database and arguments. */
function callOf(c: CommandContext): string {
  const words = [String(c.session.database)];
  for (let i = 1; i < c.argCount; i++) words.push(`${c.argLength(i)}:${latin1(c.argBytes(i))}`);
  return words.join(" ");
}
