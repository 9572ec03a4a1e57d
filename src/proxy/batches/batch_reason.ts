// Why a batch has sent inputs to the model, as in proxy_reasons.ts.
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { BatchSlots } from "./batch_slots.ts";

/**
 * Returns the reason for a miss. One sent input whose output is lost makes it `gone`. A batch
 * `isPartial` if the cache or another call has supplied some outputs.
 */
export function batchReason(
  parts: ProxyParts,
  request: CacheableRequest,
  slots: BatchSlots,
  isPartial: boolean,
): string {
  if (request.directives.refreshes || slots.hasFoundOutdated) return "request";
  request.wasStored = slots.distinct.some(({ isLost, isSent }) => isLost && isSent);
  // The explainer compares first inputs, and that of a partial batch may not have missed.
  if (!isPartial) return parts.explain(request);
  if (request.version.hasFoundRetired) return "version";
  return request.wasStored ? "gone" : "new";
}
