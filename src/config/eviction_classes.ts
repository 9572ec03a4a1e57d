// The classes of keys for eviction, which follow from a key's name and the cache rules.
//
// A *declared cache* is a set of keys that a user has said may be lost. Every policy evicts them,
// and `noeviction` evicts nothing else.
import { affectsReads, type CacheRules } from "./cache_rules.ts";
import { isAllKeys, NO_EVICTION } from "./eviction_policies.ts";
import { isProxyEntry } from "./model_prefix.ts";
import { isTableKey } from "./table_prefix.ts";

/** The policy decides. A volatile policy evicts the key only if it has a TTL. */
export const ORDINARY_KEY = 0;
/** The key is in a declared cache. */
export const CACHE_KEY = 1;
/** No policy evicts the key, because a rule says so or it belongs to a table. */
export const PROTECTED_KEY = 2;
/** The key is in a declared cache while it has a TTL, and is otherwise ordinary. */
export const EXPIRING_CACHE_KEY = 3;

/** Returns the class of the key `bytes[start, end)`. */
export function evictionClassOf(
  rules: CacheRules,
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  if (isTableKey(bytes, start, end)) return PROTECTED_KEY;
  const rule = rules.affectsEviction ? rules.find(bytes, start, end) : null;
  if (rule?.evicts === false) return PROTECTED_KEY;
  if (rule?.evicts === true || isProxyEntry(bytes, start, end)) return CACHE_KEY;
  return rule !== null && affectsReads(rule) ? EXPIRING_CACHE_KEY : ORDINARY_KEY;
}

/** Returns whether a key is in a declared cache. */
export function isCacheClass(keyClass: number, hasTtl: boolean): boolean {
  return keyClass === CACHE_KEY || keyClass === EXPIRING_CACHE_KEY && hasTtl;
}

/** Returns whether a key is *lasting*, which means that the volatile policies never evict it. */
export function isLastingClass(keyClass: number, hasTtl: boolean): boolean {
  return keyClass === PROTECTED_KEY || keyClass !== CACHE_KEY && !hasTtl;
}

export function mayEvict(policy: number, keyClass: number, hasTtl: boolean): boolean {
  if (policy === NO_EVICTION) return isCacheClass(keyClass, hasTtl);
  return isAllKeys(policy) ? keyClass !== PROTECTED_KEY : !isLastingClass(keyClass, hasTtl);
}
