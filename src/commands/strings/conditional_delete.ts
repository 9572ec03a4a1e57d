// DELEX: deletes a key only if its value is, or is not, a given one; so a lock is released without a script.
import { comparisonTooLong, wrongArity } from "../../protocol/error_replies.ts";
import { COMPARE_BYTES_MAX } from "../../limits.ts";
import { CHANGE, type Command, defineCommand, keyAt } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { endLease } from "../leases/lease_end.ts";

const BAD_CONDITION = "ERR Invalid condition. Use IFEQ or IFNE";

/** DELEX key [IFEQ value | IFNE value] */
function delex(c: CommandContext): void {
  const isThere = c.findForChange(1) !== 0;
  // As in Redis, options are looked at only where there is something to delete.
  if (!isThere) {
    if (c.argCount === 2) endLease(c, 1);
    return c.reply.integer(0);
  }
  if (c.argCount > 2) {
    if (c.argCount !== 4) return c.reply.error(wrongArity("delex"));
    const isWanted = c.argIs(2, "IFEQ");
    if (!isWanted && !c.argIs(2, "IFNE")) return c.reply.error(BAD_CONDITION);
    if (c.argLength(3) > COMPARE_BYTES_MAX) {
      return c.reply.error(comparisonTooLong(isWanted ? "IFEQ" : "IFNE"));
    }
    if (!c.requireString() || c.openRead() < 0) return;
    if (c.valueEquals(3) !== isWanted) return c.reply.integer(0);
  }
  c.remove(1);
  c.reply.integer(1);
}

export const CONDITIONAL_DELETE_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "delex",
    syntax: "key [condition(IFEQ=ifeq-value | IFNE=ifne-value)]",
    arity: -2,
    keys: [
      keyAt(
        1,
        "RW delete variable_flags",
        ({ argCount }) => argCount > 2 ? "RW delete" : "RM delete",
      ),
    ],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    group: "string",
    since: "8.4.0",
    complexity: "O(1)",
    summary: "Delete a key, only if its value is the given one, or is not",
    run: delex,
  }),
];
