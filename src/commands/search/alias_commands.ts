// FT.ALIASADD, FT.ALIASUPDATE and FT.ALIASDEL: further names of search indexes, so that a new index takes the place of an old one
// while clients go on.
import type { SearchIndex } from "../../search/search_index.ts";
import { type Command, defineCommand } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { CHANGES } from "../prefix_rights.ts";
import { openedIndex, problemSince, publish } from "./index_commands.ts";

const ALIASES_MAX = 100;

/** FT.ALIASADD alias index */
function add(c: CommandContext): void {
  give(c, false);
}

/** FT.ALIASUPDATE alias index */
function update(c: CommandContext): void {
  give(c, true);
}

function give(c: CommandContext, mayMove: boolean): void {
  const alias = c.argText(1), index = openedIndex(c, CHANGES, 2);
  if (index === null) return;
  const { searches } = c.services, before = searches.find(c.session.database, alias);
  if (before !== null && (!mayMove || before.name === alias)) {
    return c.reply.error(`ERR Alias already exists: ${alias}`);
  }
  if (before === index) return c.reply.ok();
  // Moving an alias also changes the index that loses it.
  if (before !== null && openedIndex(c, CHANGES) === null) return;
  // First the new one: meanwhile the alias leads to the older index.
  const problem = rename(c, index, [...index.definition.aliases ?? [], alias]) ??
    (before === null ? null : take(c, before, alias));
  if (problem === null) c.reply.ok();
  else c.reply.error(problem);
}

/** FT.ALIASDEL alias */
function remove(c: CommandContext): void {
  const alias = c.argText(1), index = c.services.searches.find(c.session.database, alias);
  if (index === null || index.name === alias) {
    return c.reply.error(`ERR Alias does not exist: ${alias}`);
  }
  if (openedIndex(c, CHANGES) === null) return;
  const problem = take(c, index, alias);
  if (problem === null) c.reply.ok();
  else c.reply.error(problem);
}

function take(c: CommandContext, index: SearchIndex, alias: string): string | null {
  return rename(c, index, (index.definition.aliases ?? []).filter((each) => each !== alias));
}

/** Gives what is wrong. */
function rename(c: CommandContext, index: SearchIndex, aliases: string[]): string | null {
  if (aliases.length > ALIASES_MAX) return `ERR an index has at most ${ALIASES_MAX} aliases`;
  return publish(c, index.name, { ...index.definition, aliases }, () => problemSince(c, index));
}

export const ALIAS_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "ft.aliasadd",
    syntax: "alias index",
    arity: 3,
    flags: ["write", "noscript", "slow"],
    unlistedFlags: ["no_multi"],
    group: "search",
    since: "1.0.0",
    complexity: "O(1)",
    summary: "Give a search index another name",
    run: add,
  }),
  defineCommand({
    name: "ft.aliasupdate",
    syntax: "alias index",
    arity: 3,
    flags: ["write", "noscript", "slow"],
    unlistedFlags: ["no_multi"],
    group: "search",
    since: "1.0.0",
    complexity: "O(1)",
    summary: "Give a search index another name, which may have been that of another one",
    run: update,
  }),
  defineCommand({
    name: "ft.aliasdel",
    syntax: "alias",
    arity: 2,
    flags: ["write", "noscript", "slow"],
    unlistedFlags: ["no_multi"],
    group: "search",
    since: "1.0.0",
    complexity: "O(1)",
    summary: "Take another name from a search index",
    run: remove,
  }),
];
