// The unsent replies of one WebSocket client, which decide whether its next commands must wait.
//
// Pushed messages do not count, so that a subscriber that has fallen behind can still unsubscribe.
import { COUNTER } from "../../../telemetry/metrics.ts";
import type { HttpTools } from "../request_context.ts";
import { HTTP_SOCKET_HANDED_BYTES_MAX } from "./socket_output.ts";

/** Enough to refill the runtime's buffer at once. */
const BACKLOG_BYTES_MAX = 2 * HTTP_SOCKET_HANDED_BYTES_MAX;
/** The backlog that a client may have even while memory is short. */
const GRANTED_BYTES = 65_536;
/** The fraction of the client's output limit at which its commands wait, as over TCP. */
const CLIENT_LIMIT_FRACTION = 1 / 4;
/** Memory is short from this fraction of the worker's limit, since each client may add a reply. */
const SHORT_FRACTION = 1 / 2;

/** The backlogs of all of a worker's clients. */
export interface BacklogTotal {
  bytes: number;
}

export class ReplyBacklog {
  readonly #tools: Pick<HttpTools, "services" | "counters">;
  readonly #total: BacklogTotal;
  #bytes = 0;

  constructor(tools: Pick<HttpTools, "services" | "counters">, total: BacklogTotal) {
    this.#tools = tools;
    this.#total = total;
  }

  get isFull(): boolean {
    const { counters, services: { settings, config } } = this.#tools;
    const clientBytesMax = settings.clientOutputBytesMax * CLIENT_LIMIT_FRACTION;
    if (this.#bytes > Math.min(BACKLOG_BYTES_MAX, clientBytesMax)) return true;
    if (this.#bytes <= GRANTED_BYTES) return false;
    const allBytes = this.#total.bytes + counters[COUNTER.outputBytesNow];
    return allBytes > settings.memoryPlan(config).repliesBytesMax * SHORT_FRACTION;
  }

  /** Whether all backlogs together seem too large to wait for the next sweep. */
  get isOverrun(): boolean {
    const { settings, config } = this.#tools.services;
    return this.#total.bytes > settings.memoryPlan(config).repliesPauseBytes;
  }

  /** Counts a new reply. */
  add(bytes: number): void {
    this.#bytes += bytes;
    this.#total.bytes += bytes;
  }

  /** Lowers the backlog to the size of all of the client's unsent output, if that is less. */
  limitTo(outputBytes: number): void {
    if (outputBytes < this.#bytes) this.add(outputBytes - this.#bytes);
  }
}
