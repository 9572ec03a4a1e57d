// Makes a miss under `soft-ttl` real for the client that got it: its next write to the key starts from an absent key.
import type { CacheRule } from "../../config/cache_rules.ts";
import type { Session } from "../../session.ts";

/** Holders from this number on stand for a user, and those below it for a connection. */
const USERS_FROM = 2 ** 30;

/** Identifies a client in its lease. It is the user where the write may arrive over another connection than the read. */
export function holderOf(session: Session, rule: CacheRule): number {
  if (!rule.isPooled && session.isOneRequest !== true) return session.id % (USERS_FROM - 1) + 1;
  let hash = 0;
  for (const character of session.user) {
    hash = Math.imul(hash ^ character.codePointAt(0)!, 0x01000193);
  }
  return USERS_FROM | hash >>> 2;
}
