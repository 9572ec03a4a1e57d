// The reply limit, for handlers whose arguments can repeat a value any number of times. The engine
// checks a reply only when it is complete, which is too late for such handlers.
import { atomicReplyTooLarge } from "../../protocol/error_replies.ts";
import type { CommandContext } from "./context.ts";

export function isReplyTooLarge({ reply: { out }, services }: CommandContext): boolean {
  return out.segmentBytes > 0 && out.segmentBytes > services.settings.atomicReplyBytesMax;
}

/**
 * Replaces the running command's reply with a TOOLARGE error. If the caller holds a lock, the
 * discarded reply must not contain pinned values.
 */
export function failReplyTooLarge({ reply, services }: CommandContext): void {
  reply.rewind();
  reply.error(atomicReplyTooLarge(services.settings));
}

/**
 * Replaces a read's reply with a TOOLARGE error once the lock is released. A lock-free read is
 * first run again under the lock, because it may have been run in a group with other reads.
 */
export function failReadTooLarge(c: CommandContext): void {
  if (c.isLocked) c.afterUnlock = () => failReplyTooLarge(c);
  else c.needsLock = true;
}
