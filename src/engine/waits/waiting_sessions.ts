// A worker's sessions whose command is waiting, and the external events that end a wait.
import type { Clock } from "../../clock.ts";
import type { Command } from "../../commands/command.ts";
import type { Wait } from "../../commands/context/wait.ts";
import { HALF_CLOSED_WAIT_MS } from "../../limits.ts";
import { UNBLOCKED } from "../../protocol/error_replies.ts";
import type { Session } from "../../session.ts";
import { COUNTER, type WorkerMetrics } from "../../telemetry/metrics.ts";

const LEFT_DURING_PAUSE =
  "ERR the input ended during CLIENT PAUSE: this command and all later ones were not run";

interface WaitingCommand {
  readonly wait: Wait;
  readonly command: Command;
}

export class WaitingSessions {
  readonly #clock: Clock;
  readonly #metrics: WorkerMetrics;
  /** The waiting commands, in order of arrival. */
  readonly #all = new Map<Session, WaitingCommand>();

  constructor(metrics: WorkerMetrics, clock: Clock) {
    this.#clock = clock;
    this.#metrics = metrics;
  }

  /** Registers the wait until it ends. A session has at most one wait at a time. */
  add(session: Session, wait: Wait, command: Command): void {
    const { counters } = this.#metrics, { isBlocked } = wait.kind;
    this.#all.set(session, { wait, command });
    session.isWaiting = isBlocked;
    const isTimed = isBlocked && wait.hasTimeout;
    if (isBlocked) counters[COUNTER.clientsWaitingNow]++;
    if (isTimed) counters[COUNTER.clientsTimedNow]++;
    wait.onEnd(() => {
      this.#all.delete(session);
      session.isWaiting = false;
      // The time of a wait does not count towards the idle timeout.
      if (isBlocked) session.lastCommandAtMs = this.#clock.nowMs();
      if (isBlocked) counters[COUNTER.clientsWaitingNow]--;
      if (isTimed) counters[COUNTER.clientsTimedNow]--;
    });
    if (session.hasInputEnded) this.endInput(session);
  }

  /** Cancels the wait of a disconnected client. A reply that is in flight is lost. */
  cancel(session: Session): void {
    this.#all.get(session)?.wait.cancel();
  }

  /**
   * Handles the end of a client's input. The client has disconnected, or has half-closed its socket
   * and still reads.
   */
  endInput(session: Session): void {
    session.hasInputEnded = true;
    const waiting = this.#all.get(session);
    if (waiting === undefined) return;
    const { wait, command } = waiting, { atInputEnd } = wait.kind;
    if (atInputEnd === "retry") wait.cancel();
    else if (atInputEnd === "time out") wait.limit(HALF_CLOSED_WAIT_MS);
    else if (atInputEnd === "close" || atInputEnd === "continue" && isBlockingPop(command)) {
      if (wait.cancel()) session.isClosing = true;
    } else if (atInputEnd === "refuse") {
      if (wait.cancel((reply) => reply.error(LEFT_DURING_PAUSE))) session.isClosing = true;
    }
  }

  /**
   * Implements CLIENT UNBLOCK. Returns false unless the client is on this worker, in a wait that
   * has a reply for timeouts.
   */
  unblock(sessionId: number, isError: boolean): boolean {
    for (const [session, { wait }] of this.#all) {
      if (wait.onTimeout === null || session.id !== sessionId) continue;
      return wait.cancel(isError ? (reply) => reply.error(UNBLOCKED) : wait.onTimeout);
    }
    return false;
  }

  /**
   * Restarts the waiting commands that have not run yet and whose wait `isOutdated`, oldest first.
   */
  retry(isOutdated: (wait: Wait) => boolean): void {
    for (const { wait } of [...this.#all.values()]) {
      if (wait.isRetry && isOutdated(wait)) wait.cancel();
    }
  }
}

/**
 * Whether the command removes an element that only its reply delivers. Such a command must not run
 * for a disconnected client.
 */
export function isBlockingPop(command: Command): boolean {
  return command.isWrite && command.has("blocking");
}
