// MODULE, on a server that loads no modules.
import * as errors from "../../protocol/error_replies.ts";
import { type CommandRow, defineCommands } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { MODULES } from "../../version.ts";
import { writeValue } from "../context/reply_value.ts";

/** MODULE LIST */
function listModules({ reply }: CommandContext): void {
  const modules = MODULES.map(({ name, version }) => ({ name, ver: version, path: "", args: [] }));
  writeValue(reply, modules);
}

const rejectModuleCommand = (c: CommandContext) => c.reply.error(errors.NO_MODULES);

const CHANGES_MODULES = {
  flags: ["admin", "noscript", "no_async_loading"],
  unlistedFlags: ["loading"],
  complexity: "O(1)",
  run: rejectModuleCommand,
} as const;

const MODULE_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "module|list",
    flags: ["admin", "noscript"],
    unlistedFlags: ["loading"],
    complexity: "O(N) where N is the number of loaded modules.",
    tips: "nondeterministic_output_order",
    summary: "List the built-in modules",
    run: listModules,
  },
  {
    ...CHANGES_MODULES,
    name: "module|load",
    syntax: "path [arg...]",
    summary: "Not supported: modules cannot be loaded",
  },
  {
    ...CHANGES_MODULES,
    name: "module|loadex",
    syntax: "path [{CONFIG=configs(name value)}...] [ARGS=args(arg)...]",
    since: "7.0.0",
    summary: "Not supported: modules cannot be loaded",
  },
  {
    ...CHANGES_MODULES,
    name: "module|unload",
    syntax: "name",
    summary: "Not supported: modules cannot be unloaded",
  },
];

export const MODULE_COMMANDS = defineCommands("server", [
  {
    name: "module",
    since: "4.0.0",
    complexity: "Depends on subcommand.",
    summary: "Module commands",
    subcommands: MODULE_SUBCOMMANDS,
  },
]);
