// The objects that one worker's proxy components share.
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { StoringParts } from "../policy/storing_policy.ts";
import type { SharedSet } from "../resources/shared_set.ts";
import type { CheckParts } from "../revalidation/check_parts.ts";
import type { RecentWidths } from "../revalidation/recent_widths.ts";

export interface ProxyParts extends CheckParts, StoringParts {
  readonly widths: RecentWidths;
  /** Checksums of the paths and models whose last answer to a batch had an unexpected shape. */
  readonly unsplitEndpoints: Set<number>;
  /** The first key of each recent call whose answer was stored. */
  readonly storedKeys: SharedSet;
  /** Whether hits report no usage, and name the saved tokens in a header instead. */
  readonly zeroesHitUsage: boolean;
  /** How long a call continues while nobody waits for it, so that a retry can use its answer. */
  readonly graceMs: number;
  /** Whether a request may be waiting for the model server of this URL to start its answer. */
  hasOtherWork(url: string): boolean;
  /** Returns the reason why a request has found no entry. */
  explain(request: CacheableRequest): string;
}
