// Server-wide commands: DBSIZE, FLUSHDB, FLUSHALL, INFO, STATS, TIME and SHUTDOWN.
import { listedSlots } from "../context/listed_slots.ts";
import { toWallMs } from "../../clock.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { defineCommands, OWN_SINCE } from "../define_command.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { type CommandContext, type Finish } from "../context/context.ts";
import { flushDatabase } from "../databases.ts";
import { currentMetrics, replyInfo } from "./info.ts";
import { isPersistenceOn, requestSnapshot } from "./persistence_commands.ts";
import { statsJson } from "../../telemetry/stats.ts";
import { runInTimeSlices } from "../context/turns.ts";
import type { Store } from "../../store/store.ts";
import type { Work } from "../../runtime/pacing.ts";

const ALL_DATABASES = -1;
/** FLUSHDB frees this many keys in a few milliseconds, and more in time slices. */
const FLUSHED_AT_ONCE_MAX = 5000;

/** DBSIZE */
function dbsize(c: CommandContext): void {
  // Without the locks, the count could include part of another worker's MSET or transaction.
  const { entries } = c.store.withWritersPaused(() =>
    c.store.entryCounts(c.session.database, listedSlots(c))
  );
  c.reply.integer(entries);
}

/**
 * FLUSHDB [ASYNC | SYNC], FLUSHALL [ASYNC | SYNC]. In both modes the keys are gone before the
 * reply. With ASYNC their memory may be freed after it.
 */
function flush(all: boolean): (c: CommandContext) => void {
  return (c) => {
    const isPlain = c.argCount === 1;
    if (!isPlain && (c.argCount > 2 || !(c.argIs(1, "ASYNC") || c.argIs(1, "SYNC")))) {
      return c.reply.error(SYNTAX);
    }
    const isAsync = !isPlain && c.argIs(1, "ASYNC");
    const isSliced = !all && !isAsync &&
      c.store.entryCounts(c.session.database).entries > FLUSHED_AT_ONCE_MAX;
    flushDatabase(c, all ? ALL_DATABASES : c.session.database, isAsync || isSliced);
    if (isSliced) runInTimeSlices(c, freeFlushedKeys(c.store));
    else c.reply.ok();
  };
}

function* freeFlushedKeys(store: Store): Work<Finish> {
  for (const shard of store.shards) {
    while (store.compactor.freeBriefly(shard)) yield null;
  }
  return (reply) => reply.ok();
}

/** TIME: seconds and microseconds. */
function time(c: CommandContext): void {
  const nowMs = toWallMs(c.nowMs);
  c.reply.array(2);
  c.reply.bulkText(String(Math.floor(nowMs / 1000)));
  c.reply.bulkText(String(Math.floor((nowMs % 1000) * 1000)));
}

/**
 * SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]. On success the connection closes without a reply.
 */
function shutdown(c: CommandContext): void {
  let saves = false, skipsSave = false, forces = false, aborts = false, now = false;
  for (let i = 1; i < c.argCount; i++) {
    if (c.argIs(i, "NOSAVE")) skipsSave = true;
    else if (c.argIs(i, "SAVE")) saves = true;
    else if (c.argIs(i, "NOW")) now = true;
    else if (c.argIs(i, "FORCE")) forces = true;
    else if (c.argIs(i, "ABORT")) aborts = true;
    else return c.reply.error(SYNTAX);
  }
  if ((saves && skipsSave) || (aborts && (saves || skipsSave || forces || now))) {
    return c.reply.error(SYNTAX);
  }
  if (aborts) return c.reply.error("ERR No shutdown in progress.");
  // The WAL is always synced. SAVE also writes a snapshot, which makes the next start faster.
  if (saves && !isPersistenceOn(c) && !forces) {
    return c.reply.error("ERR Cannot save: started with --persistence off; use SHUTDOWN NOSAVE");
  }
  const saved = saves && isPersistenceOn(c) ? requestSnapshot(c) : Promise.resolve(null);
  const session = c.session;
  c.park(
    saved.then((problem) => {
      if (problem !== null && !forces) {
        return (reply: ReplyWriter) =>
          reply.error(`ERR Errors trying to SHUTDOWN. Check logs: ${problem}`);
      }
      return c.services.bus.ask("shutdown", now).then(
        (): Finish => () => {
          session.isClosing = true;
        },
        (error: Error): Finish => (reply) => reply.error(`ERR ${error.message}`),
      );
    }),
  );
}

/** STATS */
function stats(c: CommandContext): void {
  c.reply.bulkText(statsJson(currentMetrics(c)));
}

const FLUSH = {
  syntax: "[async(ASYNC@4.0.0 | SYNC@6.2.0)]",
  flags: ["write", "slow", "small_effects"],
  categories: ["keyspace", "dangerous"],
  family: "delete",
  complexity: "O(N)",
  tips: "request_policy:all_shards response_policy:all_succeeded",
} as const;

export const SERVER_COMMANDS = defineCommands("server", [
  {
    name: "dbsize",
    flags: ["readonly", "fast"],
    categories: ["keyspace"],
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:agg_sum",
    summary: "Return the number of keys in the database",
    run: dbsize,
  },
  {
    ...FLUSH,
    name: "flushdb",
    summary: "Delete all keys in the database",
    run: flush(false),
  },
  {
    ...FLUSH,
    name: "flushall",
    summary: "Delete all keys in all databases",
    run: flush(true),
  },
  {
    name: "info",
    syntax: "[section...]",
    flags: ["loading", "stale", "slow"],
    categories: ["dangerous"],
    complexity: "O(1)",
    tips: "nondeterministic_output request_policy:all_shards response_policy:special",
    summary: "Return server information and statistics",
    run: replyInfo,
  },
  {
    name: "time",
    flags: ["loading", "stale", "fast", "no_keyspace"],
    since: "2.6.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return the server's time",
    run: time,
  },
  {
    name: "shutdown",
    syntax: "[nosave_save(NOSAVE | SAVE)] [NOW]@7.0.0 [FORCE]@7.0.0 [ABORT]@7.0.0",
    flags: ["admin", "noscript", "loading", "stale", "no_multi", "allow_busy", "slow"],
    complexity: "O(N)",
    summary: "Shut down the server",
    run: shutdown,
  },
  {
    name: "stats",
    flags: ["loading", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return hits, misses and latencies as one line of JSON",
    run: stats,
  },
]);
