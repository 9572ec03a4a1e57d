// The marks of mismatches, and the rulings on the vectors before them.
//
// A mark applies to a scope: its earlier vectors need a new check, and its running calls store
// nothing. A ruling applies only to the parameters that have shown the mismatch.
//
// Each is a version record, so it survives eviction and a full store. Each state has a record of its
// own, so that no node can undo a retirement by ending the same doubt.
import { doubtOf, type VectorState, type VersionRecord } from "../../process/shared_versions.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import { shortened } from "./named_version.ts";
import type {
  MarkedScope,
  Ruling,
  Standing,
  VectorMarks,
  VersionedRequest,
} from "./request_version.ts";
import { type NewRecord, timeAfter, type VersionRecords } from "./version_records.ts";

/** Further scopes share the mark of their upstream. */
const MARKS_MAX = 2048;
/** Instead of further rulings, a mark puts all vectors of its scope in doubt. */
const RULINGS_MAX = 4096;
/** A subject ends with a hash in hexadecimal. */
const SUBJECT_ID_LENGTH = 32;

export class RecordedMarks implements VectorMarks {
  constructor(readonly records: VersionRecords, readonly retentionMs: number) {}

  timeOf(scope: MarkedScope): number {
    return this.#find(scope)?.changedAtMs ?? 0;
  }

  watchStartOf(scope: MarkedScope): number {
    return this.#find(scope)?.watchedSinceMs ?? 0;
  }

  standingOf(scope: MarkedScope, subject: string): Standing {
    const { byId } = this.records;
    const timeOf = (state: VectorState): number =>
      byId.size === 0 ? 0 : byId.get(rulingIdOf({ subject, state }))?.ruledUntilMs ?? 0;
    const doubtedAtMs = Math.max(timeOf("doubted"), this.#scopeDoubtOf(scope));
    const clearedUntilMs = timeOf("cleared");
    const retiredUntilMs = timeOf("retired");
    return {
      markedAtMs: this.timeOf(scope),
      doubtedAtMs,
      clearedUntilMs,
      retiredUntilMs,
      distrustedUntilMs: Math.max(retiredUntilMs, doubtedAtMs > clearedUntilMs ? doubtedAtMs : 0),
    };
  }

  async add(
    request: VersionedRequest,
    storedAtMs: number,
    ruling: Ruling | null,
    watchedSinceMs: number = this.watchStartOf(request.version),
  ): Promise<void> {
    const { records } = this;
    const { version, model } = request;
    const own = idOf(version.scope.id);
    const hasRoom = records.byId.has(own) || records.count((it) => !!it.mismatches) < MARKS_MAX;
    const changedAtMs = timeAfter(Math.max(storedAtMs - 1, this.timeOf(version)));
    const ruled = ruling && this.#recordOf(request, ruling, changedAtMs);
    const mark: NewRecord = {
      id: hasRoom ? own : idOf(version.base),
      upstream: version.base,
      model: hasRoom ? shortened(model) : "*",
      version: "unknown",
      source: "answers",
      changedAtMs,
      mismatches: [storedAtMs],
      doubtedUntilMs: ruling && !ruled ? changedAtMs : this.#scopeDoubtOf(version),
      watchedSinceMs,
      expiresAtMs: changedAtMs + this.retentionMs,
    };
    await records.parts.sweep.limit(records.save(ruled ? [mark, ruled] : [mark]), HOLD_MS);
    await records.untilKnown();
  }

  async rule(request: VersionedRequest, ruling: Ruling, untilMs: number): Promise<void> {
    const ruled = this.#recordOf(request, ruling, untilMs);
    if (ruled !== null) await this.records.parts.sweep.limit(this.records.save([ruled]), HOLD_MS);
    else if (ruling.state === "doubted") await this.add(request, untilMs, ruling);
  }

  /** Returns null if there are too many. */
  #recordOf(
    { version, model }: VersionedRequest,
    ruling: Ruling,
    untilMs: number,
  ): NewRecord | null {
    const { records } = this;
    const id = rulingIdOf(ruling);
    if (!records.byId.has(id) && records.count((it) => !!it.ruledUntilMs) >= RULINGS_MAX) {
      return null;
    }
    return {
      id,
      upstream: version.base,
      model: shortened(model),
      version: ruling.state,
      source: "answers",
      changedAtMs: 0,
      ruledUntilMs: untilMs,
      // Vectors in doubt are not renewed, so they expire first.
      expiresAtMs: timeAfter(untilMs) + this.retentionMs,
    };
  }

  #scopeDoubtOf({ scope, base }: MarkedScope): number {
    const { byId } = this.records;
    if (byId.size === 0) return 0;
    const atMs = Math.max(doubtOf(byId.get(idOf(scope.id))), doubtOf(byId.get(idOf(base))));
    return atMs > 0 && atMs + this.retentionMs > Date.now() ? atMs : 0;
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

function rulingIdOf({ subject, state }: Ruling): string {
  return `${subject.slice(-SUBJECT_ID_LENGTH)} ${state} vectors`;
}
