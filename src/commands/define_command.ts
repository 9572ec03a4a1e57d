// Functions and re-exports for defining commands, so that a handler file needs one import.
import { Command } from "./command.ts";
import { type CommandDefinition, type CommandGroup, GROUPS } from "./command_definition.ts";
import type { CommandContext } from "./context/context.ts";

export type { Command };
export * from "./command_definition.ts";
export * from "../protocol/key_spec.ts";

/** A command in a file's list, or a subcommand in its container's. */
export interface CommandRow extends Omit<CommandDefinition, "group" | "since"> {
  /** The command's version, if not that of its container, or else of its group. */
  readonly since?: string;
  /** The command's group, if not that of its list or container. */
  readonly group?: CommandGroup;
  /** Set for a container such as CLIENT, whose first argument selects one of these. */
  readonly subcommands?: readonly CommandRow[];
}

/** Defines a list of commands in `group`. Each container also gets a HELP subcommand. */
export function defineCommands(group: CommandGroup, rows: readonly CommandRow[]): Command[] {
  return rows.map(({ subcommands, ...row }) => {
    const definition = { group, since: GROUPS[row.group ?? group].since, ...row };
    return subcommands ? defineContainer(definition, subcommands) : new Command(definition);
  });
}

function defineContainer(definition: CommandDefinition, rows: readonly CommandRow[]): Command {
  const { name, group, since, helpCategories = [] } = definition;
  const inherited = (definition.flags ?? []).filter((flag) =>
    flag === "protected" || flag === "while_paused"
  );
  const help: CommandRow = {
    name: `${name}|help`,
    flags: inherited,
    unlistedFlags: ["loading"],
    categories: helpCategories,
    summary: "Print this help",
    run: (c) => replyHelp(c, name, byName),
  };
  const subcommands = defineCommands(group, [...rows, help].map((row) => ({ since, ...row })));
  const byName: ReadonlyMap<string, Command> = new Map(
    subcommands.map((command) => [command.name.slice(name.length + 1), command]),
  );
  return new Command(definition, byName);
}

/** Returns the subcommands that COMMAND and the manual list, which are all except HELP. */
export function listedSubcommands({ subcommands }: Command): Command[] {
  return [...subcommands ?? []].filter(([name]) => name !== "help").map(([, command]) => command);
}

function replyHelp(
  { reply }: CommandContext,
  container: string,
  subcommands: ReadonlyMap<string, Command>,
): void {
  reply.array(1 + subcommands.size * 2);
  reply.status(
    `${container.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`,
  );
  for (const [name, { definition }] of subcommands) {
    reply.status(name.toUpperCase());
    reply.status(`    ${definition.summary}.`);
  }
}
