// SYNC and REPLCONF, as far as `redis-cli --rdb` and `--functions-rdb` need them.
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { Session } from "../../session.ts";
import type { CommandContext } from "../context/context.ts";
import { defineCommands } from "../define_command.ts";
import { EVERY_KEY, mayUsePrefixes, READS } from "../prefix_permissions.ts";
import { lateImport } from "../../runtime/late_import.ts";

const NO_REPLICAS = "ERR Redis replication is not supported; SYNC only serves redis-cli --rdb";
const NEEDS_ALL_KEYS = "NOPERM SYNC needs read access to all keys";
/** Options that do not change what is sent. */
const IGNORED_OPTIONS = /^(?:capa|rdb-only|ip-address|version|rdb-no-compress|rdb-no-checksum)$/;

/** What each client has declared with REPLCONF: that it is a replica, or wants only functions. */
const declaredRoles = new WeakMap<Session, "replica" | "functions">();
/**
 * The end of this worker's queue of transfers. They run one at a time, because each buffers a whole
 * value.
 */
let lastTransfer: Promise<unknown> = Promise.resolve();

/** REPLCONF option value [option value ...] */
function replconf(c: CommandContext): void {
  if (c.argCount % 2 === 0) return c.reply.error(SYNTAX);
  for (let i = 1; i < c.argCount; i += 2) {
    const option = c.argExcerpt(i).toLowerCase();
    if (option === "listening-port") {
      // Reject replicas, which would load the file and then wait for changes that never come.
      declaredRoles.set(c.session, "replica");
      return c.reply.error(NO_REPLICAS);
    }
    if (option === "rdb-filter-only") {
      if (!c.argIs(i + 1, "FUNCTIONS")) {
        return c.reply.error(`ERR Unsupported rdb-filter-only option: ${c.argExcerpt(i + 1)}`);
      }
      declaredRoles.set(c.session, "functions");
    } else if (!IGNORED_OPTIONS.test(option)) {
      return c.reply.error(`ERR Unrecognized REPLCONF option: ${c.argExcerpt(i)}`);
    }
  }
  c.reply.ok();
}

const importTransfer = lateImport("SYNC", () => import("./rdb_transfer.ts"));

/** SYNC. Sends an RDB file, and closes the connection. */
function sync(c: CommandContext): void {
  const { session, services, store } = c, role = declaredRoles.get(session);
  if (!mayUsePrefixes(c, EVERY_KEY, READS, NEEDS_ALL_KEYS)) return;
  const isPlainTcp = session.traffic !== undefined && !c.isText && !session.speaksJson;
  if (role === "replica" || !isPlainTcp || services.openClient === undefined) {
    return c.reply.error(NO_REPLICAS);
  }
  const transfer = lastTransfer.then(async () => {
    const { RdbTransfer } = await importTransfer();
    await new RdbTransfer(store, services, session).send(role !== "functions");
    return () => {};
  }).finally(() => session.isClosing = true);
  lastTransfer = transfer.catch(() => {});
  c.park(transfer);
}

export const SYNC_COMMANDS = defineCommands("server", [
  {
    name: "replconf",
    arity: -1,
    flags: ["admin", "noscript", "loading", "stale", "allow_busy"],
    since: "3.0.0",
    complexity: "O(1)",
    summary: "Choose what SYNC sends",
    run: replconf,
  },
  {
    name: "sync",
    flags: ["admin", "noscript", "no_async_loading", "no_multi"],
    summary: "Send all data as an RDB file, for redis-cli --rdb",
    run: sync,
  },
]);
