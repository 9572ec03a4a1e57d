// The versions of a request's model, and the interfaces that check entries against them.
import type { KeySalts } from "../keys/cache_key.ts";
import type { AnswerDescription, Entry, OutputDescription } from "../store/cache_entry.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import type { Scope } from "./scopes.ts";

export interface MarkedScope {
  /** The upstream's URL, as in `--proxy`. */
  readonly base: string;
  readonly scope: Scope;
}

/** It is plain data, because it is sent between workers. */
export interface RequestVersion extends MarkedScope, KeySalts {
  /** It differs after every load, and every change of the declared version, digest or root, even back. */
  readonly epoch: number;
  /** Whether the stored versions could be read, without which no entry may be used. */
  readonly isKnown: boolean;
  readonly mayPoll: boolean;
  /** False for vectors, whose checks tell new weights from a folder that has only moved. */
  readonly followsRoot: boolean;
  /** The latest mark that the request's calls are known to come after, or 0; see `follow()`. */
  markedAtMs: number;
  hasFoundRetired: boolean;
}

export interface VersionedRequest {
  readonly upstream: UpstreamRequest;
  readonly model: string;
  readonly version: RequestVersion;
}

export type AnyEntry = Entry<AnswerDescription | OutputDescription>;

export interface EntryVersions {
  /** Whether a stored entry belongs to the request's versions. */
  accepts(request: VersionedRequest, entry: AnyEntry): boolean;
  /**
   * Learns from the entries of a fresh answer, and adds their versions to their descriptions.
   * Returns false if they must not be stored, because the model has changed during the call.
   * `fingerprint` is the answer's `system_fingerprint`.
   */
  admit(
    request: VersionedRequest,
    entries: readonly AnyEntry[],
    fingerprint?: string,
  ): Promise<boolean>;
  /** Returns false if proof of a change has arrived since the request. */
  isCurrent(request: VersionedRequest): boolean;
}
