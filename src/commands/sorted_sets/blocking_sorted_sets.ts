// Blocking sorted set commands: BZPOPMIN, BZPOPMAX and BZMPOP.
import { CHANGE_ALL, countedKeys, defineCommands, keyRange } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import {
  keysAfterCount,
  keysBeforeTimeout,
  readTimeout,
  waitForKeys,
} from "../context/key_waits.ts";
import { TYPE_SORTED_SET } from "../../store/store.ts";
import { reuseScoredMembers, takeScoredMembers } from "../../keyspace/scored_members.ts";
import { popFirstSet, popMembers } from "./sorted_set_pops.ts";
import { readPop } from "../lists/list_moves.ts";

/** BZPOPMIN key [key ...] timeout, BZPOPMAX */
function popCommand(isMax: boolean) {
  const command = isMax ? "bzpopmax" : "bzpopmin";
  return (c: CommandContext): void => {
    const last = c.argCount - 1, timeoutMs = readTimeout(c, last);
    if (timeoutMs < 0) return;
    for (let key = 1; key < last; key++) {
      const found = c.sortedSet.findForWrite(key);
      if (found < 0) return;
      if (found === 0) continue;
      const members = takeScoredMembers();
      if (!popMembers(c, key, 1, isMax, members)) return;
      c.reply.array(3);
      c.reply.bulk(c.bytes, c.argStart(key), c.argEnd(key));
      c.reply.bulk(members.bytes, members.startOf(0), members.endOf(0));
      c.reply.double(members.scoreOf(0));
      return reuseScoredMembers(members);
    }
    waitForKeys(c, { timeoutMs, type: TYPE_SORTED_SET, command, keys: keysBeforeTimeout(c) });
  };
}

/** BZMPOP timeout numkeys key [key ...] MIN | MAX [COUNT count] */
function bzmpop(c: CommandContext): void {
  const pop = readPop(c, 2, "MAX", "MIN"), timeoutMs = pop === null ? -1 : readTimeout(c, 1);
  if (pop === null || timeoutMs < 0 || popFirstSet(c, 3, pop)) return;
  waitForKeys(c, {
    timeoutMs,
    type: TYPE_SORTED_SET,
    command: "bzmpop",
    keys: keysAfterCount(c, pop.where),
  });
}

const BLOCKING_POP = {
  syntax: "key... timeout:double",
  keys: [keyRange(1, -2, "RW access delete")],
  kind: CHANGE_ALL,
  flags: ["blocking", "fast"],
  since: "5.0.0",
  complexity: "O(log(N))",
} as const;

export const BLOCKING_SORTED_SET_COMMANDS = defineCommands("sorted-set", [
  {
    ...BLOCKING_POP,
    name: "bzpopmin",
    summary: "Blocking form of ZPOPMIN",
    run: popCommand(false),
  },
  {
    ...BLOCKING_POP,
    name: "bzpopmax",
    summary: "Blocking form of ZPOPMAX",
    run: popCommand(true),
  },
  {
    name: "bzmpop",
    syntax: "timeout:double numkeys:integer key... where(MIN | MAX) [COUNT=count:integer]",
    keys: [countedKeys(2, "RW access delete")],
    kind: CHANGE_ALL,
    flags: ["blocking"],
    since: "7.0.0",
    complexity: "O(K+M*log(N))",
    summary: "Blocking form of ZMPOP",
    run: bzmpop,
  },
]);
