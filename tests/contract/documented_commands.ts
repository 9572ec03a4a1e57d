// Reads a server's COMMAND DOCS into the argument trees from which calls are generated.
import type { CommandArgument } from "../../src/commands/command_syntax.ts";
import { connect, plain } from "../support/clients/resp_client.ts";

export interface DocumentedCommand {
  readonly name: string;
  readonly group: string;
  readonly syntax: readonly CommandArgument[];
  readonly fields: ReadonlyMap<string, unknown>;
}

function mapOf(flat: unknown): Map<string, unknown> {
  const items = (flat ?? []) as unknown[];
  return new Map(items.flatMap((item, i) => i % 2 === 0 ? [[item as string, items[i + 1]]] : []));
}

function argumentsOf(list: unknown): CommandArgument[] {
  return ((list ?? []) as unknown[]).map(mapOf).map((fields) => {
    const flags = (fields.get("flags") ?? []) as string[];
    return {
      name: fields.get("name") as string,
      type: fields.get("type") as string,
      ...fields.has("token") ? { token: fields.get("token") as string } : {},
      isOptional: flags.includes("optional"),
      isMultiple: flags.includes("multiple"),
      isTokenRepeated: flags.includes("multiple_token"),
      ...fields.has("arguments") ? { arguments: argumentsOf(fields.get("arguments")) } : {},
    };
  });
}

function commandsOf(reply: unknown): DocumentedCommand[] {
  return [...mapOf(reply)].flatMap(([name, flat]) => {
    const fields = mapOf(flat), group = fields.get("group") as string;
    const own = {
      name: name.toLowerCase(),
      group,
      syntax: argumentsOf(fields.get("arguments")),
      fields,
    };
    return [own, ...commandsOf(fields.get("subcommands"))];
  });
}

/** All commands and subcommands except HELP, by name in alphabetical order. */
export async function documentedCommands(port: number): Promise<Map<string, DocumentedCommand>> {
  using client = await connect(port);
  const all = commandsOf(plain(await client.command("COMMAND", "DOCS")))
    .filter(({ name }) => !name.endsWith("|help")).sort((a, b) => a.name < b.name ? -1 : 1);
  return new Map(all.map((command) => [command.name, command]));
}

/** The keywords in an argument tree. */
export function tokensOf(syntax: readonly CommandArgument[]): string[] {
  return syntax.flatMap((
    { token, arguments: parts = [] },
  ) => [...token ? [token.toUpperCase()] : [], ...tokensOf(parts)]);
}
