// The audit of a request that would otherwise hit. It never fails the request, and may outlive it.
import type { Bytes } from "../messages/body_source.ts";
import type { CheckParts } from "./check_parts.ts";
import type { Finding, Sample } from "./sample.ts";
import { SampleCalls, type SampleInputs } from "./sample_calls.ts";
import { SampleJudge } from "./sample_judge.ts";
import type { VectorChecks } from "./vector_checks.ts";

export interface AuditSample extends Sample {
  readonly key: string;
}

const WAIT_MS_MAX = 2000;
/** Each holds a connection, for minutes if the model hangs. */
const RUNNING_AUDITS_MAX = 32;
/** Enough for a model that has to be loaded first. */
const CALL_MS_MAX = 300_000;
/** The estimated memory of the connection, and of the objects for each of the request's inputs. */
const CALL_BYTES = 32_768;
const INPUT_BYTES = 128;

/**
 * Returns a finding for each sample, or null if the model fails or is late. The samples must own their
 * memory. `inputsIn` gets a copy of the request's body.
 */
export async function auditHit(
  checks: VectorChecks,
  samples: readonly AuditSample[],
  body: Bytes,
  inputsIn: (body: Bytes) => SampleInputs,
): Promise<Finding[] | null> {
  const { parts, request } = checks;
  const { audits, budget, sweep } = parts;
  if (audits.runningCount >= (budget.isSpent ? 1 : RUNNING_AUDITS_MAX)) return null;
  const pause = (): void => audits.pause(request.version.scope, parts.unixMs());
  const inputs = inputsIn(new Uint8Array(body));
  const charge = budget.open();
  const endsAtMs = sweep.nowMs() + CALL_MS_MAX;
  const calls = new SampleCalls(parts, request, inputs, charge, () => sweep.nowMs() < endsAtMs);
  charge.add(CALL_BYTES + body.length + inputs.count * INPUT_BYTES);
  for (const { old } of samples) charge.add(old.length);
  audits.runningCount++;
  const running = compare(checks, samples, calls).catch((error) => {
    parts.logError(error);
    return null;
  }).finally(() => {
    audits.runningCount--;
    charge.release();
    if (calls.hasFailed) pause();
  });
  const timely = sweep.limit(running, WAIT_MS_MAX).then((findings) => {
    if (findings === null) pause();
    return findings;
  });
  return await unlessMemoryIsShort(parts, timely);
}

async function compare(
  checks: VectorChecks,
  samples: readonly AuditSample[],
  calls: SampleCalls,
): Promise<Finding[] | null> {
  const { markedAtMs } = checks.standing;
  const answers = await calls.ask(samples.map(({ index }) => index));
  if (answers === null) return null;
  const findings = await new SampleJudge(checks, calls).judge(samples, answers, markedAtMs);
  // The doubt may end before anybody asks for these vectors.
  const wrong = samples.filter((_, i) => findings[i].verdict === "different");
  if (wrong.length > 0) await checks.parts.store.delete(wrong.map(({ key }) => key));
  return findings;
}

/** Stops waiting when other hits need the memory in which the request holds its vectors. */
async function unlessMemoryIsShort<Result>(
  { budget, sweep }: CheckParts,
  waiting: Promise<Result>,
): Promise<Result | null> {
  const settled = waiting.then((result) => ({ result }));
  while (!budget.isSpent) {
    const found = await sweep.limit(settled, 0);
    if (found !== null) return found.result;
  }
  return null;
}
