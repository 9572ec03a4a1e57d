// The manual's tables of commands, generated from their definitions.
import type { Command } from "../../src/commands/command.ts";
import { type CommandArgument, parseSyntax } from "../../src/commands/command_syntax.ts";
import { listedSubcommands } from "../../src/commands/define_command.ts";
import { COMMANDS } from "../../src/commands/table.ts";
import { code, escaped } from "./markdown.ts";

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
/** The groups whose tables have descriptions. The others would only repeat Redis's manual. */
const DESCRIBED_GROUPS: readonly string[] = ["search"];
/** Matches the `since` of commands that Redis does not have. */
const OWN_VERSION = /^0\./;

/** Abbreviations of syntaxes that are too long for a table. The page lists their filters. */
const SHORT_SYNTAX: Readonly<Record<string, string>> = {
  "client|list": "[filter value ...]",
  "client|kill": "<ip:port | filter value [filter value ...]>",
};

/** Returns a Markdown heading and table for each command group. */
export function commandTables(): string {
  return GROUPS.map((group) => `### ${TITLES[group]}\n\n${groupText(group)}`).join("\n\n");
}

function groupText(group: string): string {
  const topLevel = COMMANDS.topLevel.filter(({ definition }) => definition.group === group)
    .sort((a, b) => a.name < b.name ? -1 : 1);
  if (group === "cluster") {
    const names = topLevel.map((command) => code(command.name.toUpperCase())).join(", ");
    return `${names} work on [cluster nodes](cluster.md#clients). A standalone server replies \`-ERR This instance has cluster support disabled\`.`;
  }
  const commands = topLevel.flatMap((command) => {
    const subcommands = listedSubcommands(command);
    return subcommands.length === 0 ? [command] : subcommands;
  });
  return DESCRIBED_GROUPS.includes(group) ? describedTable(commands) : syntaxTable(commands);
}

function describedTable(commands: readonly Command[]): string {
  const rows = commands.map((command) =>
    `| ${nameCell(command)} | ${syntaxCell(command)} | ${escaped(command.definition.summary)} |`
  );
  return ["| command | arguments | description |", "|---|---|---|", ...rows].join("\n");
}

/** Returns a table in which Redis's commands with the same arguments share a row. */
function syntaxTable(commands: readonly Command[]): string {
  const groups = Map.groupBy(commands, (command) => isOwn(command) ? command : syntaxCell(command));
  const rows = [...groups.values()].map((same) =>
    `| ${same.map(nameCell).join(", ")} | ${syntaxCell(same[0])} |`
  );
  return ["| commands | arguments |", "|---|---|", ...rows].join("\n");
}

function isOwn({ definition }: Command): boolean {
  return OWN_VERSION.test(definition.since);
}

function nameCell(command: Command): string {
  const name = code(command.name.replace("|", " ").toUpperCase());
  return isOwn(command) ? `${name} (not in Redis)` : name;
}

function syntaxCell({ name, definition }: Command): string {
  const syntax = SHORT_SYNTAX[name] ?? syntaxOf(parseSyntax(definition.syntax ?? ""));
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
