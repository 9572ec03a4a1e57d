// The setting `search-default-dialect`, and the warning about queries that depend on it.
//
// The setting becomes the first option of a query, so the client's own DIALECT overrides it. Cursors
// and other nodes, also those of older releases, then get the dialect with the other arguments.
import { latin1 } from "../../bytes/latin1.ts";
import { SEARCH_DIALECT_DEFAULT } from "../../limits.ts";
import type { Services } from "../services.ts";

const OPTIONS_AT = 3;
/** Leading zeros distinguish the inserted dialect from a client's. */
const INSERTED_PREFIX = "000";
const WARNING = "a search query without DIALECT means something else in Redis, whose default " +
  "dialect is 1: after a migration, set search-default-dialect to the value that Redis had, " +
  "or set it to 2 to keep the current meaning";
const encoder = new TextEncoder();
const DIALECT = encoder.encode("DIALECT");
const NUMBERS = [1, 2, 3, 4].map((dialect) => encoder.encode(INSERTED_PREFIX + dialect));

/** Adds the configured dialect to the arguments of FT.SEARCH or FT.AGGREGATE. */
export function insertDefaultDialect(args: Uint8Array[], { settings }: Services): void {
  const dialect = settings.searchDialect || SEARCH_DIALECT_DEFAULT;
  if (dialect !== SEARCH_DIALECT_DEFAULT) args.splice(OPTIONS_AT, 0, DIALECT, NUMBERS[dialect - 1]);
}

/** Returns the number of arguments that `insertDefaultDialect()` has added, on any node. */
export function insertedCount(args: readonly Uint8Array[]): number {
  const [option, value] = args.slice(OPTIONS_AT, OPTIONS_AT + 2).map((arg) => latin1(arg));
  return option === "DIALECT" && value?.startsWith(INSERTED_PREFIX) ? 2 : 0;
}

/** Logs the warning once, unless a dialect is configured. A query may be private, and is omitted. */
export function warnOfDialect(services: Services): void {
  const { settings } = services;
  if (settings.searchDialect !== 0 || settings.hasWarnedOfDialect !== 0) return;
  settings.hasWarnedOfDialect = 1;
  services.log("warning", WARNING);
}
