// The exit of a process that traces.
//
// `Deno.exit()` blocks the main thread until the last metrics are exported. If a periodic export starts
// first, that one waits for the main thread's measurements, and neither ever ends.
import { isTracing } from "../runtime/active_span.ts";
import { limitExitTime } from "../runtime/exit_deadline.ts";

/** How long the collector gets for the last spans and metrics. */
const FLUSH_SECONDS_MAX = 3;
/** How long pending operations may keep the event loop running. */
const LOOP_END_MS_MAX = 3000;

/** The threads to terminate, or null if `Deno.exit()` is safe. */
let threads: Worker[] | null = null;

/** Call it before a thread starts, and before the FFI permission is revoked. */
export function prepareExit(): void {
  if (isTracing && !limitExitTime(FLUSH_SECONDS_MAX)) threads = [];
}

export function terminateAtExit(thread: Worker): void {
  threads?.push(thread);
}

/** Ends the process. It may return first. */
export function endProcess(exitCode: number): void {
  if (threads === null) Deno.exit(exitCode);
  // If the event loop ends by itself, the runtime frees this thread's state before it flushes.
  Deno.exitCode = exitCode;
  for (const thread of threads) thread.terminate();
  Deno.unrefTimer(setTimeout(() => Deno.exit(exitCode), LOOP_END_MS_MAX));
}
