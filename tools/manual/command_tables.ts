// The manual's lists of commands, generated from their definitions.
import type { Command } from "../../src/commands/command.ts";
import { type CommandArgument, parseSyntax } from "../../src/commands/command_syntax.ts";
import { listedSubcommands } from "../../src/commands/define_command.ts";
import { COMMANDS } from "../../src/commands/table.ts";
import { code } from "./markdown.ts";

const GROUPS = [
  "string",
  "bitmap",
  "hash",
  "set",
  "sorted-set",
  "hyperloglog",
  "geo",
  "list",
  "stream",
  "table",
  "json",
  "search",
  "generic",
  "transactions",
  "scripting",
  "pubsub",
  "connection",
  "server",
  "cluster",
] as const;
const TITLES: Readonly<Record<typeof GROUPS[number], string>> = {
  string: "Strings",
  bitmap: "Bitmaps",
  hash: "Hashes",
  set: "Sets",
  "sorted-set": "Sorted sets",
  hyperloglog: "HyperLogLog",
  geo: "Geospatial",
  list: "Lists",
  stream: "Streams",
  table: "Tables",
  json: "JSON",
  search: "Search",
  generic: "Keys",
  transactions: "Transactions",
  scripting: "Scripts",
  pubsub: "Pub/Sub",
  connection: "Connection",
  server: "Server",
  cluster: "Cluster",
};
/** Matches the `since` of commands that Redis does not have. */
const OWN_VERSION = /^0\./;

/** Returns the commands of Redis by group, and then a table with the syntax of mayfly's own. */
export function commandTables(): string {
  const lists = GROUPS.flatMap((group) => {
    const commands = commandsOf(group).filter((command) => !isOwn(command));
    return commands.length === 0 ? [] : `- **${TITLES[group]}:** ${nameList(commands)}`;
  });
  const own = GROUPS.flatMap(commandsOf).filter(isOwn);
  return `${lists.join("\n")}\n\n${syntaxTable(own)}`;
}

function commandsOf(group: string): Command[] {
  return COMMANDS.topLevel.filter(({ definition }) => definition.group === group)
    .sort((a, b) => a.name < b.name ? -1 : 1)
    .flatMap((command) => {
      const subcommands = group === "cluster" ? [] : listedSubcommands(command);
      return subcommands.length === 0 ? [command] : subcommands;
    })
    .filter((command) => !isInternal(command));
}

/** Lists Redis's commands by name, because its manual has their syntax. */
function nameList(commands: readonly Command[]): string {
  const families = Map.groupBy(commands.map(({ name }) => name.split("|")), ([name]) => name);
  return [...families].map(([name, members]) => {
    const subcommands = members.flatMap((words) => words.slice(1)).join(", ");
    return (subcommands === "" ? name : `${name} (${subcommands})`).toUpperCase();
  }).map((text) => text.replace(/[\w.-]+/g, code)).join(", ");
}

/** Returns a table in which commands with the same arguments share a row. */
function syntaxTable(commands: readonly Command[]): string {
  const groups = Map.groupBy(commands, syntaxCell);
  const rows = [...groups.values()].map((same) =>
    `| ${same.map(nameCell).join(", ")} | ${syntaxCell(same[0])} |`
  );
  return ["| not in Redis | arguments |", "|---|---|", ...rows].join("\n");
}

function isOwn({ definition }: Command): boolean {
  return OWN_VERSION.test(definition.since);
}

function isInternal({ name }: Command): boolean {
  return /^(?:ft\._shard|table\.load|table\._shard|client\|replay)\b/.test(name);
}

function nameCell({ name }: Command): string {
  return code(name.replace("|", " ").toUpperCase());
}

function syntaxCell({ definition }: Command): string {
  const syntax = syntaxOf(parseSyntax(definition.syntax ?? ""));
  return syntax === "" ? "" : code(syntax);
}

/** Formats arguments as Redis's documentation does: `key value [NX | XX] [EX seconds]`. */
function syntaxOf(all: readonly CommandArgument[]): string {
  return all.map(syntaxOfArgument).join(" ");
}

function syntaxOfArgument(argument: CommandArgument): string {
  const { name, type, token, isOptional, arguments: parts = [] } = argument;
  const choices = parts.map(syntaxOfArgument).join(" | ");
  const value = type === "oneof"
    ? isOptional ? choices : `<${choices}>`
    : type === "block"
    ? syntaxOf(parts)
    : name;
  let text = type === "pure-token" ? token! : token === undefined ? value : `${token} ${value}`;
  if (argument.isMultiple) {
    text += ` [${token === undefined || argument.isTokenRepeated ? text : name} ...]`;
  }
  return isOptional ? `[${text}]` : text;
}
