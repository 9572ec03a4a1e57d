// The manual's tables of commands, generated from their definitions.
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

/** Returns a Markdown section for each command group. */
export function commandTables(): string {
  return GROUPS.map((group) => `### ${TITLES[group]}\n\n${groupText(group)}`).join("\n\n");
}

function groupText(group: string): string {
  const topLevel = COMMANDS.topLevel.filter(({ definition }) => definition.group === group)
    .sort((a, b) => a.name < b.name ? -1 : 1);
  if (group === "cluster") {
    const names = topLevel.map((command) => code(command.name.toUpperCase())).join(", ");
    return `${names} work on [cluster nodes](../cluster.md#clients). A standalone server replies \`-ERR This instance has cluster support disabled\`.`;
  }
  const commands = topLevel.flatMap((command) => {
    const subcommands = listedSubcommands(command);
    return subcommands.length === 0 ? [command] : subcommands;
  });
  if (group === "search" || group === "table") {
    return syntaxTable(commands.filter((each) => !isInternal(each)));
  }
  return nameList(commands);
}

/** Lists Redis's commands by name, because its manual has their syntax, and the others in full. */
function nameList(commands: readonly Command[]): string {
  const names = commands.filter((command) => !isOwn(command)).map(nameCell).join(", ");
  const own = commands.filter(isOwn);
  return own.length === 0 ? names : `${names}\n\n${syntaxTable(own, "not in Redis")}`;
}

/** Returns a table in which commands with the same arguments share a row. */
function syntaxTable(commands: readonly Command[], title = "commands"): string {
  const groups = Map.groupBy(commands, syntaxCell);
  const rows = [...groups.values()].map((same) =>
    `| ${same.map(nameCell).join(", ")} | ${syntaxCell(same[0])} |`
  );
  return [`| ${title} | arguments |`, "|---|---|", ...rows].join("\n");
}

function isOwn({ definition }: Command): boolean {
  return OWN_VERSION.test(definition.since);
}

function isInternal({ name }: Command): boolean {
  return /^(?:ft\._shard|table\._shard|table\.load)\|/.test(name);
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
