// A check or an audit of entries that are served anyway. It never fails its request, and may outlive it.
//
// Audits pause if such a call fails or takes longer than AUDIT_WAIT_MS_MAX, if its answer says that more
// than a tenth of a rate limit is used, or if a client leaves while it waits for one.
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { UNATTENDED_MS_MAX } from "./check_gate.ts";
import type { Checks } from "./checks.ts";
import { type Finding, needsGate, type Sample } from "./sample.ts";
import { SampleCalls, type SampleInputs } from "./sample_calls.ts";

/** An answer within this time is awaited. A later one is still compared, but pauses the audits. */
export const AUDIT_WAIT_MS_MAX = 2000;
/** The estimated memory of the connection, and of the objects for each of the request's inputs. */
const CALL_BYTES = 32_768;
const INPUT_BYTES = 128;

/**
 * Starts the call. Returns a finding for each sample, or null unless the model has answered by
 * `waitsUntilMs` on the sweep's clock. The samples need memory of their own.
 */
export async function checkInBackground(
  checks: Checks,
  samples: readonly Sample[],
  { body, client }: CacheableRequest,
  inputs: SampleInputs,
  waitsUntilMs: number,
): Promise<Finding[] | null> {
  const { parts, request } = checks;
  const { audits, budget, sweep } = parts;
  const { id } = request.version.scope;
  const charge = budget.open();
  const sentAtMs = sweep.nowMs();
  // The calls to a hung model must not keep the memory that hits need.
  const isWanted = (): boolean =>
    sweep.nowMs() - sentAtMs < (budget.isSpent ? AUDIT_WAIT_MS_MAX : UNATTENDED_MS_MAX);
  const calls = new SampleCalls(parts, request, inputs, charge, isWanted);
  charge.add(CALL_BYTES + body.length + inputs.count * INPUT_BYTES);
  for (const { old } of samples) charge.add(old.body.length);
  audits.runningCount++;
  const running = compare(checks, samples, calls).catch((error) => {
    parts.logError(error);
    return null;
  }).then((findings) => {
    // A check that gets an answer ends with its comparison.
    if (findings === null && samples.some(needsGate)) checks.scope.gate.fail();
    return findings;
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
  checks: Checks,
  samples: readonly Sample[],
  calls: SampleCalls,
): Promise<Finding[] | null> {
  const { store, versions, clock } = checks.parts;
  const departure = {
    atMs: clock.nowMs(),
    markedAtMs: versions.marks.timeOf(checks.request.version),
  };
  const answers = await calls.ask(samples.map(({ index }) => index));
  if (answers === null) return null;
  const comparison = { samples, answers, calls, departure, awaited: "byNobody" } as const;
  const findings = await checks.compare(comparison);
  // The doubt may end before anybody asks for these entries.
  const wrong = samples.filter(({ role }, i) => role !== "repeat" && isWrong(findings[i]));
  if (wrong.length > 0) await store.delete(wrong.map(({ key }) => key));
  return findings;
}

export function isWrong({ verdict }: Finding): boolean {
  return verdict === "different" || verdict === "renamed";
}
