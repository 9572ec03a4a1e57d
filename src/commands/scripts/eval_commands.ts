// The definitions of EVAL, EVALSHA, EVAL_RO and EVALSHA_RO. The engine runs the scripts.
import { type CommandRow, countedKeys, defineCommands } from "../define_command.ts";
import type { ScriptCall } from "../context/context.ts";

const FLAGS = ["noscript", "stale", "skip_monitor", "no_mandatory_keys", "slow", "lua"] as const;

function evalCommand(name: string, summary: string) {
  const call: ScriptCall = {
    isNamed: name.startsWith("evalsha"),
    isReadOnly: name.endsWith("_ro"),
  };
  return {
    name,
    syntax: `${call.isNamed ? "sha1" : "script"} numkeys:integer [key...] [arg...]`,
    keys: [countedKeys(2, call.isReadOnly ? "RO access" : "RW access update")],
    flags: call.isReadOnly ? ["readonly", ...FLAGS] : [...FLAGS, "may_write"],
    since: call.isReadOnly ? "7.0.0" : "2.6.0",
    complexity: "Depends on the script that is executed.",
    summary,
    run: (c) => c.runners.scripts.run(c, call),
  } satisfies CommandRow;
}

export const EVAL_COMMANDS = defineCommands("scripting", [
  evalCommand("eval", "Run a Lua script"),
  evalCommand("evalsha", "Run a cached script by its SHA-1"),
  evalCommand("eval_ro", "Run a read-only Lua script"),
  evalCommand("evalsha_ro", "Run a cached read-only script by its SHA-1"),
]);
