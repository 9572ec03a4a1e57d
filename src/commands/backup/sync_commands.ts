// SYNC and REPLCONF, as far as `redis-cli --rdb`, `--functions-rdb` and our own tools need them.
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { Session } from "../../session.ts";
import type { CommandContext } from "../context/context.ts";
import { readDatabase } from "../databases.ts";
import { defineCommands } from "../define_command.ts";
import { EVERY_KEY, mayUsePrefixes, READS } from "../prefix_permissions.ts";
import { lateImport } from "../../runtime/late_import.ts";
import type { KeySelection } from "./point_in_time_copy.ts";

const NO_REPLICAS = "ERR Redis replication is not supported; SYNC only serves redis-cli --rdb";
const NEEDS_ALL_KEYS = "NOPERM SYNC needs read access to all keys";
/** Options that do not change what is sent. */
const IGNORED_OPTIONS = /^(?:capa|rdb-only|ip-address|version|rdb-no-compress|rdb-no-checksum)$/;

/** What a client has declared with REPLCONF. */
interface Declarations extends Partial<KeySelection> {
  readonly isReplica?: true;
}

const declarations = new WeakMap<Session, Declarations>();
/** The end of this worker's queue of transfers. They run one at a time, because each has a file. */
let lastTransfer: Promise<unknown> = Promise.resolve();

/** REPLCONF option value [option value ...] */
function replconf(c: CommandContext): void {
  if (c.argCount % 2 === 0) return c.reply.error(SYNTAX);
  const declare = (more: Declarations) =>
    declarations.set(c.session, { ...declarations.get(c.session), ...more });
  for (let i = 1; i < c.argCount; i += 2) {
    const option = c.argExcerpt(i).toLowerCase();
    if (option === "listening-port") {
      // Reject replicas, which would load the file and then wait for changes that never come.
      declare({ isReplica: true });
      return c.reply.error(NO_REPLICAS);
    }
    if (option === "rdb-filter-only") {
      if (c.argIs(i + 1, "FUNCTIONS")) declare({ databases: [] });
      else if (c.argIs(i + 1, "INDEXES")) declare({ omitsKeys: true });
      else return c.reply.error(`ERR Unsupported rdb-filter-only option: ${c.argExcerpt(i + 1)}`);
    } else if (option === "rdb-match") {
      // As in KEYS, a lone star also matches the empty key.
      declare({ pattern: c.argIs(i + 1, "*") ? null : c.argBytes(i + 1).slice() });
    } else if (option === "rdb-skip") {
      if (!c.argIs(i + 1, "TABLES")) return c.reply.error(SYNTAX);
      declare({ omitsTables: true });
    } else if (option === "rdb-database") {
      const number = readDatabase(c, i + 1);
      if (number < 0) return;
      declare({ databases: [number] });
    } else if (!IGNORED_OPTIONS.test(option)) {
      return c.reply.error(`ERR Unrecognized REPLCONF option: ${c.argExcerpt(i)}`);
    }
  }
  c.reply.ok();
}

const importTransfer = lateImport("SYNC", () => import("./rdb_transfer.ts"));

/** SYNC. Sends an RDB file, and closes the connection. */
function sync(c: CommandContext): void {
  const { session, services, store, runners } = c;
  const { isReplica, ...selection } = declarations.get(session) ?? {};
  if (!mayUsePrefixes(c, EVERY_KEY, READS, NEEDS_ALL_KEYS)) return;
  const isPlainTcp = session.traffic !== undefined && !c.isText && !session.speaksJson;
  if (isReplica || !isPlainTcp || services.prepareScratchFile === undefined) {
    return c.reply.error(NO_REPLICAS);
  }
  const previous = lastTransfer;
  const transfer = Promise.resolve().then(async () => {
    const { RdbTransfer } = await importTransfer();
    await new RdbTransfer({ store, services, runners }, session).send(selection, previous);
    return () => {};
  }).finally(() => {
    session.isClosing = true;
  });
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
