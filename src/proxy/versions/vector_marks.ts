// The stored marks of mismatches and updates, and the doubts and retirements of the entries before them.
//
// Each is a version record, so it survives eviction and a full store. Each of a subject's times has
// a record of its own, so that no node can undo a retirement by ending the same doubt.
import { doubtOf, type VectorState, type VersionRecord } from "../../process/shared_versions.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import { shortened } from "./named_version.ts";
import type { MarkedScope, RequestVersion, VersionedRequest } from "./request_version.ts";
import { type NewRecord, timeAfter, type VersionRecords } from "./version_records.ts";

/** Unix times, or 0. The first is the scope's, and the others the subject's. */
export interface Marks {
  readonly markedAtMs: number;
  /** The start of the last doubt, which has ended if `clearedUntilMs` is as late. */
  readonly doubtedAtMs: number;
  readonly clearedUntilMs: number;
  readonly retiredUntilMs: number;
}

const SUBJECT_TIMES = [
  ["doubted", "doubtedAtMs"],
  ["cleared", "clearedUntilMs"],
  ["retired", "retiredUntilMs"],
] as const;
/** Further scopes share the mark of their upstream. */
const MARKS_MAX = 2048;
/** Instead of further records for subjects, a mark puts all vectors of its scope in doubt. */
const SUBJECT_RECORDS_MAX = 4096;
/** A subject ends with hashes. */
const SUBJECT_ID_LENGTH = 32;

export class VectorMarks {
  constructor(readonly records: VersionRecords, readonly retentionMs: number) {}

  /** An object that is replaced whenever a mark may have changed. */
  get revision(): unknown {
    return this.records.byId;
  }

  /** Returns 0 without a mark. */
  timeOf(scope: MarkedScope): number {
    return this.#find(scope)?.changedAtMs ?? 0;
  }

  /** Notes that all of a request's answers are known to be of the model after the latest mark. */
  follow(version: RequestVersion): void {
    version.markedAtMs = this.timeOf(version);
  }

  of(scope: MarkedScope, subject: string): Marks {
    const { byId } = this.records;
    const mark = this.#find(scope);
    const timeOf = (state: VectorState): number =>
      byId.size === 0 ? 0 : byId.get(subjectIdOf(subject, state))?.ruledUntilMs ?? 0;
    return {
      markedAtMs: mark?.changedAtMs ?? 0,
      doubtedAtMs: Math.max(timeOf("doubted"), this.#scopeDoubtOf(scope)),
      clearedUntilMs: timeOf("cleared"),
      retiredUntilMs: timeOf("retired"),
    };
  }

  /** Saves the times that are later than the known ones. A new mark waits until all nodes have it. */
  async save({ version, model }: VersionedRequest, subject: string, marks: Marks): Promise<void> {
    const { records, retentionMs } = this;
    const known = this.of(version, subject);
    const shared = { upstream: version.base, model: shortened(model), source: "answers" } as const;
    const changed: NewRecord[] = [];
    let doubtedUntilMs = 0;
    for (const [state, field] of SUBJECT_TIMES) {
      const ruledUntilMs = marks[field];
      if (ruledUntilMs <= known[field]) continue;
      const id = subjectIdOf(subject, state);
      // Vectors in doubt are not renewed, so they expire first.
      const expiresAtMs = timeAfter(ruledUntilMs) + retentionMs;
      if (records.byId.has(id) || records.count((it) => !!it.ruledUntilMs) < SUBJECT_RECORDS_MAX) {
        changed.push({ ...shared, id, version: state, changedAtMs: 0, ruledUntilMs, expiresAtMs });
      } else if (ruledUntilMs > known.doubtedAtMs) doubtedUntilMs = ruledUntilMs;
    }
    const hasMark = marks.markedAtMs > known.markedAtMs || doubtedUntilMs > 0;
    if (hasMark) {
      const own = idOf(version.scope.id);
      const hasRoom = records.byId.has(own) || records.count((it) => !!it.mismatches) < MARKS_MAX;
      const changedAtMs = Math.max(marks.markedAtMs, known.markedAtMs);
      changed.unshift({
        ...shared,
        ...hasRoom ? { id: own } : { id: idOf(version.base), model: "*" },
        version: "unknown",
        changedAtMs,
        mismatches: [],
        doubtedUntilMs: doubtedUntilMs || this.#scopeDoubtOf(version),
        expiresAtMs: changedAtMs + retentionMs,
      });
    }
    if (changed.length > 0) await records.parts.sweep.limit(records.save(changed), HOLD_MS);
    if (hasMark) await records.untilKnown();
  }

  /**
   * Ends the warranties of all of these upstreams' entries, even young ones. Waits until all nodes
   * know.
   */
  async markUpstreams(bases: readonly string[]): Promise<void> {
    const { records, retentionMs } = this;
    await records.publish(bases.map((upstream) => {
      const id = idOf(upstream);
      const old = records.byId.get(id);
      const changedAtMs = timeAfter(old?.changedAtMs);
      const times = {
        changedAtMs,
        doubtedUntilMs: doubtOf(old),
        expiresAtMs: changedAtMs + retentionMs,
      };
      return {
        id,
        upstream,
        model: "*",
        version: "unknown",
        source: "answers",
        mismatches: [],
        ...times,
      };
    }));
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

function subjectIdOf(subject: string, state: VectorState): string {
  return `${subject.slice(-SUBJECT_ID_LENGTH)} ${state} vectors`;
}
