// The objects of one worker that the model versions need.
import type { CacheKeys } from "../keys/cache_key.ts";
import type { ProxyLog } from "../outcomes/proxy_log.ts";
import type { Sweep } from "../resources/sweep.ts";
import type { EntryStore } from "../store/entry_store.ts";
import type { Upstream } from "../upstream/upstream.ts";

export interface VersionParts {
  readonly store: EntryStore;
  readonly upstream: Upstream;
  readonly keys: CacheKeys;
  readonly sweep: Sweep;
  readonly log: ProxyLog;
}
