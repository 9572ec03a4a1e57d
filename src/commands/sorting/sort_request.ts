// Parses the options of SORT.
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
  /**
   * Whether to sort. A BY pattern without an asterisk sets it to false, to keep the stored order.
   */
  isSorted: boolean;
  /** The pattern of the weights, or null to sort by the elements themselves. */
  by: KeyPattern | null;
  isDescending: boolean;
  /** Whether to compare bytes instead of numbers. */
  isAlphabetic: boolean;
  offset: number;
  /** The count of LIMIT. A negative number means no limit. */
  limit: number;
  /** The GET patterns. If there are none, the result has the elements themselves. */
  readonly gets: KeyPattern[];
  /** The argument index of STORE's destination, or 0 without STORE. */
  storeIndex: number;
}

/**
 * Parses `[BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE
 * destination]` from argument 2 on. Returns null after replying with an error.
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
  for (let i = 2; i < c.argCount; i++) {
    const left = c.argCount - i - 1;
    if (c.argIs(i, "ASC")) request.isDescending = false;
    else if (c.argIs(i, "DESC")) request.isDescending = true;
    else if (c.argIs(i, "ALPHA")) request.isAlphabetic = true;
    else if (c.argIs(i, "LIMIT") && left >= 2) {
      request.offset = argPosition(c, ++i);
      request.limit = argPosition(c, ++i);
      if (Number.isNaN(request.offset + request.limit)) return c.fail(NOT_AN_INTEGER, null);
    } else if (mayStore && c.argIs(i, "STORE") && left >= 1) request.storeIndex = ++i;
    else if (c.argIs(i, "BY") && left >= 1) {
      request.by = parseKeyPattern(c.argBytes(++i));
      if (request.by.key === null) request.isSorted = false;
      else if (!mayUsePattern(c, "BY", request.by)) return null;
    } else if (c.argIs(i, "GET") && left >= 1) {
      const pattern = parseKeyPattern(c.argBytes(++i));
      if (!mayUsePattern(c, "GET", pattern)) return null;
      request.gets.push(pattern);
    } else return c.fail(SYNTAX, null);
  }
  return request;
}

/**
 * Checks that the user may read every key, and that the pattern's keys are in the sorted key's slot
 * if there are several shard groups. Returns false after replying with an error.
 */
function mayUsePattern(c: CommandContext, option: "BY" | "GET", { key }: KeyPattern): boolean {
  if (!mayUsePrefixes(c, EVERY_KEY, READS, patternDenied(option))) return false;
  if (key === null || c.services.cluster?.slots.isShared !== true) return true;
  if (slotOfPrefix(key.prefix) === slotOf(c.argBytes(1))) return true;
  return c.fail(patternInOtherSlots(option), false);
}
