// The reply limit, for handlers whose arguments can repeat a value any number of times. The engine
// checks a reply only when it is complete, which is too late for such handlers.
import { atomicReplyTooLarge } from "../../protocol/error_replies.ts";
import type { CommandContext } from "./context.ts";

export function isReplyTooLarge({ reply: { out }, services }: CommandContext): boolean {
  return out.segmentBytes > 0 && out.segmentBytes > services.settings.atomicReplyBytesMax;
}

/**
 * Replaces the running command's reply with `TOOLARGE`. Under a lock the reply must have no pinned
 * values.
 */
export function failReplyTooLarge({ reply, services }: CommandContext): void {
  reply.rewind();
  reply.error(atomicReplyTooLarge(services.settings));
}

/**
 * Like `failReplyTooLarge()`, for a read. A lock-free read may be one of a group, so it first runs
 * again alone under the lock.
 */
export function failReadTooLarge(c: CommandContext): void {
  if (c.isLocked) c.afterUnlock = () => failReplyTooLarge(c);
  else c.needsLock = true;
}
