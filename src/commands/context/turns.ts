// Runs the long work of commands in time slices, between which the worker serves its other clients.
import { DISCONNECTED } from "../../protocol/error_replies.ts";
import { runNow, runPaced, runSlice, type WaitingWork } from "../../runtime/pacing.ts";
import type { Session } from "../../session.ts";
import type { Services } from "../services.ts";
import type { CommandContext, Finish } from "./context.ts";

export const SLICE_MS = 2;
/**
 * If other commands are queued for time slices, a new command's first slice is only this fraction
 * of a normal one, because many commands may arrive at once.
 */
const FIRST_SLICE_FRACTION = 1 / 8;

/** The callbacks that resume this worker's suspended commands, oldest first. */
const queue: (() => void)[] = [];
let isServingQueue = false;

/**
 * Runs `work` in time slices and replies with its result. Call this as the last step of a command
 * that holds no lock. The work must not use the context, which serves other commands meanwhile. It
 * is cancelled if the client disconnects. In a transaction it runs without yielding.
 */
export function runInTimeSlices(c: CommandContext, work: WaitingWork<Finish>): void {
  if (finishInFirstSlice(c, work, SLICE_MS)) return;
  c.park(
    continueInTimeSlices(c.services, c.session, work, SLICE_MS)
      .then((finish) => finish ?? ((reply) => reply.error(DISCONNECTED))),
  );
}

/** Runs the first time slice of `work`. If the work finishes in it, replies and returns true. */
export function finishInFirstSlice(
  c: CommandContext,
  work: WaitingWork<Finish>,
  sliceMs: number,
): boolean {
  const first = runFirstSlice(c, work, isServingQueue ? sliceMs * FIRST_SLICE_FRACTION : sliceMs);
  if (first.done) first.value(c.reply);
  return first.done === true;
}

/**
 * Runs `work` in time slices from a command's `prepare()`. Returns true if it finished at once.
 * Otherwise `keep` is called to save the result when the work ends, and the command runs again.
 */
export function prepareInTimeSlices(
  c: CommandContext,
  work: WaitingWork,
  keep: () => void,
  sliceMs: number = SLICE_MS,
): boolean {
  if (runFirstSlice(c, work, sliceMs).done) return true;
  c.parkBefore(continueInTimeSlices(c.services, c.session, work, sliceMs).then(keep));
  return false;
}

/**
 * Runs `work` in time slices for a command that is already suspended, yielding before the first
 * slice. Resolves to the result, or to undefined if the client has disconnected or
 * `isAbandoned()` has returned true.
 */
export async function continueInTimeSlices<Result>(
  services: Services,
  session: Session,
  work: WaitingWork<Result>,
  sliceMs: number,
  isAbandoned?: () => boolean,
): Promise<Result | undefined> {
  const pause = () => waitForTimeSlice(services);
  await pause();
  const isCancelled = () => session.isClosing || isAbandoned?.() === true;
  return await runPaced(work, { sliceMs, pause, isCancelled });
}

function runFirstSlice<Result>(
  { isInTransaction, services }: CommandContext,
  work: WaitingWork<Result>,
  sliceMs: number,
): IteratorResult<unknown, Result> {
  services.reportAlive();
  return isInTransaction
    ? { done: true, value: runNow(work, services.reportAlive) }
    : runSlice(work, sliceMs);
}

/**
 * Resolves when this command may run its next time slice. The worker serves its other clients after
 * every slice, so their delay does not grow with the number of queued commands.
 */
function waitForTimeSlice(services: Services): Promise<void> {
  const turn = new Promise<void>((resolve) => queue.push(resolve));
  if (!isServingQueue) void serveQueue(services);
  return turn;
}

async function serveQueue({ yieldToClients, reportAlive }: Services): Promise<void> {
  isServingQueue = true;
  while (queue.length > 0) {
    await yieldToClients();
    reportAlive();
    queue.shift()!();
  }
  isServingQueue = false;
}
