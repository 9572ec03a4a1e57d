// Functions and re-exports for defining commands, so that a handler file needs one import.
import { Command } from "./command.ts";
import type { CommandDefinition } from "./command_definition.ts";
import type { CommandContext } from "./context/context.ts";

export type { Command };
export * from "./command_definition.ts";
export * from "../protocol/key_spec.ts";

export function defineCommand(definition: CommandDefinition): Command {
  return new Command(definition);
}

/**
 * Defines a command such as CLIENT, whose first argument selects one of `subcommands`. Adds its
 * HELP.
 */
export function defineContainer(
  definition: CommandDefinition,
  subcommands: readonly Command[],
): Command {
  const { name, group, since, helpCategories = [] } = definition;
  const inherited = (definition.flags ?? []).filter((flag) =>
    flag === "protected" || flag === "while_paused"
  );
  const help = defineCommand({
    name: `${name}|help`,
    arity: 2,
    flags: inherited,
    unlistedFlags: ["loading"],
    categories: helpCategories,
    group,
    since,
    summary: "Print this help",
    run: (c) => replyHelp(c, name, byName),
  });
  const byName: ReadonlyMap<string, Command> = new Map(
    [...subcommands, help].map((command) => [command.name.slice(name.length + 1), command]),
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
