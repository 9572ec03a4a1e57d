// List commands with several keys: RPOPLPUSH, LMOVE and LMPOP.
import { CHANGE_ALL, countedKeys, defineCommands, keyAt } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { COUNT_TOO_SMALL, NUMKEYS_NOT_POSITIVE, SYNTAX } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { popElements } from "./lists.ts";

/** The longest element that fits the WAL space that every command reserves. */
const RESERVED_ELEMENT_BYTES_MAX = 16_384;

/** Results of `moveElement()` and `popFirstList()`. */
export const MOVED = 1;
export const NOTHING = 0;
/** The result if the command has replied with an error, or will be retried. */
const STOPPED = -1;

/** Parses argument `index` as LEFT (1) or RIGHT (0). Returns −1 after replying with an error. */
export function readListEnd(c: CommandContext, index: number): number {
  if (c.argIs(index, "LEFT")) return 1;
  if (c.argIs(index, "RIGHT")) return 0;
  return c.fail(SYNTAX, -1);
}

/** Moves an element from the list at argument 1 to the list at argument 2, and replies with it. */
export function moveElement(c: CommandContext, fromHead: boolean, toHead: boolean): number {
  const { list } = c, found = list.findForWrite(1);
  if (found <= 0) return found === 0 ? NOTHING : STOPPED;
  list.list.seekEnd(fromHead);
  const element = list.copyElement();
  if (list.findForWrite(2) < 0 || !list.mayGrow()) return STOPPED;
  if (element.length > RESERVED_ELEMENT_BYTES_MAX && !c.hasLogSpace(element.length)) return STOPPED;
  // Push before popping, so that rotating a one-element list keeps the key and its TTL.
  if (!list.pushCopy(2, element, toHead)) return STOPPED;
  list.findForWrite(1);
  list.list.seekEnd(fromHead);
  list.removeEnd(1, fromHead ? "lpop" : "rpop");
  c.reply.bulk(element.bytes, 0, element.length);
  return MOVED;
}

/** RPOPLPUSH source destination */
function rpoplpush(c: CommandContext): void {
  if (moveElement(c, false, true) === NOTHING) c.reply.nil();
}

/** LMOVE source destination LEFT | RIGHT LEFT | RIGHT */
function lmove(c: CommandContext): void {
  const from = readListEnd(c, 3), to = from < 0 ? -1 : readListEnd(c, 4);
  if (to >= 0 && moveElement(c, from === 1, to === 1) === NOTHING) c.reply.nil();
}

export interface Pop {
  /** The argument index of the word that names the end. */
  readonly where: number;
  /** Whether that word is `end`, and not `otherEnd`. */
  readonly isEnd: boolean;
  readonly count: number;
}

/**
 * Parses `numkeys key [key ...] end | otherEnd [COUNT count]` from argument `index` on, for lists
 * and sorted sets. Returns null after replying with an error.
 */
export function readPop(
  c: CommandContext,
  index: number,
  end: string,
  otherEnd: string,
): Pop | null {
  const keys = argPosition(c, index), where = index + keys + 1;
  if (!(keys > 0)) return c.fail(NUMKEYS_NOT_POSITIVE, null);
  const isEnd = where < c.argCount && c.argIs(where, end);
  if (where >= c.argCount || !isEnd && !c.argIs(where, otherEnd)) return c.fail(SYNTAX, null);
  let count = 1;
  for (let i = where + 1; i < c.argCount; i += 2) {
    if (i > where + 1 || !c.argIs(i, "COUNT") || i + 1 === c.argCount) return c.fail(SYNTAX, null);
    count = argPosition(c, i + 1);
    if (!(count > 0)) return c.fail(COUNT_TOO_SMALL, null);
  }
  return { where, isEnd, count };
}

/**
 * Pops from the first existing list among the arguments `[first, pop.where)`, and replies with its
 * key and the elements. `pop.isEnd` means LEFT.
 */
export function popFirstList(c: CommandContext, first: number, pop: Pop): number {
  for (let key = first; key < pop.where; key++) {
    const found = c.list.findForWrite(key);
    if (found < 0) return STOPPED;
    if (found === 0) continue;
    c.reply.array(2);
    c.reply.bulk(c.bytes, c.argStart(key), c.argEnd(key));
    popElements(c, key, pop.count, pop.isEnd, true);
    return MOVED;
  }
  return NOTHING;
}

/** LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT count] */
function lmpop(c: CommandContext): void {
  const pop = readPop(c, 1, "LEFT", "RIGHT");
  if (pop !== null && popFirstList(c, 2, pop) === NOTHING) c.reply.nilArray();
}

export const LIST_MOVE_COMMANDS = defineCommands("list", [
  {
    name: "rpoplpush",
    syntax: "source:key destination:key#1",
    keys: [keyAt(1, "RW access delete"), keyAt(2, "RW insert")],
    kind: CHANGE_ALL,
    flags: ["denyoom"],
    since: "1.2.0",
    deprecated: ["6.2.0", "LMOVE"],
    complexity: "O(1)",
    summary: "Move the last element of a list to the head of another",
    run: rpoplpush,
  },
  {
    name: "lmove",
    syntax: "source:key destination:key#1 wherefrom(LEFT | RIGHT) whereto(LEFT | RIGHT)",
    keys: [keyAt(1, "RW access delete"), keyAt(2, "RW insert")],
    kind: CHANGE_ALL,
    flags: ["denyoom"],
    since: "6.2.0",
    complexity: "O(1)",
    summary: "Pop an element from a list and push it to another",
    run: lmove,
  },
  {
    name: "lmpop",
    syntax: "numkeys:integer key... where(LEFT | RIGHT) [COUNT=count:integer]",
    keys: [countedKeys(1, "RW access delete")],
    kind: CHANGE_ALL,
    flags: ["slow"],
    since: "7.0.0",
    complexity: "O(N+M)",
    summary: "Pop elements from the first non-empty list",
    run: lmpop,
  },
]);
