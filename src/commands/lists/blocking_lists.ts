// Blocking list commands: BLPOP, BRPOP, BLMOVE, BRPOPLPUSH and BLMPOP.
import { CHANGE_ALL, countedKeys, defineCommands, keyAt, keyRange } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import {
  keysAfterCount,
  keysBeforeTimeout,
  NO_TIMEOUT,
  readTimeout,
  waitForKeys,
} from "../context/key_waits.ts";
import { TYPE_LIST } from "../../store/store.ts";
import { moveElement, NOTHING, popFirstList, readListEnd, readPop } from "./list_moves.ts";
import { popElements } from "./lists.ts";

/** BLPOP key [key ...] timeout, BRPOP */
function popCommand(isHead: boolean) {
  const name = isHead ? "blpop" : "brpop";
  return (c: CommandContext): void => {
    const last = c.argCount - 1, timeoutMs = readTimeout(c, last);
    if (timeoutMs < 0) return;
    for (let key = 1; key < last; key++) {
      const found = c.list.findForWrite(key);
      if (found < 0) return;
      if (found === 0) continue;
      c.reply.array(2);
      c.reply.bulk(c.bytes, c.argStart(key), c.argEnd(key));
      return popElements(c, key, 1, isHead, false);
    }
    waitForKeys(c, { timeoutMs, type: TYPE_LIST, command: name, keys: keysBeforeTimeout(c) });
  };
}

/** BLMPOP timeout numkeys key [key ...] LEFT | RIGHT [COUNT count] */
function blmpop(c: CommandContext): void {
  const pop = readPop(c, 2, "LEFT", "RIGHT"), timeoutMs = pop === null ? -1 : readTimeout(c, 1);
  if (pop === null || timeoutMs < 0 || popFirstList(c, 3, pop) !== NOTHING) return;
  waitForKeys(c, {
    timeoutMs,
    type: TYPE_LIST,
    command: "blmpop",
    keys: keysAfterCount(c, pop.where),
  });
}

/** BLMOVE source destination LEFT | RIGHT LEFT | RIGHT timeout */
function blmove(c: CommandContext): void {
  const from = readListEnd(c, 3), to = from < 0 ? -1 : readListEnd(c, 4);
  if (to >= 0) move(c, "blmove", from === 1, to === 1);
}

/** BRPOPLPUSH source destination timeout */
function brpoplpush(c: CommandContext): void {
  move(c, "brpoplpush", false, true);
}

function move(c: CommandContext, name: string, fromHead: boolean, toHead: boolean): void {
  const last = c.argCount - 1, timeoutMs = readTimeout(c, last), args: Uint8Array[] = [];
  if (timeoutMs < 0 || moveElement(c, fromHead, toHead) !== NOTHING) return;
  for (let i = 1; i < last; i++) args.push(c.argBytes(i).slice());
  args.push(NO_TIMEOUT);
  const keys = [{ index: 1, args, keyArgument: 1 }];
  waitForKeys(c, { timeoutMs, type: TYPE_LIST, command: name, keys }, () => c.reply.nil());
}

const BLOCKING_POP = {
  syntax: "key... timeout:double",
  keys: [keyRange(1, -2, "RW access delete")],
  kind: CHANGE_ALL,
  flags: ["blocking"],
  since: "2.0.0",
  complexity: "O(N)",
} as const;

export const BLOCKING_LIST_COMMANDS = defineCommands("list", [
  {
    ...BLOCKING_POP,
    name: "blpop",
    summary: "Blocking form of LPOP, over several lists",
    run: popCommand(true),
  },
  {
    ...BLOCKING_POP,
    name: "brpop",
    summary: "Blocking form of RPOP, over several lists",
    run: popCommand(false),
  },
  {
    name: "blmpop",
    syntax: "timeout:double numkeys:integer key... where(LEFT | RIGHT) [COUNT=count:integer]",
    keys: [countedKeys(2, "RW access delete")],
    kind: CHANGE_ALL,
    flags: ["blocking"],
    since: "7.0.0",
    complexity: "O(N+M)",
    summary: "Blocking form of LMPOP",
    run: blmpop,
  },
  {
    name: "blmove",
    syntax: "source:key destination:key#1 wherefrom(LEFT | RIGHT) whereto(LEFT | RIGHT) " +
      "timeout:double",
    keys: [keyAt(1, "RW access delete"), keyAt(2, "RW insert")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "blocking"],
    since: "6.2.0",
    complexity: "O(1)",
    summary: "Blocking form of LMOVE",
    run: blmove,
  },
  {
    name: "brpoplpush",
    syntax: "source:key destination:key#1 timeout:double",
    keys: [keyAt(1, "RW access delete"), keyAt(2, "RW insert")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "blocking"],
    since: "2.2.0",
    deprecated: ["6.2.0", "BLMOVE"],
    complexity: "O(1)",
    summary: "Blocking form of RPOPLPUSH",
    run: brpoplpush,
  },
]);
