// List commands that search for an element by value: LINSERT, LPOS and LREM.
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import {
  LPOS_COUNT,
  LPOS_MAXLEN,
  LPOS_RANK,
  NOT_AN_INTEGER,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";

/** LINSERT key BEFORE | AFTER pivot element */
function linsert(c: CommandContext): void {
  const { list, reply } = c, isAfter = c.argIs(2, "AFTER");
  if (!isAfter && !c.argIs(2, "BEFORE")) return reply.error(SYNTAX);
  const found = list.findForWrite(1);
  if (found < 0 || !list.mayGrow()) return;
  if (found === 0) return reply.integer(0);
  const position = findElement(c, 3, list.list.count);
  if (position < 0) return reply.integer(-1);
  if (list.insert(1, position, isAfter, 4)) reply.integer(list.list.count);
}

/**
 * Returns the index of the first element equal to argument `index`, or −1 if there is none among
 * the first `countMax`.
 */
function findElement({ list }: CommandContext, index: number, countMax: number): number {
  list.list.seek(0);
  for (let position = 0; position < countMax; position++) {
    if (list.isArgument(index)) return position;
    list.list.next();
  }
  return -1;
}

interface Search {
  /** RANK: the first match to report, counted from 1. A negative rank searches from the tail. */
  rank: number;
  /**
   * COUNT: the number of matches to report, or 0 for all. It is −1 without COUNT, and the reply is
   * then a single index instead of an array.
   */
  count: number;
  /** MAXLEN: the number of elements to compare, or 0 for all. */
  scanMax: number;
}

const INT64_MIN = "-9223372036854775808";
const NOT_NEGATABLE =
  "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807";

/** Parses the options of LPOS. Returns null after replying with an error. */
function readSearch(c: CommandContext): Search | null {
  const search: Search = { rank: 1, count: -1, scanMax: 0 };
  for (let i = 3; i < c.argCount; i += 2) {
    if (i + 1 === c.argCount) return c.fail(SYNTAX, null);
    if (c.argIs(i, "RANK")) {
      search.rank = argPosition(c, i + 1);
      if (search.rank !== search.rank) return c.fail(NOT_AN_INTEGER, null);
      if (c.argText(i + 1) === INT64_MIN) return c.fail(NOT_NEGATABLE, null);
      if (search.rank === 0) return c.fail(LPOS_RANK, null);
    } else if (c.argIs(i, "COUNT")) {
      search.count = argPosition(c, i + 1);
      if (!(search.count >= 0)) return c.fail(LPOS_COUNT, null);
    } else if (c.argIs(i, "MAXLEN")) {
      search.scanMax = argPosition(c, i + 1);
      if (!(search.scanMax >= 0)) return c.fail(LPOS_MAXLEN, null);
    } else return c.fail(SYNTAX, null);
  }
  return search;
}

/** LPOS key element [RANK rank] [COUNT count] [MAXLEN elements] */
function lpos(c: CommandContext): void {
  const { list, reply } = c, search = readSearch(c);
  if (search === null) return;
  const { rank, count, scanMax } = search, isOne = count < 0, found = list.find(1);
  if (found < 0) return;
  const elements = list.list, length = found === 0 ? 0 : elements.count;
  const countMax = scanMax === 0 ? length : Math.min(scanMax, length), positions: number[] = [];
  if (!c.mayIterate(countMax)) return;
  const isForward = rank > 0, wanted = isOne ? 1 : count === 0 ? Infinity : count;
  if (countMax > 0) elements.seek(isForward ? 0 : length - 1);
  for (let i = 0, left = Math.abs(rank) - 1; i < countMax && positions.length < wanted; i++) {
    if (list.isArgument(2) && left-- <= 0) positions.push(isForward ? i : length - 1 - i);
    if (isForward) elements.next();
    else elements.previous();
  }
  if (isOne) return positions.length === 0 ? reply.nil() : reply.integer(positions[0]);
  reply.array(positions.length);
  for (const position of positions) reply.integer(position);
}

/** LREM key count element. A negative count removes from the tail. */
function lrem(c: CommandContext): void {
  const { list, reply } = c, signedCount = argPosition(c, 2);
  if (signedCount !== signedCount) return c.failNotInteger();
  if (signedCount < 0 && c.argText(2) === INT64_MIN) return reply.error(NOT_NEGATABLE);
  const found = list.findForWrite(1);
  if (found < 0) return;
  if (found === 0) return reply.integer(0);
  const { count } = list.list,
    isForward = signedCount >= 0,
    wanted = signedCount === 0 ? count : Math.abs(signedCount);
  const ranges: number[] = [], removed = collectMatchRanges(c, count, wanted, isForward, ranges);
  if (removed === 0 || list.removeRanges(1, ranges, "lrem")) reply.integer(removed);
}

/**
 * Finds up to `wanted` elements equal to argument 3, and stores their indexes in `ranges` as
 * ascending (start, length) pairs. Returns the number found.
 */
function collectMatchRanges(
  { list }: CommandContext,
  count: number,
  wanted: number,
  isForward: boolean,
  ranges: number[],
): number {
  const elements = list.list, positions: number[] = [];
  elements.seek(isForward ? 0 : count - 1);
  for (let i = 0; i < count && positions.length < wanted; i++) {
    if (list.isArgument(3)) positions.push(isForward ? i : count - 1 - i);
    if (isForward) elements.next();
    else elements.previous();
  }
  if (!isForward) positions.reverse();
  for (const position of positions) {
    const last = ranges.length - 2;
    if (last >= 0 && ranges[last] + ranges[last + 1] === position) ranges[last + 1]++;
    else ranges.push(position, 1);
  }
  return positions.length;
}

export const LIST_SEARCH_COMMANDS = defineCommands("list", [
  {
    name: "linsert",
    syntax: "key where(BEFORE | AFTER) pivot element",
    keys: [keyAt(1, "RW insert")],
    kind: CHANGE,
    flags: ["denyoom", "slow"],
    since: "2.2.0",
    complexity: "O(N)",
    summary: "Insert an element before or after another",
    run: linsert,
  },
  {
    name: "lpos",
    syntax: "key element [RANK=rank:integer] [COUNT=num-matches:integer] [MAXLEN=len:integer]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "6.0.6",
    complexity: "O(N)",
    summary: "Return the indexes of matching elements",
    run: lpos,
  },
  {
    name: "lrem",
    syntax: "key count:integer element",
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["slow"],
    complexity: "O(N+M)",
    summary: "Remove matching elements from a list",
    run: lrem,
  },
]);
