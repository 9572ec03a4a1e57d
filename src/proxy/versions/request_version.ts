// The versions of a request's model, and the interfaces that check entries against them.
import type { VectorState } from "../../process/shared_versions.ts";
import type { KeySalts } from "../keys/cache_key.ts";
import type { AnswerDescription, Entry, OutputDescription } from "../store/cache_entry.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import type { Scope } from "./recent_labels.ts";

export interface MarkedScope {
  /** The upstream's URL, as in `--proxy`. */
  readonly base: string;
  readonly scope: Scope;
}

/** It is plain data, because it is sent between workers. */
export interface RequestVersion extends MarkedScope, KeySalts {
  /** It differs after every load, and every change of the declared version or digest, even back. */
  readonly epoch: number;
  /** Whether the stored versions could be read, without which no entry may be used. */
  readonly isKnown: boolean;
  readonly mayPoll: boolean;
  /** The latest mark that the request's calls are known to come after, or 0. */
  markedAtMs: number;
  hasFoundRetired: boolean;
  /** The labels of the suspended entries that the request has found. */
  suspendedLabels: readonly number[];
}

export interface VersionedRequest {
  readonly upstream: UpstreamRequest;
  readonly model: string;
  readonly version: RequestVersion;
}

export type AnyEntry = Entry<AnswerDescription | OutputDescription>;

export interface EntryVersions {
  readonly marks: VectorMarks;
  /** Whether a stored entry belongs to the request's versions. */
  accepts(request: VersionedRequest, entry: AnyEntry): boolean;
  /**
   * Learns from the entries of a fresh answer, and adds their versions to their descriptions.
   * Returns false if they must not be stored, because the model has changed during the call.
   */
  admit(
    request: VersionedRequest,
    entries: readonly AnyEntry[],
    sentAtMs: number,
  ): Promise<boolean>;
  /** Returns false if proof of a change has arrived since the request. */
  isCurrent(request: VersionedRequest): boolean;
  /** Whether most recent answers have named another version than this entry. */
  isMinority(request: VersionedRequest, entry: AnyEntry): boolean;
}

/** What the marks say about the vectors of one subject. All are Unix times, or 0. */
export interface Standing {
  readonly markedAtMs: number;
  /** The start of the last doubt, which may have ended. */
  readonly doubtedAtMs: number;
  readonly clearedUntilMs: number;
  readonly retiredUntilMs: number;
  /** The vectors that were stored until then are retired or in doubt. */
  readonly distrustedUntilMs: number;
}

/** A decision about the earlier vectors of a subject: one set of parameters within a scope. */
export interface Ruling {
  readonly subject: string;
  readonly state: VectorState;
}

/** A mark is the Unix time at which a cached vector of a scope has differed from the model's. */
export interface VectorMarks {
  /** Returns 0 without a mark. */
  timeOf(scope: MarkedScope): number;
  /** Returns the `watchedSinceMs` of the last mark, or 0; see rollback_watch.ts. */
  watchStartOf(scope: MarkedScope): number;
  standingOf(scope: MarkedScope, subject: string): Standing;
  /** Sets a mark for a vector of this time, with a ruling up to it. Resolves when all nodes know. */
  add(
    request: VersionedRequest,
    storedAtMs: number,
    ruling: Ruling | null,
    watchedSinceMs?: number,
  ): Promise<void>;
  /** Applies a ruling to the vectors up to the time of an existing mark. */
  rule(request: VersionedRequest, ruling: Ruling, untilMs: number): Promise<void>;
}
