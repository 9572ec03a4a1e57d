// The eviction policy of a server whose settings name none.
//
// Keys without a TTL are evicted only if another setting has declared the whole server a cache.
import type { EvictionPolicy } from "./eviction_policies.ts";
import type { FlagValues } from "./flags.ts";

export interface PolicyChoice {
  readonly policy: EvictionPolicy;
  /** Follows the policy's name in the server log. */
  readonly reason: string;
}

/** `redisDirective` is a directive of the config file that only Redis has, or null. */
export function defaultPolicy(
  { diskCacheBytes, isPersistent, cluster }: FlagValues,
  redisDirective: string | null,
): PolicyChoice {
  if (diskCacheBytes > 0) return { policy: "allkeys-lru", reason: "because the disk cache is on" };
  if (redisDirective !== null) {
    const reason = `as in Redis, because the config file has Redis's directive ${redisDirective}`;
    return { policy: "noeviction", reason };
  }
  if (!isPersistent && cluster === null) {
    return { policy: "allkeys-lru", reason: "because persistence is off" };
  }
  return { policy: "volatile-lru", reason: "the default" };
}
