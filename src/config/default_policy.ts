// The eviction policy of a server whose settings name none.
//
// Keys outside the declared caches are evicted only if another setting makes the whole server a cache.
import type { EvictionPolicy } from "./eviction_policies.ts";
import type { FlagValues } from "./flags.ts";

export interface PolicyChoice {
  readonly policy: EvictionPolicy;
  /** Follows the policy's name in the server log. */
  readonly reason: string;
}

/** `redisDirective` is a directive of the config file that only Redis has, or null. */
export function defaultPolicy(
  { diskCacheBytes, isPersistent, cluster, defaultTtlS }: FlagValues,
  redisDirective: string | null,
): PolicyChoice {
  if (redisDirective !== null) {
    const reason = `as in Redis, because the config file has Redis's directive ${redisDirective}`;
    return { policy: "noeviction", reason };
  }
  if (diskCacheBytes > 0) return { policy: "allkeys-lru", reason: "because the disk cache is on" };
  if (!isPersistent && cluster === null) {
    return { policy: "allkeys-lru", reason: "because persistence is off" };
  }
  if (defaultTtlS > 0) return { policy: "volatile-lru", reason: "because of the default TTL" };
  return { policy: "noeviction", reason: "the default" };
}
