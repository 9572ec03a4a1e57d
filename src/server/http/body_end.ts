// Tells the end of a request's body from a cancellation over HTTP/2.
//
// Deno ends the body of a stream that was reset with NO_ERROR as if it were complete. A declared
// length reveals that. Without one, the only sign is the request's signal, whose abort is then
// still queued in the runtime's scheduler.
import { headerOf } from "../../runtime/request_parts.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { LoopTurns } from "../loop_turns.ts";

/** An abort passes through three of the scheduler's tasks, each of which may need its own poll. */
const POLLS_MIN = 3;
/** The scheduler runs at least 61 tasks between two polls, and a cancellation adds two. */
const ABORTS_PER_POLL = 30;

/** The turns of the native event loop would not run that scheduler. */
const polls = new LoopTurns();
/** The bodies that wait in `isCancelled()`. Each may have an abort in the queue. */
let waitingCount = 0;

export class BodyEnd {
  /** Null if the body's framing shows whether it is complete. */
  readonly #signal: AbortSignal | null;

  /**
   * `lengthBytes` is the declared length, or −1. Nothing must be awaited between the first use of
   * `request.body` and this call, because a new signal misses an earlier cancellation.
   */
  constructor(request: Request, readonly lengthBytes: number) {
    const isFramed = lengthBytes >= 0 || headerOf(request, "transfer-encoding") !== null;
    this.#signal = isFramed ? null : request.signal;
  }

  /** Call it when the body has ended after `receivedBytes`. */
  isPremature(receivedBytes: number): boolean | Promise<boolean> {
    if (this.#signal === null) return receivedBytes < this.lengthBytes;
    return awaitInRuntime(isCancelled(this.#signal));
  }
}

async function isCancelled(signal: AbortSignal): Promise<boolean> {
  waitingCount++;
  let pollsNeeded = POLLS_MIN;
  for (let count = 0; count < pollsNeeded && !signal.aborted; count++) {
    await polls.wait();
    pollsNeeded = Math.max(pollsNeeded, POLLS_MIN + Math.floor(waitingCount / ABORTS_PER_POLL));
  }
  waitingCount--;
  return signal.aborted;
}
