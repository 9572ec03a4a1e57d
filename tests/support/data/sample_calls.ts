// A valid call of each command, generated from its definition, and the data that the call expects.
import type { Command } from "../../../src/commands/command.ts";
import { type CommandArgument, parseSyntax } from "../../../src/commands/command_syntax.ts";
import { EXAMPLE_ARGUMENTS } from "./example_arguments.ts";

/**
 * For each type that a sample may name, the commands that create such a key. `KEY` stands for its
 * name.
 */
export const KEY_TYPES = {
  new: [],
  string: ["SET KEY 1"],
  hash: ["HSET KEY 1 1 2 2"],
  list: ["RPUSH KEY 1 2"],
  set: ["SADD KEY 1 2"],
  zset: ["ZADD KEY 1 1 2 2"],
  geo: ["GEOADD KEY 1 1 1 2 2 2"],
  hll: ["PFADD KEY 1"],
  json: ["JSON.SET KEY $ 1"],
  stream: ["XGROUP CREATE KEY 1 0 MKSTREAM", "XADD KEY 1-1 1 1"],
  /** Not keys, but routed or permitted like them. */
  prefix: [],
  channel: [],
} as const satisfies Record<string, readonly string[]>;
export type KeyType = keyof typeof KEY_TYPES;

const TYPE_OF_GROUP: Readonly<Record<string, KeyType>> = {
  hash: "hash",
  list: "list",
  set: "set",
  "sorted-set": "zset",
  geo: "geo",
  hyperloglog: "hll",
  json: "json",
  stream: "stream",
};

/** An argument of a sample: literal text, or a key of some type. */
export type Word = string | { readonly key: KeyType };

/** Makes the choices that a syntax leaves open. */
export interface Chooser {
  includes(optional: CommandArgument): boolean;
  repetitions(multiple: CommandArgument): number;
  alternative(choices: readonly CommandArgument[]): CommandArgument;
  value(argument: CommandArgument): string;
}

/** Includes every key, twice where it may be repeated, and otherwise only what is required. */
export const MINIMAL: Chooser = {
  includes: hasKey,
  repetitions: (argument) => hasKey(argument) ? 2 : 1,
  alternative: (choices) => choices.find(hasKey) ?? choices[0],
  value: ({ type }) => type === "unix-time" ? "4102444800" : "1",
};

export function hasKey({ type, arguments: parts = [] }: CommandArgument): boolean {
  return type === "key" || parts.some(hasKey);
}

/** The command's example, or else a call generated from its `syntax`. The name comes first. */
export function sampleCall(command: Command): Word[] {
  const example = EXAMPLE_ARGUMENTS[command.name];
  if (example === undefined) return generateCall(command, MINIMAL);
  const words = example.split(" ").filter((word) => word !== "").map((word): Word => {
    const type = /^<(\w+)>$/.exec(word)?.[1];
    if (type === undefined) return word;
    if (type in KEY_TYPES) return { key: type as KeyType };
    throw new Error(`Cannot read the example of ${command.name}: unknown key type ${type}`);
  });
  return [...command.name.split("|"), ...words];
}

export function generateCall({ name, definition }: Command, chooser: Chooser): Word[] {
  return generateWords(name, definition.group, syntaxOf(definition.syntax ?? ""), chooser);
}

/** The same from an argument tree, which may come from another server's COMMAND DOCS. */
export function generateWords(
  name: string,
  group: string,
  syntax: readonly CommandArgument[],
  chooser: Chooser,
): Word[] {
  const key = { key: TYPE_OF_GROUP[group] ?? "string" };
  const expand = (argument: CommandArgument): Word[] => {
    const { type, token, arguments: parts = [] } = argument;
    if (argument.isOptional && !chooser.includes(argument)) return [];
    const values = Array.from(
      { length: argument.isMultiple ? chooser.repetitions(argument) : 1 },
      (): Word[] => {
        if (type === "pure-token") return [token!];
        if (type === "block") return sequence(parts);
        if (type === "oneof") return expand(chooser.alternative(parts));
        return [type === "key" ? key : chooser.value(argument)];
      },
    );
    if (token === undefined || type === "pure-token") return values.flat();
    return argument.isTokenRepeated
      ? values.flatMap((value) => [token, ...value])
      : [token, ...values.flat()];
  };
  const sequence = (all: readonly CommandArgument[]): Word[] => {
    const expanded = all.map(expand);
    // `numkeys` and `numfields` count the repetitions of the next argument.
    all.forEach((argument, i) => {
      if (!/^num(?:keys|fields|ids)$/.test(argument.name) || i + 1 === all.length) return;
      const count = expanded[i + 1].length / (all[i + 1].arguments?.length ?? 1);
      expanded[i].splice(-1, 1, String(count));
    });
    return expanded.flat();
  };
  return [...name.split("|"), ...sequence(syntax)];
}

const parsed = new Map<string, CommandArgument[]>();

function syntaxOf(text: string): CommandArgument[] {
  if (!parsed.has(text)) parsed.set(text, parseSyntax(text));
  return parsed.get(text)!;
}

/** The commands that create a key of this type and name. */
export function creationOf(type: KeyType, name: string): string[][] {
  return (KEY_TYPES[type] as readonly string[])
    .map((line) => line.split(" ").map((word) => word === "KEY" ? name : word));
}
