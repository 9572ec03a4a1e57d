// The classes of keys for eviction, which follow from a key's name and the cache rules.
import type { CacheRules } from "./cache_rules.ts";
import { isVolatile, NO_EVICTION } from "./eviction_policies.ts";
import { isProxyEntry } from "./model_prefix.ts";

/** The policy decides. A volatile policy evicts the key only if it has a TTL. */
export const ORDINARY_KEY = 0;
/** A declared cache, which a volatile policy evicts even without a TTL. */
export const CACHE_KEY = 1;
/** No policy evicts the key. */
export const PROTECTED_KEY = 2;

/** Returns the class of the key `bytes[start, end)`. */
export function evictionClassOf(
  rules: CacheRules,
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  const evicts = rules.affectsEviction ? rules.find(bytes, start, end)?.evicts : null;
  if (evicts === false) return PROTECTED_KEY;
  return evicts === true || isProxyEntry(bytes, start, end) ? CACHE_KEY : ORDINARY_KEY;
}

/** Returns whether a key is *lasting*, which means that the volatile policies never evict it. */
export function isLastingClass(keyClass: number, hasTtl: boolean): boolean {
  return keyClass === PROTECTED_KEY || keyClass === ORDINARY_KEY && !hasTtl;
}

export function mayEvict(policy: number, keyClass: number, hasTtl: boolean): boolean {
  if (isVolatile(policy)) return !isLastingClass(keyClass, hasTtl);
  return policy !== NO_EVICTION && keyClass !== PROTECTED_KEY;
}
