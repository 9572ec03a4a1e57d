// Finds the index that a command names, checks permissions, and turns errors into replies.
import { JsonError } from "../../json/json_node.ts";
import { INDEX_DENIED } from "../../protocol/error_replies.ts";
import { type IndexDefinition, SearchError } from "../../search/definition.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { KeyAccess } from "../../acl/user_permissions.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { EVERY_KEY } from "../prefix_permissions.ts";
import { fail } from "./argument_reader.ts";

const encoder = new TextEncoder();

/**
 * Returns the error for a missing index. It has three phrases, because client libraries differ in
 * which one they look for.
 */
export function noSuchIndex(name: string): string {
  return `ERR Unknown index name: ${name}: no such index (Index not found: ${name})`;
}

/** Returns the index with that name or alias. Throws unless the user has `access` to its keys. */
export function openIndex(c: CommandContext, name: string, access: KeyAccess): SearchIndex {
  return indexOpener(c, name, access)(c.session.database);
}

/** Returns `openIndex()` as a function of the database, which stays valid while the command waits. */
export function indexOpener(
  c: CommandContext,
  name: string,
  access: KeyAccess,
): (database: number) => SearchIndex {
  const { searches } = c.services;
  const isAllowed = c.session.permissions === null ? null : mayAccess(c, access);
  return (database) => {
    const index = searches.find(database, name) ?? fail(noSuchIndex(name));
    if (isAllowed?.(index.definition) === false) fail(INDEX_DENIED);
    return index;
  };
}

export function checkPermissions(
  c: CommandContext,
  definition: IndexDefinition,
  access: KeyAccess,
): void {
  if (c.session.permissions !== null && !mayAccess(c, access)(definition)) fail(INDEX_DENIED);
}

/**
 * Returns a function that tests whether the user has `access` to all keys of an index. Unlike the
 * context, the function stays valid while the command waits.
 */
export function mayAccess(
  c: CommandContext,
  access: KeyAccess,
): (definition: IndexDefinition) => boolean {
  const mayUse = c.session.permissions?.prefixTest(c.command, c, access) ?? (() => true);
  return ({ prefixes }) =>
    mayUse(prefixes.length === 0 ? EVERY_KEY : prefixes.map((prefix) => encoder.encode(prefix)));
}

/** Returns the reply for an expected error, and rethrows any other. */
export function errorReply(error: unknown): Finish {
  if (!(error instanceof SearchError || error instanceof JsonError)) throw error;
  return (reply) => reply.error(error.message);
}

/** Returns the result of `run`, or the reply for the expected error that it throws. */
export function orErrorReply<Result>(run: () => Result): Result | Finish {
  try {
    return run();
  } catch (error) {
    return errorReply(error);
  }
}

/**
 * Runs a handler that returns its reply, a promise of it, or nothing if it has replied or parked.
 */
export function respond(c: CommandContext, handle: () => Finish | Promise<Finish> | void): void {
  const outcome = orErrorReply(handle);
  if (outcome instanceof Promise) c.park(outcome.catch(errorReply));
  else outcome?.(c.reply);
}

/** Whether EXEC is running the command ahead of its locks, where it can wait. See `asks_nodes`. */
export function isBeforeExec({ isInTransaction, session }: CommandContext): boolean {
  return !isInTransaction && session.transaction?.isOpen === true;
}
