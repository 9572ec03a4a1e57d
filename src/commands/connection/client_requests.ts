// The bus requests through which CLIENT LIST and CLIENT KILL reach the clients of all workers.
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import type { Bus } from "../../process/bus.ts";
import type { Sessions } from "../../session.ts";
import { type ClientFilter, findClients } from "./client_filter.ts";
import { beginReport } from "../context/report_reply.ts";
import { writeClientLine } from "./client_line.ts";
import type { Services } from "../services.ts";

/** The payload of `client-list` and `client-kill`. */
export interface ClientRequest {
  readonly filter: ClientFilter;
  /** The client that sent the command. If it matches, it is closed only after its reply. */
  readonly callerId: number;
  /** The time of the command, from which ages and idle times are computed. */
  readonly nowMs: number;
}

export interface ClientListAnswer {
  readonly bytes: Uint8Array;
  /** The range of each client's line in `bytes`, including its terminator. */
  readonly lines: readonly { readonly id: number; readonly start: number; readonly end: number }[];
}

export interface ClientKillAnswer {
  /** The number of matching clients, including the caller. */
  readonly count: number;
  readonly includesCaller: boolean;
}

export function answerClientList(
  sessions: Sessions,
  { filter, nowMs }: ClientRequest,
  workerIndex = 0,
): ClientListAnswer {
  const text = beginReport();
  const lines = findClients(sessions, filter, nowMs).map((session) => {
    const start = text.length;
    writeClientLine(text, session, nowMs, workerIndex).text("\n");
    return { id: session.id, start, end: text.length };
  });
  const bytes = pooledCopy(text.bytes, 0, text.length);
  text.clear();
  return { bytes, lines };
}

export function answerClientKill(
  sessions: Sessions,
  { filter, callerId, nowMs }: ClientRequest,
): ClientKillAnswer {
  const matching = findClients(sessions, filter, nowMs);
  for (const session of matching) if (session.id !== callerId) session.kill();
  return { count: matching.length, includesCaller: matching.some((each) => each.id === callerId) };
}

/** Registers this worker's handlers for `client-list` and `client-kill`. */
export function registerClientAnswers(
  bus: Bus,
  { sessions, workerIndex }: Pick<Services, "sessions" | "workerIndex">,
): void {
  bus.answer(
    "client-list",
    (payload) => answerClientList(sessions, payload as ClientRequest, workerIndex),
  );
  bus.answer("client-kill", (payload) => answerClientKill(sessions, payload as ClientRequest));
}
