// TABLE.LIST, which in a cluster scans the primaries of all groups.
import { latin1 } from "../../bytes/latin1.ts";
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { TABLE_PREFIX } from "../../config/table_prefix.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { TableError } from "../../table_format/table_error.ts";
import { parseTableKey } from "../../table_format/table_keys.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { writeValue } from "../context/reply_value.ts";
import { runInTimeSlices } from "../context/turns.ts";
import { askManager } from "./manager_requests.ts";
import { argumentsOf, nextString } from "./owner_requests.ts";
import { orErrorReply } from "./table_changes.ts";
import { TableStore } from "./table_store.ts";

const SCANNED_KEYS = "50000";
const MINUS = 45;

type Client = Pick<CommandContext, "services" | "session">;

/** TABLE.LIST [FILES] */
export function tableList(c: CommandContext): void {
  const { services, session, isInTransaction } = c;
  if (c.argCount > 1) return listFiles(c);
  if (isInTransaction && services.cluster?.slots.isShared) {
    throw new TableError(
      "tables are in several groups, so a transaction or script cannot list them",
    );
  }
  runInTimeSlices(c, orErrorReply(listTables({ services, session }, TableStore.of(c))));
}

/** Replies with the files on this server that no version names. */
function listFiles(c: CommandContext): void {
  if (c.argCount > 2 || !c.argIs(1, "FILES")) throw TableError.of(SYNTAX);
  if (c.isInTransaction) throw new TableError("a transaction or script cannot list the files");
  c.park(
    askManager(c.services, "listUnnamed").then(
      (files): Finish => (reply) => writeValue(reply, files.map((file) => ({ ...file }))),
      (error): Finish => (reply) => reply.error(TableError.from(error).reply),
    ),
  );
}

/** It starts again if slots have moved meanwhile. */
function* listTables(client: Client, tables: TableStore): WaitingWork<Finish> {
  const slots = client.services.cluster?.slots;
  const version = slots?.version;
  const keys = slots?.isShared
    ? yield* keysOfGroups(client, slots.owners)
    : yield* tables.taggedKeys();
  if (slots?.version !== version) return yield* listTables(client, tables);
  const parsed = [...keys].map(parseTableKey);
  const names = parsed.flatMap((it) => it !== null && it.id === undefined ? [it.name] : []);
  return (reply) => writeValue(reply, names.sort());
}

function* keysOfGroups(
  { services, session }: Client,
  groups: Iterable<number>,
): WaitingWork<Set<string>> {
  const keys = new Set<string>();
  for (const group of groups) {
    let next = "0";
    do {
      const command = argumentsOf(
        "SCAN",
        next,
        "MATCH",
        `${TABLE_PREFIX}*}`,
        "COUNT",
        SCANNED_KEYS,
      );
      const reply = yield* resultOf(services.shardGroups!.ask(session, group, command, true));
      const cursor = new ReplyCursor(reply, 1);
      if (reply[0] === MINUS) throw TableError.of(cursor.text());
      cursor.skipLine();
      next = nextName(cursor);
      cursor.type();
      for (let left = cursor.number(); left > 0; left--) keys.add(nextName(cursor));
    } while (next !== "0");
  }
  return keys;
}

function nextName(cursor: ReplyCursor): string {
  return latin1(nextString(cursor)!);
}
