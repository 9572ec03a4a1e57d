// Commands on ranges of a sorted set, by rank, score or lexical order.
import { LONG_READ_ELEMENTS } from "../../limits.ts";
import { CHANGE, CHANGE_ALL, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { readElements } from "../context/long_read.ts";
import {
  LEX_WITH_SCORES,
  LIMIT_WITH_RANKS,
  NOT_AN_INTEGER,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { MemberRange, type RangeKind } from "./member_range.ts";
import { MemberRefs } from "../../keyspace/member_refs.ts";

const range = new MemberRange();

interface RangeOptions {
  kind: RangeKind;
  isReverse: boolean;
  hasScores: boolean;
  offset: number;
  /** The count of LIMIT. A negative number means no limit. */
  limit: number;
}

const options: RangeOptions = {
  kind: "rank",
  isReverse: false,
  hasScores: false,
  offset: 0,
  limit: -1,
};

/**
 * Parses the bounds at arguments `at` and `at + 1`, and the options after them. `kind` and
 * `isReverse` are implied by the command's name, or null if options select them. Returns false
 * after replying with an error.
 */
function readRange(
  c: CommandContext,
  at: number,
  kind: RangeKind | null,
  isReverse: boolean | null,
  mayHaveScores: boolean,
): boolean {
  options.kind = kind ?? "rank";
  options.isReverse = isReverse ?? false;
  options.hasScores = false;
  options.offset = 0;
  options.limit = -1;
  for (let i = at + 2; i < c.argCount; i++) {
    if (mayHaveScores && c.argIs(i, "WITHSCORES")) options.hasScores = true;
    else if (c.argIs(i, "LIMIT") && i + 2 < c.argCount) {
      options.offset = argPosition(c, ++i);
      options.limit = argPosition(c, ++i);
      if (options.offset !== options.offset || options.limit !== options.limit) {
        return c.fail(NOT_AN_INTEGER, false);
      }
    } else if (isReverse === null && !options.isReverse && c.argIs(i, "REV")) {
      options.isReverse = true;
    } else if (kind === null && options.kind === "rank" && c.argIs(i, "BYLEX")) {
      options.kind = "lex";
    } else if (kind === null && options.kind === "rank" && c.argIs(i, "BYSCORE")) {
      options.kind = "score";
    } else return c.fail(SYNTAX, false);
  }
  if (options.limit !== -1 && options.kind === "rank") return c.fail(LIMIT_WITH_RANKS, false);
  if (options.hasScores && options.kind === "lex") return c.fail(LEX_WITH_SCORES, false);
  // In a reversed score or lexical range, the upper bound comes first.
  const isSwapped = options.isReverse && options.kind !== "rank";
  return range.read(c, options.kind, isSwapped ? at + 1 : at, isSwapped ? at : at + 1);
}

/**
 * Resolves the range in the open sorted set and applies LIMIT. Returns the number of members, which
 * start at rank `range.from`.
 */
function resolveRange(c: CommandContext): number {
  const { set } = c.sortedSet, { isReverse, offset, limit } = options;
  range.resolve(c, set, isReverse);
  let count = range.to - range.from;
  if (offset < 0 || offset >= count) count = 0;
  else count = Math.min(count - offset, limit < 0 ? Infinity : limit);
  if (isReverse) range.from = range.to - Math.max(0, offset) - count;
  else range.from += Math.max(0, offset);
  return count;
}

/** Replies with the parsed range of the key at argument 1. */
function replyRange(c: CommandContext): void {
  const { sortedSet } = c, { isReverse, hasScores } = options, found = sortedSet.find(1);
  if (found < 0) return;
  const count = found === 0 ? 0 : resolveRange(c);
  if (!c.mayIterate(count)) return;
  const start = isReverse ? range.from + count - 1 : range.from;
  if (count > LONG_READ_ELEMENTS) {
    return readElements(
      c,
      count,
      (from, end) => replyPart(c, start, count, from, end, isReverse, hasScores),
    );
  }
  replyPart(c, start, count, 0, count, isReverse, hasScores);
}

/** Replies with the part `[from, end)` of the range of `count` members starting at rank `start`. */
function replyPart(
  c: CommandContext,
  start: number,
  count: number,
  from: number,
  end: number,
  isReverse: boolean,
  hasScores: boolean,
): void {
  const { sortedSet, reply } = c, { set } = sortedSet;
  if (from > 0) sortedSet.openFound();
  else if (hasScores) reply.pairs(count);
  else reply.array(count);
  if (count === 0) return;
  set.seekRank(isReverse ? start - from : start + from);
  for (let left = end - from; left > 0;) {
    if (hasScores) reply.pair();
    sortedSet.replyMember();
    if (hasScores) reply.double(set.score);
    if (--left > 0 && !(isReverse ? set.previous() : set.next())) {
      // The set ended early, so this lock-free read was torn.
      c.needsLock = true;
      return;
    }
  }
}

function rangeCommand(kind: RangeKind | null, isReverse: boolean | null) {
  return (c: CommandContext): void => {
    if (readRange(c, 2, kind, isReverse, true)) replyRange(c);
  };
}

/** ZRANGESTORE destination source min max [BYSCORE | BYLEX] [REV] [LIMIT offset count] */
function zrangestore(c: CommandContext): void {
  if (!readRange(c, 3, null, null, false)) return;
  const { sortedSet } = c, found = sortedSet.findForWrite(2);
  if (found < 0) return;
  const count = found === 0 ? 0 : resolveRange(c), members = new MemberRefs(c.store, count);
  if (count > 0) sortedSet.collect(range.from, count, members);
  if (sortedSet.storeResult(1, members, "zrangestore")) c.reply.integer(members.count);
}

/** ZCOUNT key min max, ZLEXCOUNT key min max */
function countCommand(kind: RangeKind) {
  return (c: CommandContext): void => {
    if (!range.read(c, kind, 2, 3)) return;
    const { sortedSet } = c, found = sortedSet.find(1);
    if (found < 0) return;
    if (found === 0) return c.reply.integer(0);
    range.resolve(c, sortedSet.set, false);
    c.reply.integer(range.to - range.from);
  };
}

/** ZREMRANGEBYRANK key start stop, ZREMRANGEBYSCORE key min max, ZREMRANGEBYLEX key min max */
function removeCommand(
  kind: RangeKind,
  event: "zremrangebyrank" | "zremrangebyscore" | "zremrangebylex",
) {
  return (c: CommandContext): void => {
    if (!range.read(c, kind, 2, 3)) return;
    const { sortedSet } = c, found = sortedSet.findForWrite(1);
    if (found < 0) return;
    if (found === 0) return c.reply.integer(0);
    range.resolve(c, sortedSet.set, false);
    const count = range.to - range.from;
    if (sortedSet.cutRange(1, range.from, count, event)) c.reply.integer(count);
  };
}

const READS_RANGE = {
  keys: [keyAt(1, "RO access")],
  kind: READ,
  complexity: "O(log(N)+M)",
} as const;

const REMOVES_RANGE = {
  keys: [keyAt(1, "RW delete")],
  kind: CHANGE,
  flags: ["slow"],
  complexity: "O(log(N)+M)",
} as const;

export const SORTED_SET_RANGE_COMMANDS = defineCommands("sorted-set", [
  {
    ...READS_RANGE,
    name: "zrange",
    syntax: "key start stop [sortby(BYSCORE | BYLEX)]@6.2.0 [REV]@6.2.0 " +
      "[LIMIT=offset_count(offset:integer count:integer)]@6.2.0 [WITHSCORES]",
    summary: "Return a range of members by rank, score or lexical order",
    run: rangeCommand(null, null),
  },
  {
    ...READS_RANGE,
    name: "zrevrange",
    syntax: "key start:integer stop:integer [WITHSCORES]",
    deprecated: ["6.2.0", "ZRANGE with REV"],
    summary: "Return a range of members by rank, descending",
    run: rangeCommand("rank", true),
  },
  {
    ...READS_RANGE,
    name: "zrangebyscore",
    syntax: "key min:double max:double [WITHSCORES]@2.0.0 [LIMIT=offset_count(offset:integer " +
      "count:integer)]",
    flags: ["slow"],
    since: "1.0.5",
    deprecated: ["6.2.0", "ZRANGE with BYSCORE"],
    summary: "Return the members in a score range",
    run: rangeCommand("score", false),
  },
  {
    ...READS_RANGE,
    name: "zrevrangebyscore",
    syntax: "key max:double min:double [WITHSCORES] [LIMIT=offset_count(offset:integer " +
      "count:integer)]",
    flags: ["slow"],
    since: "2.2.0",
    deprecated: ["6.2.0", "ZRANGE with BYSCORE and REV"],
    summary: "Return the members in a score range, descending",
    run: rangeCommand("score", true),
  },
  {
    ...READS_RANGE,
    name: "zrangebylex",
    syntax: "key min max [LIMIT=offset_count(offset:integer count:integer)]",
    flags: ["slow"],
    since: "2.8.9",
    deprecated: ["6.2.0", "ZRANGE with BYLEX"],
    summary: "Return the members in a lexical range",
    run: rangeCommand("lex", false),
  },
  {
    ...READS_RANGE,
    name: "zrevrangebylex",
    syntax: "key max min [LIMIT=offset_count(offset:integer count:integer)]",
    flags: ["slow"],
    since: "2.8.9",
    deprecated: ["6.2.0", "ZRANGE with BYLEX and REV"],
    summary: "Return the members in a lexical range, descending",
    run: rangeCommand("lex", true),
  },
  {
    name: "zrangestore",
    syntax: "dst:key src:key#1 min max [sortby(BYSCORE | BYLEX)] [REV] " +
      "[LIMIT=offset_count(offset:integer count:integer)]",
    keys: [keyAt(1, "OW update"), keyAt(2, "RO access")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    since: "6.2.0",
    complexity: "O(log(N)+M)",
    summary: "Store a range of members in another key",
    run: zrangestore,
  },
  {
    name: "zcount",
    syntax: "key min:double max:double",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast"],
    since: "2.0.0",
    complexity: "O(log(N))",
    summary: "Count the members in a score range",
    run: countCommand("score"),
  },
  {
    name: "zlexcount",
    syntax: "key min max",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast"],
    since: "2.8.9",
    complexity: "O(log(N))",
    summary: "Count the members in a lexical range",
    run: countCommand("lex"),
  },
  {
    ...REMOVES_RANGE,
    name: "zremrangebyrank",
    syntax: "key start:integer stop:integer",
    since: "2.0.0",
    summary: "Remove the members in a rank range",
    run: removeCommand("rank", "zremrangebyrank"),
  },
  {
    ...REMOVES_RANGE,
    name: "zremrangebyscore",
    syntax: "key min:double max:double",
    summary: "Remove the members in a score range",
    run: removeCommand("score", "zremrangebyscore"),
  },
  {
    ...REMOVES_RANGE,
    name: "zremrangebylex",
    syntax: "key min max",
    since: "2.8.9",
    summary: "Remove the members in a lexical range",
    run: removeCommand("lex", "zremrangebylex"),
  },
]);
