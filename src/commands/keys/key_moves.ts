// RENAME, RENAMENX, COPY, MOVE and SWAPDB.
import { NO_SUCH_KEY, SAME_OBJECTS, SYNTAX } from "../../protocol/error_replies.ts";
import { CHANGE_ALL, defineCommands, keyAt } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import {
  isDatabase,
  readDatabase,
  readInt32,
  selectDatabase,
  swapDatabases,
} from "../databases.ts";
import { kindOf } from "../value_kinds.ts";
import { moveValue } from "./value_move.ts";

/** The pseudo argument index by which MOVE and COPY refer to the key in the target database. */
const TARGET = 64;

/** RENAME key newkey, RENAMENX key newkey */
function rename(onlyAbsent: boolean): (c: CommandContext) => void {
  return (c) => {
    if (c.findForWrite(1) === 0) return c.reply.error(NO_SUCH_KEY);
    if (isSameKey(c, 1, 2)) return onlyAbsent ? c.reply.integer(0) : c.reply.ok();
    if (onlyAbsent) {
      if (c.findForWrite(2) !== 0) return c.reply.integer(0);
      c.findForWrite(1);
    }
    if (!moveValue(c, 2, "rename_from", "rename_to")) return;
    if (onlyAbsent) c.reply.integer(1);
    else c.reply.ok();
  };
}

/** Whether two arguments are the same bytes. */
export function isSameKey(c: CommandContext, a: number, b: number): boolean {
  const { bytes } = c, first = c.argStart(a), second = c.argStart(b), length = c.argEnd(a) - first;
  if (length !== c.argEnd(b) - second) return false;
  for (let i = 0; i < length; i++) if (bytes[first + i] !== bytes[second + i]) return false;
  return true;
}

/** MOVE key db */
function prepareMove(c: CommandContext): boolean {
  const number = readDatabase(c, 2);
  if (number < 0) return false;
  if (number === c.session.databaseNumber) return c.fail(SAME_OBJECTS, false);
  c.setTarget(TARGET, 1, c.services.settings.databaseAt(number));
  return true;
}

function move(c: CommandContext): void {
  if (c.findForWrite(1) === 0 || c.findForWrite(TARGET) !== 0) return c.reply.integer(0);
  c.findForWrite(1);
  if (moveValue(c, TARGET, "move_from", "move_to")) c.reply.integer(1);
}

let replaces = false;

/** COPY source destination [DB db] [REPLACE] */
function prepareCopy(c: CommandContext): boolean {
  let number = c.session.databaseNumber;
  replaces = false;
  for (let i = 3; i < c.argCount; i++) {
    if (c.argIs(i, "REPLACE")) replaces = true;
    else if (c.argIs(i, "DB") && i + 1 < c.argCount) {
      number = readDatabase(c, ++i);
      if (number < 0) return false;
    } else return c.fail(SYNTAX, false);
  }
  if (number !== c.session.databaseNumber) {
    c.setTarget(TARGET, 2, c.services.settings.databaseAt(number));
  } else if (isSameKey(c, 1, 2)) {
    return c.fail(SAME_OBJECTS, false);
  }
  return true;
}

function copy(c: CommandContext): void {
  if (c.findForWrite(1) === 0) return c.reply.integer(0);
  const toIndex = c.targetIndex === 0 ? 2 : TARGET;
  if (c.findForWrite(toIndex) !== 0 && !replaces) return c.reply.integer(0);
  c.findForWrite(1);
  if (!kindOf(c).copy(c, 1, toIndex, c.expiresAtMs)) return;
  c.notify("copy_to", toIndex);
  c.reply.integer(1);
}

/** SWAPDB index1 index2 */
function swapdb(c: CommandContext): void {
  const first = readInt32(c, 1, "ERR invalid first DB index");
  if (first !== first) return;
  const second = readInt32(c, 2, "ERR invalid second DB index");
  if (second !== second || !isDatabase(c, first) || !isDatabase(c, second)) return;
  swapDatabases(c, first, second);
  selectDatabase(c.session, c.services.settings, c.session.databaseNumber);
  c.reply.ok();
}

const MOVES_KEY = { kind: CHANGE_ALL, complexity: "O(1)" } as const;

export const KEY_MOVE_COMMANDS = defineCommands("generic", [
  {
    ...MOVES_KEY,
    name: "rename",
    syntax: "key newkey:key#1",
    keys: [keyAt(1, "RW access delete"), keyAt(2, "OW update")],
    flags: ["copies_value", "slow"],
    summary: "Rename a key, replacing the destination",
    run: rename(false),
  },
  {
    ...MOVES_KEY,
    name: "renamenx",
    syntax: "key newkey:key#1",
    keys: [keyAt(1, "RW access delete"), keyAt(2, "OW insert")],
    flags: ["fast", "copies_value", "slow"],
    summary: "Rename a key if the destination does not exist",
    run: rename(true),
  },
  {
    name: "copy",
    syntax: "source:key destination:key#1 [DB=destination-db:integer] [REPLACE]",
    keys: [keyAt(1, "RO access"), keyAt(2, "OW update")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "copies_value", "slow"],
    since: "6.2.0",
    complexity: "O(N)",
    summary: "Copy a key",
    prepare: prepareCopy,
    run: copy,
  },
  {
    ...MOVES_KEY,
    name: "move",
    syntax: "key db:integer",
    keys: [keyAt(1, "RW access update")],
    flags: ["fast", "copies_value", "slow"],
    summary: "Move a key to another database",
    prepare: prepareMove,
    run: move,
  },
  {
    name: "swapdb",
    syntax: "index1:integer index2:integer",
    flags: ["write", "fast", "slow", "small_effects"],
    categories: ["keyspace", "dangerous"],
    group: "server",
    since: "4.0.0",
    complexity: "O(N)",
    summary: "Swap two databases atomically",
    run: swapdb,
  },
]);
