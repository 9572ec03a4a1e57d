// The wait for a check that blocks its request. If the model fails, the cached entries are served.
import type { Sweep } from "../resources/sweep.ts";
import { type CheckGate, SILENCE_MS_MAX } from "./check_gate.ts";

/** A revoked key gets one of these, depending on the provider. Any other error may be an outage. */
const REFUSING_STATUSES: readonly number[] = [400, 401, 403];

/** Whether the model server works, but no longer answers this request. */
export function isRefusal(status: number): boolean {
  return REFUSING_STATUSES.includes(status);
}

/** Resolves as `answer` does, which must not reject, or to null once the model counts as failing. */
export async function unlessSilent<Answer>(
  sweep: Sweep,
  gate: CheckGate,
  answer: Promise<Answer>,
): Promise<Answer | null> {
  const endsAtMs = sweep.nowMs() + SILENCE_MS_MAX;
  while (sweep.nowMs() < endsAtMs && !gate.isExcused) {
    const result = await sweep.limit(answer, 0);
    if (result !== null) return result;
  }
  return null;
}
