// The audit of a request's old vectors. It never fails its request, and may outlive it.
//
// Audits pause if one fails or takes longer than AUDIT_WAIT_MS_MAX, if its answer says that more
// than a tenth of a rate limit is used, or if a client leaves while it waits for one.
import { embeds } from "../apis/api.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { CheckParts } from "./check_parts.ts";
import type { Finding, Sample } from "./sample.ts";
import { SampleCalls, type SampleInputs } from "./sample_calls.ts";
import type { VectorChecks } from "./vector_checks.ts";

/** An answer within this time is awaited. A later one is still compared, but pauses the audits. */
export const AUDIT_WAIT_MS_MAX = 2000;
/** Enough for a model that has to be loaded first. */
const CALL_MS_MAX = 300_000;
/** The estimated memory of the connection, and of the objects for each of the request's inputs. */
const CALL_BYTES = 32_768;
const INPUT_BYTES = 128;
/** The range of ages from which young vectors are audited; see vector_rule.ts. */
const YOUNG_AGE_MS_MIN = 60_000;
const YOUNG_AGE_MS_MAX = 3_600_000;

/** Returns the Unix time from which the request's entries are not audited. */
export function unauditedSinceMs(
  { retention, versions }: CheckParts,
  { api, version, directives }: CacheableRequest,
): number {
  const sinceMs = embeds(api) && !directives.onlyIfCached ? retention.oldBeforeMs() : 0;
  if (sinceMs === 0 || version.markedAtMs <= sinceMs) return sinceMs;
  const { markedAtMs, youngAuditsSinceMs } = versions.marks.of(version, "");
  if (youngAuditsSinceMs === 0) return sinceMs;
  // The age grows while mismatches go on, or unequal replicas would empty the cache every minute.
  const ageMs = Math.max(YOUNG_AGE_MS_MIN, (markedAtMs - youngAuditsSinceMs) / 4);
  return Math.max(sinceMs, Date.now() - Math.min(YOUNG_AGE_MS_MAX, ageMs));
}

/**
 * Starts an audit. Returns a finding for each sample, or null unless the model has answered by
 * `waitsUntilMs` on the sweep's clock. `inputsIn` gets a copy of the request's body.
 */
export async function runAudit(
  checks: VectorChecks,
  samples: readonly Sample[],
  { body, client }: CacheableRequest,
  inputsIn: (body: Bytes) => SampleInputs,
  waitsUntilMs: number,
): Promise<Finding[] | null> {
  const { parts, request } = checks;
  const { audits, budget, sweep } = parts;
  const { id } = request.version.scope;
  const inputs = inputsIn(new Uint8Array(body));
  const charge = budget.open();
  const sentAtMs = sweep.nowMs();
  // The audits of a hung model must not keep the memory that hits need.
  const isWanted = (): boolean =>
    sweep.nowMs() - sentAtMs < (budget.isSpent ? AUDIT_WAIT_MS_MAX : CALL_MS_MAX);
  const calls = new SampleCalls(parts, request, inputs, charge, isWanted);
  charge.add(CALL_BYTES + body.length + inputs.count * INPUT_BYTES);
  for (const { old } of samples) charge.add(old.length);
  audits.runningCount++;
  const running = compare(checks, samples, calls).catch((error) => {
    parts.logError(error);
    return null;
  }).finally(() => {
    audits.runningCount--;
    charge.release();
    if (calls.hasFailed || calls.isQuotaLow) audits.pause("audits", id);
  });
  const timely = sweep.limit(running, AUDIT_WAIT_MS_MAX).then((findings) => {
    if (findings === null) audits.pause("audits", id);
    return { findings };
  });
  // While it waits, the request holds memory that other hits may need.
  while (!client.hasLeft && !budget.isSpent && sweep.nowMs() < waitsUntilMs) {
    const ended = await sweep.limit(timely, 0);
    if (client.hasLeft) audits.pause("audits", id);
    if (ended !== null) return ended.findings;
  }
  audits.unattended.add(id);
  void timely.then(() => audits.unattended.delete(id));
  return null;
}

async function compare(
  checks: VectorChecks,
  samples: readonly Sample[],
  calls: SampleCalls,
): Promise<Finding[] | null> {
  const { store, versions } = checks.parts;
  const markedAtMs = versions.marks.timeOf(checks.request.version);
  const answers = await calls.ask(samples.map(({ index }) => index));
  if (answers === null) return null;
  const findings = await checks.compare(samples, answers, calls, markedAtMs);
  // The doubt may end before anybody asks for these vectors.
  const wrong = samples.filter((_, i) => findings[i].verdict === "different");
  if (wrong.length > 0) await store.delete(wrong.map(({ key }) => key));
  return findings;
}
