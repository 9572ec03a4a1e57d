// The setting `search-default-dialect`.
//
// The setting becomes the first option of a query, so the client's own DIALECT overrides it. Cursors
// and other nodes then get the dialect with the other arguments.
import { latin1 } from "../../bytes/latin1.ts";
import { repliesToGlide } from "../connection/glide_clients.ts";
import type { CommandContext } from "../context/context.ts";

const OPTIONS_AT = 3;
/** Leading zeros distinguish the inserted dialect from a client's. */
const INSERTED_PREFIX = "000";
/** GLIDE's search commands are written for Valkey, which has no dialect 1. */
const GLIDE_DIALECT = 2;
const encoder = new TextEncoder();
const DIALECT = encoder.encode("DIALECT");
const NUMBERS = [1, 2, 3, 4].map((dialect) => encoder.encode(INSERTED_PREFIX + dialect));

/** Adds the default dialect, if there is one, to the arguments of FT.SEARCH or FT.AGGREGATE. */
export function insertDefaultDialect(args: Uint8Array[], c: CommandContext): void {
  const dialect = c.services.settings.searchDialect || (repliesToGlide(c) ? GLIDE_DIALECT : 0);
  if (dialect !== 0) args.splice(OPTIONS_AT, 0, DIALECT, NUMBERS[dialect - 1]);
}

/** Returns the number of arguments that `insertDefaultDialect()` has added, on any node. */
export function insertedCount(args: readonly Uint8Array[]): number {
  const [option, value] = args.slice(OPTIONS_AT, OPTIONS_AT + 2).map((arg) => latin1(arg));
  return option === "DIALECT" && value?.startsWith(INSERTED_PREFIX) ? 2 : 0;
}
