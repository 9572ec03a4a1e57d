// The definitions of EVAL, EVALSHA, EVAL_RO and EVALSHA_RO. The engine runs the scripts.
import { countedKeys, defineCommands } from "../define_command.ts";
import type { ScriptCall } from "../context/context.ts";

const BY_TEXT: ScriptCall = { isNamed: false, isReadOnly: false };
const BY_SHA1: ScriptCall = { isNamed: true, isReadOnly: false };
const READ_BY_TEXT: ScriptCall = { isNamed: false, isReadOnly: true };
const READ_BY_SHA1: ScriptCall = { isNamed: true, isReadOnly: true };

export const EVAL_COMMANDS = defineCommands("scripting", [
  {
    name: "eval",
    syntax: "script numkeys:integer [key...] [arg...]",
    keys: [countedKeys(2, "RW access update")],
    flags: ["noscript", "stale", "skip_monitor", "no_mandatory_keys", "slow", "lua", "may_write"],
    since: "2.6.0",
    complexity: "Depends on the script that is executed.",
    summary: "Run a Lua script",
    run: (c) => c.runners.scripts.run(c, BY_TEXT),
  },
  {
    name: "evalsha",
    syntax: "sha1 numkeys:integer [key...] [arg...]",
    keys: [countedKeys(2, "RW access update")],
    flags: ["noscript", "stale", "skip_monitor", "no_mandatory_keys", "slow", "lua", "may_write"],
    since: "2.6.0",
    complexity: "Depends on the script that is executed.",
    summary: "Run a cached script by its SHA-1",
    run: (c) => c.runners.scripts.run(c, BY_SHA1),
  },
  {
    name: "eval_ro",
    syntax: "script numkeys:integer [key...] [arg...]",
    keys: [countedKeys(2, "RO access")],
    flags: ["readonly", "noscript", "stale", "skip_monitor", "no_mandatory_keys", "slow", "lua"],
    since: "7.0.0",
    complexity: "Depends on the script that is executed.",
    summary: "Run a read-only Lua script",
    run: (c) => c.runners.scripts.run(c, READ_BY_TEXT),
  },
  {
    name: "evalsha_ro",
    syntax: "sha1 numkeys:integer [key...] [arg...]",
    keys: [countedKeys(2, "RO access")],
    flags: ["readonly", "noscript", "stale", "skip_monitor", "no_mandatory_keys", "slow", "lua"],
    since: "7.0.0",
    complexity: "Depends on the script that is executed.",
    summary: "Run a cached read-only script by its SHA-1",
    run: (c) => c.runners.scripts.run(c, READ_BY_SHA1),
  },
]);
