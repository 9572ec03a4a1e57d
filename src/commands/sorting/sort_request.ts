// What the options of SORT ask for; it reads no key.
import { slotOf } from "../../bytes/slots.ts";
import { slotOfPrefix } from "../cluster/slot_owner.ts";
import type { CommandContext } from "../context/context.ts";
import {
  NOT_AN_INTEGER,
  patternDenied,
  patternInOtherSlots,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { EVERY_KEY, mayUsePrefixes, READS } from "../prefix_permissions.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { type KeyPattern, parseKeyPattern } from "./key_pattern.ts";

export interface SortRequest {
  /** False after BY without an asterisk: elements stay in the order that they have. */
  isSorted: boolean;
  /** What elements are sorted by; null: by themselves. */
  by: KeyPattern | null;
  isDescending: boolean;
  /** By bytes, not as numbers. */
  isAlphabetic: boolean;
  offset: number;
  /** Below 0: all. */
  limit: number;
  /** What is replied for each element; none: the element. */
  readonly gets: KeyPattern[];
  /** Argument that names the list for the result; 0: it is the reply. */
  storeIndex: number;
}

/**
 * [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA] [STORE destination] from argument 2 on;
 * null: the error is the reply.
 */
export function readSortRequest(c: CommandContext, mayStore: boolean): SortRequest | null {
  const request: SortRequest = {
    isSorted: true,
    by: null,
    isDescending: false,
    isAlphabetic: false,
    offset: 0,
    limit: -1,
    gets: [],
    storeIndex: 0,
  };
  const fail = (error: string): null => {
    c.reply.error(error);
    return null;
  };
  for (let i = 2; i < c.argCount; i++) {
    const left = c.argCount - i - 1;
    if (c.argIs(i, "ASC")) request.isDescending = false;
    else if (c.argIs(i, "DESC")) request.isDescending = true;
    else if (c.argIs(i, "ALPHA")) request.isAlphabetic = true;
    else if (c.argIs(i, "LIMIT") && left >= 2) {
      request.offset = argPosition(c, ++i);
      request.limit = argPosition(c, ++i);
      if (Number.isNaN(request.offset + request.limit)) return fail(NOT_AN_INTEGER);
    } else if (mayStore && c.argIs(i, "STORE") && left >= 1) request.storeIndex = ++i;
    else if (c.argIs(i, "BY") && left >= 1) {
      request.by = parseKeyPattern(c.argBytes(++i));
      if (request.by.key === null) request.isSorted = false;
      else if (!mayFollow(c, "BY", request.by)) return null;
    } else if (c.argIs(i, "GET") && left >= 1) {
      const pattern = parseKeyPattern(c.argBytes(++i));
      if (!mayFollow(c, "GET", pattern)) return null;
      request.gets.push(pattern);
    } else return fail(SYNTAX);
  }
  return request;
}

/** Whether the user may read any key, and the pattern's keys are in this node's shard group. If not, replies. */
function mayFollow(c: CommandContext, option: "BY" | "GET", { key }: KeyPattern): boolean {
  if (!mayUsePrefixes(c, EVERY_KEY, READS, patternDenied(option))) return false;
  if (key === null || c.services.cluster?.slots.isShared !== true) return true;
  if (slotOfPrefix(key.prefix) === slotOf(c.argBytes(1))) return true;
  c.reply.error(patternInOtherSlots(option));
  return false;
}
