// Runs a query that did not finish in its first time slice, and cancels it if it is abandoned.
//
// A client that times out closes its connection and sends the query again, so without cancellation
// an overloaded worker would work only for clients that have left. A closed connection looks like a
// half-close (`nc -N`), whose client still wants the reply. Such a query is therefore cancelled
// only if it has taken long and keeps other queries waiting.
import { HALF_CLOSED_WAIT_MS } from "../../limits.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { Session } from "../../session.ts";
import type { Finish } from "../context/context.ts";
import { continueInTimeSlices } from "../context/turns.ts";
import type { Services } from "../services.ts";
import { QUERY_SLICE_MS } from "./query_plan.ts";

const ABANDONED = "ERR the query was cancelled, because its client has stopped sending and other " +
  "queries are waiting";

/** This worker's unfinished queries. */
let queryCount = 0;

/** Starts the query once `ready` has resolved. */
export async function finishQuery(
  services: Services,
  session: Session,
  query: WaitingWork<Finish>,
  ready?: Promise<unknown>,
): Promise<Finish> {
  const graceEndsAtMs = performance.now() + HALF_CLOSED_WAIT_MS;
  const isAbandoned = () =>
    session.hasInputEnded && queryCount > 1 && performance.now() >= graceEndsAtMs;
  queryCount++;
  try {
    await ready;
    const finish = await continueInTimeSlices(
      services,
      session,
      query,
      QUERY_SLICE_MS,
      isAbandoned,
    );
    return finish ?? ((reply) => reply.error(ABANDONED));
  } finally {
    queryCount--;
  }
}
