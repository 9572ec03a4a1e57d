// SPOP, SRANDMEMBER and SSCAN.
import {
  NOT_AN_INTEGER,
  OUT_OF_LONG_RANGE,
  OUT_OF_RANGE,
  OUT_OF_RANGE_POSITIVE,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { INT64_MIN, parseBigInteger } from "../../bytes/number_format.ts";
import { RANDOM_FIELDS_MAX } from "../../limits.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import type { NameList } from "../../keyspace/name_list.ts";
import {
  matchesPattern,
  readScanOptions,
  replyScanHeader,
  SCANNED_ELEMENTS_MAX,
} from "../keys/element_scan.ts";
import { readCursor } from "../keys/scan.ts";
import { replyMember } from "../../keyspace/set_access.ts";
import { failReadTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";

/**
 * If at least 1/3 of the members are wanted, one full scan is cheaper than repeated random draws.
 */
const FULL_SCAN_RATIO = 3;
/**
 * The limit on random draws per requested member. Less than a third of the members are wanted, so
 * two draws usually suffice.
 */
const DRAWS_MAX = 200;

/** Picks `count` distinct members of the open set uniformly at random, or all if it has fewer. */
function sample(c: CommandContext, count: number): NameList {
  const { members: { set } } = c, chosen = c.members.takeList(), size = set.count;
  if (count === 1) {
    if (set.random()) chosen.push(set.memory, set.start, set.end - set.start);
    return chosen;
  }
  if (count * FULL_SCAN_RATIO < size) {
    for (let draws = count * DRAWS_MAX; draws > 0 && chosen.count < count; draws--) {
      if (!set.random()) break;
      chosen.add(set.memory, set.start, set.end - set.start);
    }
    return chosen;
  }
  let wanted = Math.min(count, size), left = size;
  for (set.rewind(); wanted > 0 && set.next();) {
    // Selection sampling: take each member with probability `wanted / left`.
    if (Math.random() * left-- >= wanted) continue;
    chosen.push(set.memory, set.start, set.end - set.start);
    wanted--;
  }
  return chosen;
}

/** SPOP key [count] */
function spop(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(SYNTAX);
  const hasCount = c.argCount === 3, count = hasCount ? readPopCount(c) : 1;
  if (count !== count) return;
  const { members } = c, found = members.findForWrite(1);
  if (found < 0) return;
  if (found === 0 || count === 0) return hasCount ? c.reply.set(0) : c.reply.nil();
  const chosen = sample(c, count);
  if (!members.removeListed(1, chosen, "spop")) return;
  if (hasCount) c.reply.set(chosen.count);
  members.replyList(chosen);
}

/** Parses SPOP's count. Returns NaN after replying with an error. */
function readPopCount(c: CommandContext): number {
  const count = c.argInteger(2);
  if (count >= 0) return count;
  return c.fail(OUT_OF_RANGE_POSITIVE, NaN);
}

/** SRANDMEMBER key [count] */
function srandmember(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(SYNTAX);
  const { members, reply } = c, hasCount = c.argCount === 3, count = hasCount ? readCount(c) : 1;
  if (count !== count) return;
  const found = members.find(1);
  if (found < 0) return;
  if (found === 0 || count === 0) return hasCount ? reply.array(0) : reply.nil();
  if (!hasCount && members.set.draw()) return replyMember(c, members.set);
  if (!members.mayIterate()) return;
  if (count < 0) return replyWithRepeats(c, -count);
  const chosen = sample(c, count);
  if (hasCount) reply.array(chosen.count);
  members.replyList(chosen);
}

/** Parses SRANDMEMBER's count. Returns NaN after replying with an error. */
function readCount(c: CommandContext): number {
  const count = c.argInteger(2);
  if (count >= -RANDOM_FIELDS_MAX) return count;
  const isLeast = parseBigInteger(c.bytes, c.argStart(2), c.argEnd(2)) === INT64_MIN;
  return c.fail(count !== count ? NOT_AN_INTEGER : isLeast ? OUT_OF_LONG_RANGE : OUT_OF_RANGE, NaN);
}

/** Replies with `count` random members, which may repeat. */
function replyWithRepeats(c: CommandContext, count: number): void {
  const { members: { set }, reply } = c;
  reply.array(count);
  for (let i = 0; i < count; i++) {
    if (isReplyTooLarge(c)) return failReadTooLarge(c);
    if (set.random()) replyMember(c, set);
    else reply.nil();
  }
}

/** SSCAN key cursor [MATCH pattern] [COUNT count] */
function sscan(c: CommandContext): void {
  const cursor = readCursor(c, 2);
  if (cursor !== cursor) return c.reply.error("ERR invalid cursor");
  const { members, members: { set } } = c, found = members.find(1);
  if (found < 0) return;
  if (found === 0) return replyScanHeader(c, 0, 0);
  const options = readScanOptions(c, "SSCAN");
  if (options === null || !members.mayIterate()) return;
  const matches = members.takeList();
  const collect = () => {
    const { memory, start, end } = set;
    if (matchesPattern(options, memory.u8, start, end)) matches.push(memory, start, end - start);
  };
  let next = Math.min(cursor, Number.MAX_SAFE_INTEGER), scanned = 0;
  // Many clients treat an empty reply as the end of the scan, so continue until a member matches or
  // SCANNED_ELEMENTS_MAX members have been examined.
  do {
    next = set.scan(next, options.countMin, collect);
    scanned += options.countMin;
  } while (matches.count === 0 && next !== 0 && scanned < SCANNED_ELEMENTS_MAX);
  replyScanHeader(c, next, matches.count);
  members.replyList(matches);
}

export const SET_SAMPLING_COMMANDS = defineCommands("set", [
  {
    name: "spop",
    syntax: "key [count:integer]@3.2.0",
    keys: [keyAt(1, "RW access delete")],
    kind: CHANGE,
    flags: ["fast", "slow"],
    complexity: "O(1), and O(N) for a count of N",
    tips: "nondeterministic_output",
    summary: "Pop random members from a set",
    run: spop,
  },
  {
    name: "srandmember",
    syntax: "key [count:integer]@2.6.0",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    complexity: "O(1), and O(N) for a count of N",
    tips: "nondeterministic_output",
    summary: "Return random members of a set",
    run: srandmember,
  },
  {
    name: "sscan",
    syntax: "key cursor:integer [MATCH=pattern:pattern] [COUNT=count:integer]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "2.8.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Iterate over a set",
    run: sscan,
  },
]);
