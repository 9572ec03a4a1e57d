// Commands that add, remove and look up individual members of a sorted set.
import { parseDouble } from "../../bytes/double_text.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import {
  INCR_SINGLE_PAIR,
  NOT_A_FLOAT,
  NOT_A_NUMBER,
  NX_WITH_GT_OR_LT,
  NX_WITH_XX,
  SYNTAX,
  wrongArity,
} from "../../protocol/error_replies.ts";

/** The scores of the running ZADD. Reused, because there may be many. */
const scores: number[] = [];
/** ZADD's options, as bit flags. */
export const NX = 1, XX = 2, CHANGED = 16;
const GT = 4, LT = 8, INCREMENTS = 32;
const NINE = 57;
const OPTIONS: readonly (readonly [string, number])[] = [
  ["NX", NX],
  ["XX", XX],
  ["GT", GT],
  ["LT", LT],
  ["CH", CHANGED],
  ["INCR", INCREMENTS],
];

/** ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...] */
function zadd(c: CommandContext): void {
  let options = 0, from = 2;
  for (; from < c.argCount; from++) {
    // Skip the option lookup for an argument that starts like a number.
    const option = c.bytes[c.argStart(from)] > NINE ? optionAt(c, from) : 0;
    if (option === 0) break;
    options |= option;
  }
  const rest = c.argCount - from;
  if (rest === 0 || (rest & 1) !== 0) return c.reply.error(SYNTAX);
  if ((options & (NX | XX)) === (NX | XX)) return c.reply.error(NX_WITH_XX);
  const conditions = options & (NX | GT | LT);
  if ((conditions & (conditions - 1)) !== 0) return c.reply.error(NX_WITH_GT_OR_LT);
  if ((options & INCREMENTS) !== 0 && rest > 2) return c.reply.error(INCR_SINGLE_PAIR);
  addScores(c, options, from);
}

function optionAt(c: CommandContext, index: number): number {
  for (const [name, option] of OPTIONS) if (c.argIs(index, name)) return option;
  return 0;
}

/** ZINCRBY key increment member */
function zincrby(c: CommandContext): void {
  addScores(c, INCREMENTS, 2);
}

/**
 * Parses the score-member pairs from argument `from` on, and applies them according to `options`.
 */
function addScores(c: CommandContext, options: number, from: number): void {
  let count = 0;
  for (let i = from; i < c.argCount; i += 2) {
    const score = parseDouble(c.bytes, c.argStart(i), c.argEnd(i));
    if (score !== score) return c.reply.error(NOT_A_FLOAT);
    scores[count++] = score;
  }
  // Truncate only afterwards, because V8 reallocates an array that has been emptied.
  if (scores.length > count) scores.length = count;
  changeScores(c, options, scores, from + 1, 2);
}

/**
 * Applies `scores` to the members at arguments `first`, `first + step` and so on, according to
 * ZADD's `options`, and replies.
 */
export function changeScores(
  c: CommandContext,
  options: number,
  scores: readonly number[],
  first: number,
  step: number,
): void {
  const { sortedSet } = c, found = sortedSet.findForWrite(1);
  if (found < 0 || !c.mayGrow()) return;
  const increments = (options & INCREMENTS) !== 0;
  if (found === 0 && (options & XX) !== 0) {
    return increments ? c.reply.nil() : c.reply.integer(0);
  }
  if (!sortedSet.admit(1, first, step, scores, (options & XX) === 0, (options & NX) === 0)) return;
  let added = found === 0 ? sortedSet.addAscending(first, step, scores) : 0;
  let updated = 0, score = NaN, isDone = added >= 0;
  for (let i = added, index = first; i < scores.length && isDone; i++, index += step) {
    if (!sortedSet.findMember(index)) {
      if ((options & XX) !== 0) continue;
      score = scores[i];
      isDone = sortedSet.add(1, index, score);
      added++;
      continue;
    }
    if ((options & NX) !== 0) continue;
    const before = sortedSet.set.score, wanted = increments ? before + scores[i] : scores[i];
    if (wanted !== wanted) {
      sortedSet.commit("zincr", 1);
      return c.reply.error(NOT_A_NUMBER);
    }
    if ((options & GT) !== 0 && wanted <= before || (options & LT) !== 0 && wanted >= before) {
      continue;
    }
    score = wanted;
    if (wanted === before) continue;
    isDone = sortedSet.setScore(index, wanted);
    updated++;
  }
  sortedSet.commit(increments ? "zincr" : "zadd", 1);
  if (!isDone) return;
  if (!increments) c.reply.integer((options & CHANGED) !== 0 ? added + updated : added);
  else if (score === score) c.reply.double(score);
  else c.reply.nil();
}

