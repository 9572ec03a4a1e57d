// The saved results of SORT ... STORE commands that have yielded. Each is kept until its command
// runs again to store it.
import { latin1 } from "../../bytes/latin1.ts";
import type { Session } from "../../session.ts";
import type { CommandContext } from "../context/context.ts";
import type { SortJob } from "./sort_job.ts";

interface SavedJob {
  readonly call: string;
  readonly job: SortJob;
  readonly timer: ReturnType<typeof setTimeout>;
}

/**
 * A result is dropped after this long, because its command may be rejected and never collect it.
 */
const SAVED_MS_MAX = 5000;
const savedJobs = new Map<Session, SavedJob>();

/** Returns a function that saves `job` for the next run of the current command. */
export function createJobSaver(c: CommandContext, job: SortJob): () => void {
  const { session } = c, call = commandSignature(c);
  return () => {
    // The command of a disconnected client does not run again.
    if (session.isClosing) return job.reader.release();
    drop(session);
    savedJobs.set(session, { call, job, timer: setTimeout(() => drop(session), SAVED_MS_MAX) });
  };
}

function drop(session: Session): void {
  const found = savedJobs.get(session);
  if (found === undefined) return;
  clearTimeout(found.timer);
  found.job.reader.release();
  savedJobs.delete(session);
}

/** Returns and removes the job saved for this command, or null on its first run. */
export function takeSavedJob(c: CommandContext): SortJob | null {
  const found = savedJobs.get(c.session);
  if (found?.job.lookup.database !== c.session.database || found.call !== commandSignature(c)) {
    drop(c.session);
    return null;
  }
  clearTimeout(found.timer);
  savedJobs.delete(c.session);
  return found.job;
}

/** Returns a string that identifies the command by its arguments. */
function commandSignature(c: CommandContext): string {
  const words: string[] = [];
  for (let i = 1; i < c.argCount; i++) words.push(`${c.argLength(i)}:${latin1(c.argBytes(i))}`);
  return words.join(" ");
}
