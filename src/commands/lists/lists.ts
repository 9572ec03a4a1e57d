// Basic list commands: push, pop, and access by index.
import { LONG_READ_ELEMENTS } from "../../limits.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { readElements } from "../context/long_read.ts";
import {
  INDEX_OUT_OF_RANGE,
  NO_SUCH_KEY,
  OUT_OF_RANGE_POSITIVE,
  wrongArity,
} from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";

/** LPUSH key element [element ...], RPUSH, and LPUSHX and RPUSHX, which do not create the key. */
function pushCommand(isHead: boolean, createsKey: boolean) {
  return (c: CommandContext): void => {
    const { list } = c, found = list.findForWrite(1);
    if (found < 0 || !list.mayGrow()) return;
    if (found === 0 && !createsKey) return c.reply.integer(0);
    if (list.push(1, 2, isHead)) c.reply.integer(list.list.count);
  };
}

/** LPOP key [count], RPOP key [count] */
function popCommand(isHead: boolean) {
  const name = isHead ? "lpop" : "rpop";
  return (c: CommandContext): void => {
    const { list, reply, argCount } = c, hasCount = argCount > 2;
    if (argCount > 3) return reply.error(wrongArity(name));
    const wanted = hasCount ? argPosition(c, 2) : 1;
    if (!(wanted >= 0)) return reply.error(OUT_OF_RANGE_POSITIVE);
    const found = list.findForWrite(1);
    if (found < 0) return;
    if (found === 0) return hasCount ? reply.nilArray() : reply.nil();
    if (wanted === 0) return reply.array(0);
    popElements(c, 1, wanted, isHead, hasCount);
  };
}

/**
 * Pops up to `wanted` elements from the list that `findForWrite()` found, and replies with them.
 * Without `isArray`, the reply is a single element.
 */
export function popElements(
  c: CommandContext,
  keyIndex: number,
  wanted: number,
  isHead: boolean,
  isArray: boolean,
): void {
  const { list, reply } = c, elements = list.list, { count } = elements;
  const popped = Math.min(wanted, count), event = isHead ? "lpop" : "rpop";
  if (isArray) reply.array(popped);
  elements.seekEnd(isHead);
  list.replyElement();
  if (popped === 1) return list.removeEnd(keyIndex, event);
  for (let left = popped - 1; left > 0; left--) {
    if (isHead) elements.next();
    else elements.previous();
    list.replyElement();
  }
  list.remove(keyIndex, isHead ? 0 : count - popped, popped, event);
}

/** LLEN key */
function llen(c: CommandContext): void {
  const found = c.list.find(1);
  if (found >= 0) c.reply.integer(found === 0 ? 0 : c.list.list.count);
}

/** LINDEX key index */
function lindex(c: CommandContext): void {
  const { list, reply } = c, index = argPosition(c, 2);
  const found = list.find(1);
  if (found < 0) return;
  if (found === 0) return reply.nil();
  if (index !== index) return c.failNotInteger();
  const position = index < 0 ? index + list.list.count : index;
  if (position < 0 || position >= list.list.count) return reply.nil();
  list.list.seek(position);
  list.replyElement();
}

/** LSET key index element */
function lset(c: CommandContext): void {
  const { list, reply } = c, found = list.findForWrite(1);
  if (found < 0 || !c.mayGrow()) return;
  if (found === 0) return reply.error(NO_SUCH_KEY);
  const index = argPosition(c, 2), { count } = list.list;
  if (index !== index) return c.failNotInteger();
  const position = index < 0 ? index + count : index;
  if (position < 0 || position >= count) return reply.error(INDEX_OUT_OF_RANGE);
  if (list.set(1, position, 3)) reply.ok();
}

