// The memory of the HTTP bodies and WebSocket messages that one worker holds until it has answered
// them.
import { HTTP_BODY_BYTES_FREE } from "../../limits.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import { contentLength } from "./content_length.ts";
import { UNBUDGETED_BYTES_MAX } from "../input_budget.ts";

/** The assumed length of a body that declares none. */
const UNKNOWN_LENGTH_BYTES = 2 ** 20;
/** A JSON body exists as bytes, as text and parsed. */
const JSON_COPIES = 3;

/** Estimates the memory that a request's body will take. Returns 0 for a short one. */
export function bodyMemoryBytes(request: Request): number {
  const { method } = request;
  if (method !== "PUT" && method !== "POST") return 0;
  const lengthBytes = contentLength(request);
  if (lengthBytes >= 0 && lengthBytes <= UNBUDGETED_BYTES_MAX) return 0;
  return (lengthBytes < 0 ? UNKNOWN_LENGTH_BYTES : lengthBytes) *
    (method === "POST" ? JSON_COPIES : 1);
}

export interface BodyHolder {
  heldBytes: number;
}

/**
 * A worker's budget for request bodies. One charge may exceed the limit, so that the largest valid
 * request can always run alone.
 */
export class BodyBudget {
  constructor(readonly counters: Float64Array, readonly bytesMax: () => number) {}

  /**
   * Charges bytes to a holder. Returns false, charging nothing, if other holders have exhausted the
   * budget. Each holder may always have HTTP_BODY_BYTES_FREE, which is safe because the number of
   * holders is limited.
   */
  hold(holder: BodyHolder, bytes: number): boolean {
    if (holder.heldBytes + bytes > HTTP_BODY_BYTES_FREE) {
      const othersBytes = this.counters[COUNTER.httpBodyBytesNow] - holder.heldBytes;
      if (othersBytes >= this.bytesMax()) return false;
    }
    holder.heldBytes += bytes;
    this.counters[COUNTER.httpBodyBytesNow] += bytes;
    return true;
  }

  release(holder: BodyHolder, bytes = holder.heldBytes): void {
    holder.heldBytes -= bytes;
    this.counters[COUNTER.httpBodyBytesNow] -= bytes;
  }
}
