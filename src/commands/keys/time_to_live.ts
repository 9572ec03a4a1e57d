// Replies for TTL and related commands, with Redis's rounding.
import { INT64_MAX } from "../../bytes/number_format.ts";
import type { CommandContext } from "../context/context.ts";

/** Replies with the current key's TTL in units of `msPerUnit`, or −1 if it has none. */
export function replyTtl(c: CommandContext, msPerUnit: number): void {
  const { expiresAtMs } = c;
  if (expiresAtMs === 0) return c.reply.integer(-1);
  const leftMs = Math.max(0, expiresAtMs - c.nowMs);
  replyTime(c, Math.floor((leftMs + msPerUnit / 2) / msPerUnit));
}

/** Replies with a time as an integer, which may exceed 2^53. */
export function replyTime(c: CommandContext, number: number): void {
  if (Number.isSafeInteger(number)) c.reply.integer(number);
  // NaN can only come from a torn lock-free read, whose reply is discarded.
  else c.reply.bigInteger(number >= 2 ** 63 ? INT64_MAX : number > 0 ? BigInt(number) : 0n);
}
