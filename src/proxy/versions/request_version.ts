// The versions of a request's model, and the interface that checks entries against them.
import type { AnswerDescription, Entry, OutputDescription } from "../cache_entry.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import type { Scope } from "./answer_runs.ts";

/** It is plain data, because it is sent between workers. */
export interface RequestVersion {
  /** The upstream's URL, as in `--proxy`. */
  readonly base: string;
  readonly scope: Scope;
  /** The texts that the keys cover: for the declared version and digest, and for the named one. */
  readonly salt: string;
  readonly namedSalt: string;
  /** It differs after every change of the declared version or digest, even back. */
  readonly epoch: number;
  /** The checksum of the version that entries have to name, or 0. */
  readonly named: number;
  /** Whether the stored versions could be read, without which no entry may be used. */
  readonly isKnown: boolean;
  readonly mayPoll: boolean;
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
   */
  admit(request: VersionedRequest, entries: readonly AnyEntry[]): Promise<boolean>;
}
