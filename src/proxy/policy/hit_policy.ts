// Decides whether a stored entry may answer a request. Every lookup asks here: those of whole answers
// and of a batch's inputs, before a call and during it. An old entry that may hit then also needs a
// warranty; see revalidation/.
import type { AnswerDescription, Entry, OutputDescription } from "../store/cache_entry.ts";
import type { AnyEntry, EntryVersions, VersionedRequest } from "../versions/request_version.ts";
import type { CacheableRequest } from "./cacheable_request.ts";
import { mayBeFragment } from "./listed_answers.ts";
import { acceptsOldAnswer } from "./request_policy.ts";
import { mayBeMispaired } from "./row_index.ts";

export type EntryVerdict =
  | "hit"
  /** The client has asked for a newer answer, or has not accepted an old one about a URL. */
  | "outdated"
  /** Its `max-age` has ended, or the provider has forgotten the ID of its audio. */
  | "expired"
  /** The request has a header by which the answer varies. */
  | "varied"
  /** An earlier release has stored it, and it may be wrong. */
  | "unsound"
  /** It is not of the model's current version. */
  | "retired"
  /** The model server keeps the answer, and the client needs one of its own. */
  | "stateful";

type HitRequest =
  & VersionedRequest
  & Pick<CacheableRequest, "api" | "isListed" | "directives" | "needsOwnState">;

/** Entries that were stored until `discardedAtMs` are being checked, or have failed a check. */
export function judgeEntry(
  versions: Pick<EntryVersions, "accepts">,
  request: HitRequest,
  entry: AnyEntry,
  discardedAtMs: number = -1,
): EntryVerdict {
  const { description } = entry;
  const { maxAgeS } = request.directives;
  if (maxAgeS !== Infinity && Date.now() - description.storedAtMs > maxAgeS * 1000) {
    return "outdated";
  }
  if ((description as AnswerDescription).isAboutUrl && !acceptsOldAnswer(request.directives)) {
    return "outdated";
  }
  // A replay never sends the ID to the provider.
  const { expiresAtMs, variesBy } = description;
  if (expiresAtMs && expiresAtMs <= Date.now() && !request.directives.onlyIfCached) {
    return "expired";
  }
  if (variesBy && request.upstream.headers.some(([name]) => variesBy.includes(name))) {
    return "varied";
  }
  if (isUnsound(request, entry)) return "unsound";
  if (description.storedAtMs <= discardedAtMs || !versions.accepts(request, entry)) {
    return "retired";
  }
  return request.needsOwnState && (description as AnswerDescription).isKept ? "stateful" : "hit";
}

function isUnsound({ api, isListed }: HitRequest, entry: AnyEntry): boolean {
  if (api.list?.kind === "rows") return mayBeMispaired(entry as Entry<OutputDescription>);
  return isListed && mayBeFragment(entry as Entry<AnswerDescription>);
}
