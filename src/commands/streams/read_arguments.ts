// Argument parsing and reply headers shared by XREAD and XREADGROUP.
import type { CommandContext } from "../context/context.ts";
import { SYNTAX, TIMEOUT_NEGATIVE } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import * as errors from "./stream_errors.ts";

/** The number of values that each option takes, so that the key spec can skip them. */
export const READ_OPTIONS = { COUNT: 1, BLOCK: 1, CLAIM: 1, GROUP: 2 };

export interface ReadArguments {
  /** The maximum number of entries per stream. */
  readonly countMax: number;
  /** The BLOCK timeout: 0 to wait forever, −1 not to block. */
  readonly blockMs: number;
  /** With CLAIM, the idle time after which pending entries are delivered again. Otherwise −1. */
  readonly claimIdleMs: number;
  readonly noAck: boolean;
  /** The argument index of the group name, which the consumer name follows. 0 without GROUP. */
  readonly groupIndex: number;
  /** The argument index of the first key. */
  readonly firstKey: number;
  /** The number of keys. As many IDs follow them. */
  readonly streams: number;
}

/** Parses the options. Returns null after replying with an error. */
export function readArguments(c: CommandContext, command: string): ReadArguments | null {
  const { argCount } = c, hasGroup = command === "xreadgroup";
  let countMax = 0, blockMs = -1, claimIdleMs = -1, noAck = false, groupIndex = 0;
  for (let i = 1; i < argCount; i++) {
    const more = argCount - 1 - i;
    if (c.argIs(i, "BLOCK") && more > 0) {
      blockMs = argPosition(c, ++i);
      if (blockMs !== blockMs) return c.fail(errors.BLOCK_NO_INTEGER, null);
      if (blockMs < 0) return c.fail(TIMEOUT_NEGATIVE, null);
    } else if (c.argIs(i, "CLAIM") && more > 0) {
      if (!hasGroup) return c.fail(errors.CLAIM_OF_XREAD, null);
      claimIdleMs = argPosition(c, ++i);
      if (claimIdleMs !== claimIdleMs) return c.fail(errors.CLAIM_NO_INTEGER, null);
      if (claimIdleMs < 0) return c.fail(errors.CLAIM_NEGATIVE, null);
    } else if (c.argIs(i, "COUNT") && more > 0) {
      countMax = argPosition(c, ++i);
      if (countMax !== countMax) return c.failNotInteger(), null;
    } else if (c.argIs(i, "STREAMS") && more > 0) {
      if (more % 2 !== 0) return c.fail(errors.unbalanced(command), null);
      if (hasGroup && groupIndex === 0) return c.fail(errors.NO_GROUP_OPTION, null);
      const streams = more / 2, firstKey = i + 1;
      countMax = countMax <= 0 ? Infinity : countMax;
      return { countMax, blockMs, claimIdleMs, noAck, groupIndex, firstKey, streams };
    } else if (c.argIs(i, "GROUP") && more >= 2) {
      if (!hasGroup) return c.fail(errors.GROUP_OF_XREAD, null);
      groupIndex = i + 1;
      i += 2;
    } else if (c.argIs(i, "NOACK")) {
      if (!hasGroup) return c.fail(errors.NOACK_OF_XREAD, null);
      noAck = true;
    } else return c.fail(SYNTAX, null);
  }
  return c.fail(SYNTAX, null);
}

/** Starts a reply for `count` streams: a map, or in RESP2 an array of pairs. */
export function replyStreams(c: CommandContext, count: number): void {
  if (hasMaps(c)) c.reply.map(count);
  else c.reply.array(count);
}

/** Writes one stream's key. The caller writes its entries next. */
export function replyStreamKey(c: CommandContext, keyIndex: number): void {
  if (!hasMaps(c)) c.reply.array(2);
  c.reply.bulk(c.bytes, c.argStart(keyIndex), c.argEnd(keyIndex));
}

function hasMaps({ session, reply }: CommandContext): boolean {
  return reply.isResp3 ?? (session.protocolVersion === 3 || session.speaksJson);
}
