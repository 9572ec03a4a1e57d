// The history of one model's digest, which says whether an entry is of the current one. vLLM's `root`
// counts as a digest.
//
// Answers between two polls that showed different digests may be of either, so they are in no period.
// A list that lacks the model proves nothing, because the server may have restarted empty.
import type { Period, VersionRecord } from "../../process/shared_versions.ts";
import { checksumOf } from "./named_version.ts";
import type { AnyEntry } from "./request_version.ts";
import type { NewRecord } from "./version_records.ts";

/** The version of a model that was deleted through the proxy. */
export const DELETED = "deleted";
const PERIODS_MAX = 64;

export function isOfCurrentDigest(record: VersionRecord, { description }: AnyEntry): boolean {
  const { version } = record;
  const { digest, storedAtMs } = description;
  if (version === DELETED || digest !== undefined && digest !== checksumOf(version)) return false;
  return hadCurrentDigest(record, storedAtMs);
}

/** Whether the model is known to have had its current digest when an entry was stored. */
export function hadCurrentDigest(record: VersionRecord, storedAtMs: number): boolean {
  const { version, changedAtMs, periods = [] } = record;
  return storedAtMs >= changedAtMs ||
    periods.some(([each, fromMs, toMs]) =>
      each === version && fromMs <= storedAtMs && storedAtMs <= toMs
    );
}

export function firstDigest(
  identity: Pick<NewRecord, "id" | "upstream" | "server">,
  model: string,
  version: string,
): NewRecord {
  return { ...identity, model, version, source: "digest", changedAtMs: 0, first: version };
}

/** `polledAtMs` is the start of the last poll before the change. */
export function withDigest(old: VersionRecord, version: string, polledAtMs: number): NewRecord {
  const listed = { ...old, listedAtMs: undefined, expiresAtMs: undefined };
  if (version === old.version) return listed;
  const nowMs = Date.now();
  let periods = old.periods ?? [];
  if (old.version !== DELETED) {
    periods = joined(periods, [old.version, old.changedAtMs, old.listedAtMs ?? polledAtMs]);
  } else if (periods.at(-1)?.[0] === version) {
    periods = joined(periods, [version, 0, nowMs]);
  }
  return { ...listed, version, changedAtMs: nowMs, periods: periods.slice(-PERIODS_MAX) };
}

/** Appends a period, or extends the last one if it has the same digest and reaches the new one. */
function joined(periods: readonly Period[], added: Period): Period[] {
  const [digest, fromMs, toMs] = added;
  const last = periods.at(-1);
  if (last?.[0] !== digest || last[2] < fromMs) return [...periods, added];
  return periods.with(-1, [digest, last[1], Math.max(last[2], toMs)]);
}
