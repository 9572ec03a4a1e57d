// Computes a key's deadlines after a write, from its cache rule and from what the write did.
import type { CacheRule } from "../../config/cache_rules.ts";
import type { Deadlines } from "../../store/store.ts";

/** What a write did to a key, in ascending order of precedence. */
export const UNTOUCHED = 0;
export const TTL_CHANGED = 1;
export const MODIFIED = 2;
export const REPLACED = 3;
/** The key now holds the value of another key, by RENAME, MOVE or COPY. */
export const TRANSFERRED = 4;

export const NO_DEADLINES: Deadlines = { expiresAtMs: 0, softEndsAtMs: 0, ageEndsAtMs: 0 };

/**
 * Returns a key's deadlines after a write. `before` holds the key's earlier deadlines, or those of
 * the source key if the value was TRANSFERRED. `current` holds the deadlines that the command has
 * left in the record.
 */
export function deadlinesAfter(
  change: number,
  rule: CacheRule | null,
  before: Deadlines,
  current: Deadlines,
  nowMs: number,
): Deadlines {
  const maxAgeMs = rule?.maxAgeMs ?? 0, softTtlMs = rule?.softTtlMs ?? 0;
  const ageEndsAtMs = earliest(
    change === REPLACED ? 0 : before.ageEndsAtMs,
    maxAgeMs === 0 ? 0 : nowMs + maxAgeMs,
  );
  const fromRule = softTtlMs === 0 ? 0 : nowMs + softTtlMs;
  const isExplicit = current.softEndsAtMs !== 0 && current.softEndsAtMs !== before.softEndsAtMs;
  const softEndsAtMs = isExplicit
    ? current.softEndsAtMs
    : change === REPLACED
    ? fromRule || current.softEndsAtMs
    : change === MODIFIED
    ? fromRule || before.softEndsAtMs
    : before.softEndsAtMs || fromRule;
  return { expiresAtMs: limitExpiry(before, current, ageEndsAtMs), softEndsAtMs, ageEndsAtMs };
}

/**
 * Returns the expiry time, capped by the `max-age` deadline `ageEndsAtMs`.
 *
 * A key without a TTL of its own expires exactly at the deadline, and one whose TTL was capped a
 * millisecond earlier. A later write with KEEPTTL can thus tell them apart. It extends only the
 * first kind, so no key outlives the TTL that its client set.
 */
function limitExpiry(before: Deadlines, current: Deadlines, ageEndsAtMs: number): number {
  const isImposed = current.expiresAtMs === before.ageEndsAtMs &&
    current.expiresAtMs === before.expiresAtMs;
  if (current.expiresAtMs === 0 || isImposed) return ageEndsAtMs;
  return ageEndsAtMs === 0 ? current.expiresAtMs : Math.min(current.expiresAtMs, ageEndsAtMs - 1);
}

function earliest(a: number, b: number): number {
  return a === 0 || b === 0 ? a || b : Math.min(a, b);
}
