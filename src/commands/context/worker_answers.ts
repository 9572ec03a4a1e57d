// Commands whose reply combines the answers of all workers.
import { BUS_TIMEOUT_MS, type BusKind } from "../../process/bus.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "./context.ts";

/**
 * The requests that may be answered during a command. The others close connections, or change
 * permissions or counters that the running batch uses.
 */
const IMMEDIATE_REQUESTS: readonly BusKind[] = [
  "slow-log",
  "latency-events",
  "denials",
  "client-list",
  "client-unblock",
];

/** Sends a request to every worker, and lets `finish` reply once they have answered. */
export function askWorkers<Answer>(
  c: CommandContext,
  kind: BusKind,
  request: unknown,
  finish: (reply: ReplyWriter, answers: Answer[]) => void,
): void {
  // EXEC starts such commands ahead of the others, and takes their replies from their waits.
  const isImmediate = !c.session.transaction?.isOpen && IMMEDIATE_REQUESTS.includes(kind);
  c.park(
    c.services.bus.ask<Answer>(kind, request, BUS_TIMEOUT_MS, isImmediate).then(
      (answers) => (reply) => finish(reply, answers),
      (error: Error) => (reply) => reply.error(`ERR ${error.message}`),
    ),
  );
}
