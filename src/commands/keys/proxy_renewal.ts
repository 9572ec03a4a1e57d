// The renewal of a TTL by the model proxy. It replaces the handler of PEXPIREAT in its sessions.
import { fromWallMs } from "../../clock.ts";
import { PROXY_RENEWAL_MS_MIN } from "../../limits.ts";
import { record } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";

/** PEXPIREAT key time. It only ever extends an existing TTL, and replies whether it did. */
export function extendExpiry(c: CommandContext): void {
  if (c.findForWrite(1) === 0 || c.expiresAtMs === 0) return c.reply.integer(0);
  const expiresAtMs = Math.min(fromWallMs(c.argSafeInteger(2)), latestExpiryMs(c));
  if (!(expiresAtMs - c.expiresAtMs >= PROXY_RENEWAL_MS_MIN)) return c.reply.integer(0);
  if (c.setExpiry(1, expiresAtMs)) c.reply.integer(1);
}

/** Returns the latest expiry time that `max-age` allows. */
function latestExpiryMs(c: CommandContext): number {
  const { ageEndsAtMs } = record.deadlinesOf(c.shard, c.ref);
  const key = c.argBytes(1);
  const maxAgeMs = c.services.settings.cacheRules.find(key, 0, key.length)?.maxAgeMs ?? 0;
  if (maxAgeMs === 0) return ageEndsAtMs || Infinity;
  // A write would start the age of a key that was stored before its rule.
  return ageEndsAtMs <= c.nowMs + maxAgeMs ? ageEndsAtMs : 0;
}
