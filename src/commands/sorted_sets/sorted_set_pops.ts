// ZPOPMIN, ZPOPMAX, ZMPOP, ZRANDMEMBER and ZSCAN.
import { DOUBLE_BYTES_MAX, writeDouble } from "../../bytes/double_format.ts";
import { CHANGE, CHANGE_ALL, countedKeys, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { OUT_OF_RANGE_POSITIVE, SYNTAX } from "../../protocol/error_replies.ts";
import { readCount } from "../hashes/hash_scan.ts";
import {
  matchesPattern,
  readScanOptions,
  replyScanHeader,
  SCANNED_ELEMENTS_MAX,
} from "../keys/element_scan.ts";
import { readCursor } from "../keys/scan.ts";
import { argPosition } from "../strings/string_ranges.ts";
import {
  reuseScoredMembers,
  type ScoredMembers,
  takeScoredMembers,
} from "../../keyspace/scored_members.ts";
import { NameReader } from "../../store/store.ts";
import { failReadTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";
import { type Pop, readPop } from "../lists/list_moves.ts";

const names = new NameReader();
const digits = new Uint8Array(DOUBLE_BYTES_MAX);

/** ZPOPMIN key [count], ZPOPMAX key [count] */
function popCommand(isMax: boolean) {
  return (c: CommandContext): void => {
    const { sortedSet, reply } = c, hasCount = c.argCount > 2;
    if (c.argCount > 3) return reply.error(SYNTAX);
    const wanted = hasCount ? argPosition(c, 2) : 1;
    if (!(wanted >= 0)) return reply.error(OUT_OF_RANGE_POSITIVE);
    const found = sortedSet.findForWrite(1);
    if (found < 0) return;
    const members = takeScoredMembers();
    if (found !== 0 && !popMembers(c, 1, wanted, isMax, members)) return;
    if (hasCount) reply.pairs(members.count);
    else reply.array(members.count * 2);
    replyPopped(c, members, isMax, hasCount);
    reuseScoredMembers(members);
  };
}

/**
 * Pops up to `wanted` members into `members` from the sorted set that `findForWrite()` found. If
 * this returns false, the handler must not reply.
 */
export function popMembers(
  c: CommandContext,
  keyIndex: number,
  wanted: number,
  isMax: boolean,
  members: ScoredMembers,
): boolean {
  const { sortedSet } = c, { count } = sortedSet.set, taken = Math.min(wanted, count);
  const isDone = sortedSet.removeRange(isMax ? count - taken : 0, taken, members);
  if (isDone) sortedSet.commit(isMax ? "zpopmax" : "zpopmin", keyIndex);
  return isDone;
}

function replyPopped(
  { reply }: CommandContext,
  members: ScoredMembers,
  isMax: boolean,
  isPaired: boolean,
): void {
  const { count, bytes } = members;
  for (let i = 0; i < count; i++) {
    const at = isMax ? count - 1 - i : i;
    if (isPaired) reply.pair();
    reply.bulk(bytes, members.startOf(at), members.endOf(at));
    reply.double(members.scoreOf(at));
  }
}

/**
 * Pops from the first existing sorted set among the arguments `[first, pop.where)`, and replies
 * with its key and the members. Returns false, without replying, if none of the keys exists.
 */
export function popFirstSet(c: CommandContext, first: number, pop: Pop): boolean {
  const { sortedSet, reply } = c, isMax = pop.isEnd;
  for (let key = first; key < pop.where; key++) {
    const found = sortedSet.findForWrite(key);
    if (found < 0) return true;
    if (found === 0) continue;
    const members = takeScoredMembers();
    if (!popMembers(c, key, pop.count, isMax, members)) return true;
    reply.array(2);
    reply.bulk(c.bytes, c.argStart(key), c.argEnd(key));
    reply.array(members.count);
    for (let i = 0; i < members.count; i++) {
      const at = isMax ? members.count - 1 - i : i;
      reply.array(2);
      reply.bulk(members.bytes, members.startOf(at), members.endOf(at));
      reply.double(members.scoreOf(at));
    }
    reuseScoredMembers(members);
    return true;
  }
  return false;
}

/** ZMPOP numkeys key [key ...] MIN | MAX [COUNT count] */
function zmpop(c: CommandContext): void {
  const pop = readPop(c, 1, "MAX", "MIN");
  if (pop !== null && !popFirstSet(c, 2, pop)) c.reply.nilArray();
}

/**
 * If at least 1/3 of the members are wanted, one full scan is cheaper than repeated random draws.
 */
const FULL_SCAN_RATIO = 3;

/** ZRANDMEMBER key [count [WITHSCORES]] */
function zrandmember(c: CommandContext): void {
  const { sortedSet, reply } = c, { set } = sortedSet, isOne = c.argCount === 2;
  const wanted = isOne ? 1 : readCount(c, "WITHSCORES"), hasScores = c.argCount === 4;
  if (wanted !== wanted) return;
  const found = sortedSet.find(1);
  if (found < 0) return;
  if (isOne) {
    if (found === 0) return reply.nil();
    set.seekRank(randomRank(set.count));
    return sortedSet.replyMember();
  }
  if (found === 0 || wanted === 0) return reply.array(0);
  const { count } = set, replies = wanted < 0 ? -wanted : Math.min(wanted, count);
  if (!c.mayIterate(wanted > 0 && wanted * FULL_SCAN_RATIO >= count ? count : replies)) return;
  if (hasScores) reply.pairs(replies);
  else reply.array(replies);
  const replyAt = (rank: number) => {
    set.seekRank(rank);
    if (hasScores) reply.pair();
    sortedSet.replyMember();
    if (hasScores) reply.double(set.score);
  };
  if (wanted < 0) {
    for (let i = 0; i < replies; i++) {
      if (isReplyTooLarge(c)) return failReadTooLarge(c);
      replyAt(randomRank(count));
    }
  } else if (wanted * FULL_SCAN_RATIO < count) {
    const taken = new Set<number>();
    while (taken.size < replies) taken.add(randomRank(count));
    taken.forEach(replyAt);
  } else {
    // Selection sampling: take each member with probability (still needed) / (still unseen).
    for (let rank = 0, left = replies; left > 0 && rank < count; rank++) {
      if (Math.random() * (count - rank) >= left) continue;
      replyAt(rank);
      left--;
    }
  }
}

function randomRank(count: number): number {
  return Math.floor(Math.random() * count);
}

/** ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES] */
function zscan(c: CommandContext): void {
  const cursor = readCursor(c, 2), { sortedSet, reply } = c, { set } = sortedSet;
  if (cursor !== cursor) return reply.error("ERR invalid cursor");
  const found = sortedSet.find(1);
  if (found < 0) return;
  if (found === 0) return replyScanHeader(c, 0, 0);
  const scan = readScanOptions(c, "ZSCAN");
  if (scan === null || !c.mayIterate(set.isLarge ? Infinity : 0)) return;
  const members = takeScoredMembers();
  const collect = () => {
    const { u8 } = names.read(set.bank, set.location.word, set.location.bytes);
    if (matchesPattern(scan, u8, names.start, names.end)) {
      members.add(u8, names.start, names.end, set.score);
    }
  };
  let next = cursor, scanned = 0;
  // Many clients treat an empty reply as the end of the scan, so continue until a member matches or
  // SCANNED_ELEMENTS_MAX members have been examined.
  do {
    next = sortedSet.scan(next, scan.countMin, collect);
    scanned += scan.countMin;
  } while (members.count === 0 && next !== 0 && scanned < SCANNED_ELEMENTS_MAX);
  replyScanHeader(c, next, members.count * (scan.hasValues ? 2 : 1));
  for (let i = 0; i < members.count; i++) {
    reply.bulk(members.bytes, members.startOf(i), members.endOf(i));
    if (scan.hasValues) reply.bulk(digits, 0, writeDouble(digits, 0, members.scoreOf(i)));
  }
  reuseScoredMembers(members);
}

const POP = {
  syntax: "key [count:integer]",
  keys: [keyAt(1, "RW access delete")],
  kind: CHANGE,
  flags: ["fast", "slow_with_count"],
  since: "5.0.0",
  complexity: "O(log(N)*M)",
} as const;

export const SORTED_SET_POP_COMMANDS = defineCommands("sorted-set", [
  {
    ...POP,
    name: "zpopmin",
    summary: "Pop the members with the lowest scores",
    run: popCommand(false),
  },
  {
    ...POP,
    name: "zpopmax",
    summary: "Pop the members with the highest scores",
    run: popCommand(true),
  },
  {
    name: "zmpop",
    syntax: "numkeys:integer key... where(MIN | MAX) [COUNT=count:integer]",
    keys: [countedKeys(1, "RW access delete")],
    kind: CHANGE_ALL,
    flags: ["slow"],
    since: "7.0.0",
    complexity: "O(K+M*log(N))",
    summary: "Pop members from the first non-empty sorted set",
    run: zmpop,
  },
  {
    name: "zrandmember",
    syntax: "key [options(count:integer [WITHSCORES])]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "6.2.0",
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return random members of a sorted set",
    run: zrandmember,
  },
  {
    name: "zscan",
    syntax: "key cursor:integer [MATCH=pattern:pattern] [COUNT=count:integer] [NOSCORES]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "2.8.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Iterate over a sorted set",
    run: zscan,
  },
]);
