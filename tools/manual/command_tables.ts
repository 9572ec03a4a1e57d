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
const DESCRIBED_GROUPS: readonly string[] = ["json", "search", "server"];
/** Matches the `since` of commands that Redis does not have. */
const OWN_VERSION = /^0\./;

/** Abbreviations of syntaxes that are too long for a table. The page lists their filters. */
const SHORT_SYNTAX: Readonly<Record<string, string>> = {
  "client|list": "[filter value ...]",
  "client|kill": "<ip:port | filter value [filter value ...]>",
};

/** Returns a Markdown heading and table for each command group. */
export function commandTables(): string {
  const lines: string[] = [];
  for (const group of GROUPS) {
    lines.push("", `### ${TITLES[group]}`, "");
    const isDescribed = DESCRIBED_GROUPS.includes(group);
    const line = (row: Command) => tableRow(row, isDescribed);
    if (isDescribed) lines.push("| command | arguments | description |", "|---|---|---|");
    else if (group !== "cluster") lines.push("| command | arguments |", "|---|---|");
    const rows = COMMANDS.topLevel.filter(({ definition }) => definition.group === group);
    for (const row of rows.sort((a, b) => a.name < b.name ? -1 : 1)) {
      const subcommands = listedSubcommands(row);
      if (group === "cluster") continue;
      if (subcommands.length === 0) lines.push(line(row));
      else lines.push(...subcommands.map(line));
    }
    if (group === "cluster") {
      const names = rows.map((row) => code(row.name.toUpperCase())).join(", ");
      lines.push(
        `${names} work on [cluster nodes](cluster.md#clients). A standalone server replies \`-ERR This instance has cluster support disabled\`.`,
      );
    }
  }
  return lines.slice(1).join("\n");
}

function tableRow(row: Command, isDescribed: boolean): string {
  const name = row.name.replace("|", " ").toUpperCase();
  const own = OWN_VERSION.test(row.definition.since) ? " (not in Redis)" : "";
  const syntax = SHORT_SYNTAX[row.name] ?? syntaxOf(parseSyntax(row.definition.syntax ?? ""));
  const description = isDescribed ? ` ${escaped(row.definition.summary)} |` : "";
  return `| ${code(name)}${own} | ${syntax === "" ? "" : code(syntax)} |${description}`;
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
