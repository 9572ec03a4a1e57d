// The names and numbers of the eviction policies.

/** The policy names. A policy's index is its number in the shared settings. */
export const EVICTION_POLICIES = [
  "noeviction",
  "allkeys-lru",
  "volatile-lru",
  "allkeys-lfu",
  "volatile-lfu",
  "allkeys-random",
  "volatile-random",
  "volatile-ttl",
  "allkeys-sieve",
] as const;
export type EvictionPolicy = typeof EVICTION_POLICIES[number];

/** Evicts only the declared caches, by LRU. See `eviction_classes.ts`. */
export const NO_EVICTION = 0;
export const ALLKEYS_LRU = 1;
const VOLATILE_LRU = 2;
const ALLKEYS_LFU = 3;
const VOLATILE_LFU = 4;
export const ALLKEYS_RANDOM = 5;
export const VOLATILE_RANDOM = 6;
export const VOLATILE_TTL = 7;
export const ALLKEYS_SIEVE = 8;

/**
 * The admission filters, by number. TinyLFU admits a key only if it is used more than the victim.
 */
export const ADMISSIONS = ["none", "tinylfu"] as const;

/**
 * The default of `lfu-log-factor`, and the `lfu-decay-time` that adapts to the cache's turnover.
 */
export const LFU_LOG_FACTOR_START = 1;
export const LFU_DECAY_BY_TURNOVER = -1;
/** How the adaptive decay time is written in settings. */
export const LFU_DECAY_AUTO = "auto";

/**
 * The kinds of access data in the 16 bits of each index slot: last access time, frequency, or a
 * visited bit.
 */
export const BY_RECENCY = 0;
export const BY_FREQUENCY = 1;
export const BY_VISITS = 2;
/** LRU with admission: the last access time, and whether the key was accessed after insertion. */
export const BY_SEGMENT = 3;

/** Returns the kind of access data that a policy needs. `isAdmitting` is `usesAdmission()`. */
export function clockKindOf(policy: number, isAdmitting: boolean): number {
  if (isAdmitting && isLru(policy)) return BY_SEGMENT;
  if (policy === ALLKEYS_LFU || policy === VOLATILE_LFU) return BY_FREQUENCY;
  return policy === ALLKEYS_SIEVE ? BY_VISITS : BY_RECENCY;
}

/** Returns whether the admission filter applies. It does not with volatile-ttl. */
export function usesAdmission(policy: number, admission: number): boolean {
  return admission !== 0 && policy !== VOLATILE_TTL;
}

export function isLru(policy: number): boolean {
  return policy === NO_EVICTION || policy === ALLKEYS_LRU || policy === VOLATILE_LRU;
}

/** Returns whether a policy evicts every key that no cache rule protects. */
export function isAllKeys(policy: number): boolean {
  return policy === ALLKEYS_LRU || policy === ALLKEYS_LFU || policy === ALLKEYS_RANDOM ||
    policy === ALLKEYS_SIEVE;
}

/** Returns why the disk cache cannot work with this policy and admission filter, or null. */
export function diskCacheConflict(policy: string, admission: string): string | null {
  if (admission !== "none") {
    return "a filter that rejects new keys would keep them from the disk too";
  }
  return policy === "allkeys-lru" || policy === "allkeys-lfu"
    ? null
    : "it needs allkeys-lru or allkeys-lfu, because any value on disk is evicted in time";
}
