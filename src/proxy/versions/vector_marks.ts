// The times at which a scope's vectors last failed a check. Earlier vectors and checks do not count.
//
// A mark is a version record, so it survives eviction, a full store and simultaneous writes.
import type { VersionRecord } from "../../process/shared_versions.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import { shortened } from "./named_version.ts";
import type { MarkedScope, VectorMarks, VersionedRequest } from "./request_version.ts";
import { timeAfter, type VersionRecords } from "./version_records.ts";

/** Further scopes share the mark of their upstream. */
const MARKS_MAX = 2048;
const MISMATCHES_MAX = 16;

export class RecordedMarks implements VectorMarks {
  constructor(readonly records: VersionRecords, readonly retentionMs: number) {}

  timeOf(scope: MarkedScope): number {
    return this.#find(scope)?.changedAtMs ?? 0;
  }

  mismatchesOf(scope: MarkedScope): readonly number[] {
    return this.#find(scope)?.mismatches ?? [];
  }

  async add({ version, model }: VersionedRequest, storedAtMs: readonly number[]): Promise<void> {
    const { records } = this;
    const own = idOf(version.scope.id);
    const hasRoom = records.byId.has(own) || records.count((it) => !!it.mismatches) < MARKS_MAX;
    const changedAtMs = timeAfter(
      storedAtMs.reduce((a, b) => Math.max(a, b - 1), this.timeOf(version)),
    );
    const saving = records.save([{
      id: hasRoom ? own : idOf(version.base),
      upstream: version.base,
      model: hasRoom ? shortened(model) : "*",
      version: "unknown",
      source: "answers",
      changedAtMs,
      mismatches: [...this.mismatchesOf(version), ...storedAtMs].slice(-MISMATCHES_MAX),
      expiresAtMs: changedAtMs + this.retentionMs,
    }]);
    await records.parts.sweep.limit(saving, HOLD_MS);
    await records.untilKnown();
  }

  #find({ scope, base }: MarkedScope): VersionRecord | undefined {
    const { byId } = this.records;
    if (byId.size === 0) return undefined;
    const own = byId.get(idOf(scope.id));
    const shared = byId.get(idOf(base));
    return own === undefined || shared && shared.changedAtMs > own.changedAtMs ? shared : own;
  }
}

/** The ID of a digest has the same form, but no name in Ollama has a space. */
function idOf(owner: string): string {
  return `${owner} old vectors`;
}
