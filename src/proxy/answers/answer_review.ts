// Applies the checks, audits and doubts of retention/ to an embedding that is cached whole.
import { vectorFormat } from "../apis/vector_check.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { inputSize } from "../retention/input_size.ts";
import type { Finding, SampleRole } from "../retention/sample.ts";
import { type SampleCalls, type SampleInputs, wholeInput } from "../retention/sample_calls.ts";
import { chooseSamples } from "../retention/sample_choice.ts";
import { SampleJudge } from "../retention/sample_judge.ts";
import { type AuditSample, runAudit } from "../retention/vector_audit.ts";
import {
  freshSinceMs,
  subjectOf,
  unauditedSinceMs,
  VectorChecks,
} from "../retention/vector_checks.ts";
import type { AnswerDescription, Entry } from "../store/cache_entry.ts";

/** The entry that a call computes again. It is plain data, because it is sent between workers. */
export interface DueVector {
  readonly key: string;
  readonly subject: string;
  readonly role: SampleRole | "replaced";
  /** The request's `vectorFormat()`. */
  readonly format: string;
  /** The `inputSize()` of the request. */
  readonly size: number;
}

/** Decides whether an entry that may need a check or an audit is served, and may audit it first. */
export async function reviewAnswer(
  parts: ProxyParts,
  request: CacheableRequest,
  key: string,
  { body, description: { storedAtMs } }: Entry<AnswerDescription>,
): Promise<"hit" | "audited" | DueVector> {
  const subject = subjectOf(parts, request);
  const checks = await VectorChecks.read(parts, request, subject);
  const size = inputSize(request.body, { start: 0, end: request.body.length });
  const vector = { storedAtMs, size };
  const choose = async (): Promise<DueVector["role"] | undefined> =>
    storedAtMs < freshSinceMs(parts, request)
      ? (await chooseSamples(checks, [vector])).get(vector)
      : undefined;
  let role = await choose();
  let findings: Finding[] | null = null;
  const mayAudit = role === undefined && !request.directives.onlyIfCached &&
    storedAtMs < unauditedSinceMs(parts, request);
  if (mayAudit && parts.audits.draw([vector], request.version.scope).length > 0) {
    const sample: AuditSample = {
      ...vector,
      role: "audit",
      key,
      index: 0,
      old: new Uint8Array(body),
    };
    const inputsIn = (copy: Bytes): SampleInputs => wholeInput(copy, vectorFormat(request));
    findings = await runAudit(checks, [sample], request, inputsIn, parts.sweep.nowMs());
    role = findings?.[0].verdict === "different" ? "replaced" : await choose();
  }
  if (role === undefined) {
    checks.renewer()(key, storedAtMs);
    return findings === null ? "hit" : "audited";
  }
  request.version.markedAtMs = checks.standing.markedAtMs;
  return { key, subject, role, size, format: vectorFormat(request) };
}

/** Compares a call's answer with the entry that was due. Returns whether that stays. */
export async function confirmAnswer(
  calls: SampleCalls,
  { key, subject, role, size }: DueVector,
  old: Entry<AnswerDescription> | null,
  answer: Uint8Array,
): Promise<boolean> {
  if (old === null || role === "replaced") return false;
  const { parts, request } = calls;
  const { storedAtMs } = old.description;
  const checks = await VectorChecks.read(parts, request, subject);
  const sample = { storedAtMs, size, role, index: 0, old: old.body };
  const [finding] = await new SampleJudge(checks, calls).judge(
    [sample],
    [answer],
    request.version.markedAtMs,
  );
  // The answer differs from the old vector, so it is of the model after the mark.
  if (finding.verdict === "different") request.version.markedAtMs = checks.standing.markedAtMs;
  if (!checks.keeps(finding)) return false;
  checks.renewer()(key, storedAtMs);
  return true;
}
