// Decides when audits also draw young vectors.
//
// An audit may meet a faulty deployment, whose vectors then replace right ones. They would outlast a
// rollback by `--proxy-revalidate`, so a mismatch in an audit begins a watch. It is stored with the
// scope's mark, and lasts until that period has passed without a new one.
import type { MarkedScope, VectorMarks } from "../versions/request_version.ts";
import type { CheckParts } from "./check_parts.ts";
import type { Finding } from "./sample.ts";

const AGE_MS_MIN = 60_000;
const AGE_MS_MAX = 3_600_000;
/** The age grows while mismatches go on, or unequal replicas would empty the cache every minute. */
const AGE_PER_WATCHED_TIME = 1 / 4;

/** Returns the Unix time at which the watch of these mismatches' mark has begun, or 0 for none. */
export function watchStartAfter(
  mismatches: readonly Finding[],
  { versions: { marks }, retention, unixMs }: CheckParts,
  scope: MarkedScope,
): number {
  const startMs = marks.watchStartOf(scope);
  if (startMs > 0 && unixMs() - marks.timeOf(scope) < retention.revalidateMs) return startMs;
  return mismatches.some(({ role }) => role === "audit") ? unixMs() : 0;
}

/** Returns the age from which a scope with a recent mark is audited, or Infinity without a watch. */
export function watchedAgeMs(marks: VectorMarks, scope: MarkedScope): number {
  const startMs = marks.watchStartOf(scope);
  if (startMs === 0) return Infinity;
  const ageMs = (marks.timeOf(scope) - startMs) * AGE_PER_WATCHED_TIME;
  return Math.min(AGE_MS_MAX, Math.max(AGE_MS_MIN, ageMs));
}
