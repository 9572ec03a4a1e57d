// The cases of the command benchmark. Every command of the table appears in a script of
// `datasets.ts`, gets a call generated from its definition, or is listed here with a reason.
import type { Command } from "../../src/commands/command.ts";
import { COMMANDS } from "../../src/commands/table.ts";
import { sampleCall } from "../../tests/support/data/sample_calls.ts";
import { type Dataset, DATASETS } from "./datasets.ts";

export interface Case {
  readonly dataset: Dataset;
  readonly script: string;
  /** The names of the commands that this case measures, as in the command table. */
  readonly commands: readonly string[];
}

export const UNMEASURED: readonly (readonly [names: RegExp, reason: string])[] = [
  [/\|help$|^lolwut$|\|(?:doctor|malloc-stats|graph)$/, "prints a text for people"],
  [/^(?:quit|shutdown|monitor|sync|replconf)$/, "ends the connection or changes its protocol"],
  [
    /^(?:cluster|sentinel|ft\._shard)\||^(?:readonly|readwrite|asking|client\|consistency)$/,
    "needs a cluster",
  ],
  [
    /^(?:save|bgsave|bgrewriteaof|compact|config\|rewrite|acl\|(?:load|save))$/,
    "reads or writes files",
  ],
  [/^debug\||^module\|(?:load|loadex|unload)$/, "is rejected by default"],
  [/^(?:script|function)\|kill$/, "needs a script that is running"],
  [
    /^(?:script\|flush|function\|(?:flush|restore)|memory\|purge)$/,
    "is maintenance, whose work differs between the servers",
  ],
  [/^table\./, "needs a loaded table; bench:peers --only versioned measures those"],
  [/^modelversion$/, "needs the model proxy"],
  [/^object\|freq$/, "needs an LFU policy; OBJECT IDLETIME reads the same bits"],
  [/^ft\.cursor\|/, "needs a cursor from an earlier reply"],
];

const CALLABLE = COMMANDS.all.filter(({ subcommands, arity }) =>
  subcommands === null || arity === -1
);

function caseOf(dataset: Dataset, script: string): Case {
  const commands = script.toLowerCase().split("; ").map((line) => {
    const [name, subcommand] = line.replace(/^\* /, "").split(" ");
    return (COMMANDS.find(`${name}|${subcommand}`) ?? COMMANDS.get(name)).name;
  });
  return { dataset, script, commands };
}

/**
 * Generates a case from a command's definition. Returns null if the command needs a handwritten
 * script, because it may block or change the data or the server.
 */
function generatedCase(command: Command): Case | null {
  if (command.mayWrite || command.has("admin") || command.has("blocking")) return null;
  const call = sampleCall(command), type = call.find((word) => typeof word !== "string")?.key;
  const dataset = DATASETS.find(({ name, keys }) =>
    type === undefined ? name === "server" : keys?.[type] !== undefined
  );
  if (dataset === undefined) return null;
  const nameWords = command.name.split("|").length;
  const words = call.map((word, i) =>
    typeof word !== "string" ? dataset.keys![word.key] : i < nameWords ? word.toUpperCase() : word
  );
  return caseOf(dataset, words.join(" "));
}

const written = DATASETS.flatMap((dataset) =>
  dataset.scripts.map((script) => caseOf(dataset, script))
);
/** GET and the like also appear in other commands' scripts, but deserve a case of their own. */
const leading = new Set(written.map(({ commands }) => commands[0]));
const inScripts = new Set(written.flatMap(({ commands }) => commands));
const isListed = ({ name }: Command) => UNMEASURED.some(([names]) => names.test(name));
const needsCall = (command: Command) =>
  !isListed(command) && !(command.keys.length > 0 ? leading : inScripts).has(command.name);

export const CASES: readonly Case[] = [
  ...CALLABLE.filter(needsCall).flatMap((command) => generatedCase(command) ?? []),
  ...written,
];

/** Returns the names of the commands that have no case, and no listed reason for that. */
export function forgottenCommands(): string[] {
  const measured = new Set(CASES.flatMap(({ commands }) => commands));
  return CALLABLE.filter((command) => !measured.has(command.name) && !isListed(command))
    .map(({ name }) => name);
}