/** ZREM key member [member ...] */
function zrem(c: CommandContext): void {
  const { sortedSet } = c, found = sortedSet.findForWrite(1);
  if (found < 0) return;
  let removed = 0;
  if (found !== 0) {
    for (let i = 2; i < c.argCount && sortedSet.set.count > 0; i++) {
      if (!sortedSet.findMember(i)) continue;
      sortedSet.remove(i);
      removed++;
    }
    sortedSet.commit("zrem", 1);
  }
  c.reply.integer(removed);
}

/** ZCARD key */
function zcard(c: CommandContext): void {
  const found = c.sortedSet.find(1);
  if (found >= 0) c.reply.integer(found === 0 ? 0 : c.sortedSet.set.count);
}

/** ZSCORE key member */
function zscore(c: CommandContext): void {
  const { sortedSet } = c;
  if (sortedSet.find(1) < 0) return;
  if (sortedSet.findMember(2)) c.reply.double(sortedSet.set.score);
  else c.reply.nil();
}

/** ZMSCORE key member [member ...] */
function zmscore(c: CommandContext): void {
  const { sortedSet, reply } = c;
  if (sortedSet.find(1) < 0) return;
  reply.array(c.argCount - 2);
  for (let i = 2; i < c.argCount; i++) {
    if (sortedSet.findMember(i)) reply.double(sortedSet.set.score);
    else reply.nil();
  }
}

/** ZRANK key member [WITHSCORE] */
function zrank(c: CommandContext): void {
  replyRank(c, false);
}

/** ZREVRANK key member [WITHSCORE] */
function zrevrank(c: CommandContext): void {
  replyRank(c, true);
}

function replyRank(c: CommandContext, isReverse: boolean): void {
  const hasScore = c.argCount === 4, { sortedSet, reply } = c;
  if (c.argCount > 4) return reply.error(wrongArity(c.command.name));
  if (hasScore && !c.argIs(3, "WITHSCORE")) return reply.error(SYNTAX);
  if (sortedSet.find(1) < 0) return;
  if (!sortedSet.findMember(2)) return hasScore ? reply.nilArray() : reply.nil();
  const { set } = sortedSet, { rank } = set;
  if (hasScore) reply.array(2);
  reply.integer(isReverse ? set.count - 1 - rank : rank);
  if (hasScore) reply.double(set.score);
}

const READS_MEMBER = {
  keys: [keyAt(1, "RO access")],
  kind: READ,
  flags: ["fast"],
} as const;

export const SORTED_SET_COMMANDS = defineCommands("sorted-set", [
  {
    name: "zadd",
    syntax: "key [condition(NX | XX)]@3.0.2 [comparison(GT | LT)]@6.2.0 [CH/change]@3.0.2 " +
      "[INCR/increment]@3.0.2 score_member(score:double member)...",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    complexity: "O(log(N))",
    summary: "Add members to a sorted set or update their scores",
    run: zadd,
  },
  {
    name: "zincrby",
    syntax: "key increment:integer member",
    keys: [keyAt(1, "RW access update")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    complexity: "O(log(N))",
    summary: "Increment a member's score",
    run: zincrby,
  },
  {
    name: "zrem",
    syntax: "key member...",
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["fast"],
    complexity: "O(M*log(N))",
    summary: "Remove members from a sorted set",
    run: zrem,
  },
  {
    name: "zcard",
    syntax: "key",
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Return the number of members in a sorted set",
    run: zcard,
  },
  {
    ...READS_MEMBER,
    name: "zscore",
    syntax: "key member",
    complexity: "O(1)",
    summary: "Return a member's score",
    run: zscore,
  },
  {
    ...READS_MEMBER,
    name: "zmscore",
    syntax: "key member...",
    since: "6.2.0",
    complexity: "O(N)",
    summary: "Return the scores of several members",
    run: zmscore,
  },
  {
    ...READS_MEMBER,
    name: "zrank",
    syntax: "key member [WITHSCORE]@7.2.0",
    since: "2.0.0",
    complexity: "O(log(N))",
    summary: "Return a member's rank in ascending order",
    run: zrank,
  },
  {
    ...READS_MEMBER,
    name: "zrevrank",
    syntax: "key member [WITHSCORE]@7.2.0",
    since: "2.0.0",
    complexity: "O(log(N))",
    summary: "Return a member's rank in descending order",
    run: zrevrank,
  },
]);