/** LRANGE key start stop */
function lrange(c: CommandContext): void {
  const { list, reply } = c, start = argPosition(c, 2), stop = argPosition(c, 3);
  if (start !== start || stop !== stop) return c.failNotInteger();
  const found = list.find(1);
  if (found < 0) return;
  const elements = list.list, count = found === 0 ? 0 : elements.count;
  const from = start < 0 ? Math.max(0, start + count) : start;
  const end = Math.min(count, stop < 0 ? stop + count + 1 : stop + 1);
  if (from >= end) return reply.array(0);
  const length = end - from;
  if (!c.mayIterate(length)) return;
  if (length > LONG_READ_ELEMENTS) {
    return readElements(c, length, (first, last) => replyPart(c, from, length, first, last));
  }
  replyPart(c, from, length, 0, length);
}

/**
 * Replies with the part `[first, last)` of the range of `count` elements starting at index `from`.
 */
function replyPart(
  { list, reply }: CommandContext,
  from: number,
  count: number,
  first: number,
  last: number,
): void {
  if (first === 0) reply.array(count);
  else list.openFound();
  const elements = list.list;
  elements.seek(from + first);
  for (let left = last - first; left > 0; left--) {
    list.replyElement();
    if (left > 1) elements.next();
  }
}

/** LTRIM key start stop */
function ltrim(c: CommandContext): void {
  const { list, reply } = c, start = argPosition(c, 2), stop = argPosition(c, 3);
  if (start !== start || stop !== stop) return c.failNotInteger();
  const found = list.findForWrite(1);
  if (found < 0) return;
  if (found === 0) return reply.ok();
  const { count } = list.list, ranges: number[] = [];
  const from = start < 0 ? Math.max(0, start + count) : start;
  const end = Math.min(count, stop < 0 ? stop + count + 1 : stop + 1);
  if (from >= end) ranges.push(0, count);
  else {
    if (from > 0) ranges.push(0, from);
    if (end < count) ranges.push(end, count - end);
  }
  if (ranges.length === 0) c.notify("ltrim", 1);
  else if (!list.removeRanges(1, ranges, "ltrim")) return;
  reply.ok();
}

const PUSH = {
  syntax: "key element...",
  keys: [keyAt(1, "RW insert")],
  kind: CHANGE,
  flags: ["denyoom", "fast", "small_effects"],
  complexity: "O(1)",
} as const;

const POP = {
  syntax: "key [count:integer]@6.2.0",
  keys: [keyAt(1, "RW access delete")],
  kind: CHANGE,
  flags: ["fast", "small_effects", "slow_with_count"],
  complexity: "O(N)",
} as const;

export const LIST_COMMANDS = defineCommands("list", [
  {
    ...PUSH,
    name: "lpush",
    summary: "Prepend elements to a list",
    run: pushCommand(true, true),
  },
  {
    ...PUSH,
    name: "rpush",
    summary: "Append elements to a list",
    run: pushCommand(false, true),
  },
  {
    ...PUSH,
    name: "lpushx",
    since: "2.2.0",
    summary: "Prepend elements to an existing list",
    run: pushCommand(true, false),
  },
  {
    ...PUSH,
    name: "rpushx",
    since: "2.2.0",
    summary: "Append elements to an existing list",
    run: pushCommand(false, false),
  },
  {
    ...POP,
    name: "lpop",
    summary: "Pop the first elements of a list",
    run: popCommand(true),
  },
  {
    ...POP,
    name: "rpop",
    summary: "Pop the last elements of a list",
    run: popCommand(false),
  },
  {
    name: "llen",
    syntax: "key",
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Return the length of a list",
    run: llen,
  },
  {
    name: "lindex",
    syntax: "key index:integer",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    complexity: "O(N)",
    summary: "Return the element at an index",
    run: lindex,
  },
  {
    name: "lset",
    syntax: "key index:integer element",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom", "small_effects"],
    complexity: "O(N)",
    summary: "Replace the element at an index",
    run: lset,
  },
  {
    name: "lrange",
    syntax: "key start:integer stop:integer",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    complexity: "O(S+N)",
    summary: "Return a range of elements",
    run: lrange,
  },
  {
    name: "ltrim",
    syntax: "key start:integer stop:integer",
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["slow"],
    complexity: "O(N)",
    summary: "Trim a list to a range",
    run: ltrim,
  },
]);
