// Snapshot and WAL commands. The main thread passes snapshot requests to the snapshot thread.
import { SYNTAX } from "../../protocol/error_replies.ts";
import { manifestsAdded } from "../../store/store.ts";
import { defineCommands, OWN_SINCE } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { askManager } from "../tables/manager_requests.ts";

/** The timeout of the bus request. It is long, because a large snapshot may take minutes. */
const SNAPSHOT_MS_MAX = 3_600_000;
const PERSISTENCE_OFF =
  "ERR persistence is disabled: the server was started with --persistence off";
const SAVE_IN_PROGRESS = "ERR Background save already in progress";

/** Returns whether writes are persisted, to the WAL or to a cluster's replication log. */
export function isPersistenceOn({ services }: CommandContext): boolean {
  return services.ring !== null || services.cluster !== null;
}

/**
 * Requests a snapshot. Resolves with null once it is complete, or with the reason for its failure.
 */
export function requestSnapshot(
  { services }: Pick<CommandContext, "services">,
): Promise<string | null> {
  const { bus, ring } = services;
  ring?.countSnapshotRequest(1);
  return bus.ask<string | null>("snapshot", null, SNAPSHOT_MS_MAX).then(
    ([error]) => error,
    (error: Error) => error.message,
  ).finally(() => ring?.countSnapshotRequest(-1));
}

function replyOf(error: string | null): Finish {
  return (reply) => error === null ? reply.ok() : reply.error(`ERR ${error}`);
}

/** SAVE. Replies once the snapshot is complete. */
function save(c: CommandContext): void {
  if (!isPersistenceOn(c)) return c.reply.error(PERSISTENCE_OFF);
  c.park(requestSnapshot(c).then(replyOf));
}

/** COMPACT. Like SAVE, after the files of tables have lost their erased rows. */
function compact(c: CommandContext): void {
  const { services, store } = c;
  if (!isPersistenceOn(c) || !store.shards.some(manifestsAdded)) return save(c);
  const rewritten = askManager(services, "rewrite").then(() => null, (error) => error.message);
  c.park(rewritten.then(async (error) => replyOf(await requestSnapshot({ services }) ?? error)));
}

/** BGSAVE [SCHEDULE] */
function bgsave(c: CommandContext): void {
  const isScheduled = c.argCount === 2 && c.argIs(1, "SCHEDULE");
  if (c.argCount > 2 || (c.argCount === 2 && !isScheduled)) return c.reply.error(SYNTAX);
  if (!isPersistenceOn(c)) return c.reply.error(PERSISTENCE_OFF);
  const isRunning = isSnapshotRunning(c);
  if (isRunning && !isScheduled) return c.reply.error(SAVE_IN_PROGRESS);
  void requestSnapshot(c);
  c.reply.status(`Background saving ${isRunning || c.isInTransaction ? "scheduled" : "started"}`);
}

/** BGREWRITEAOF */
function bgrewriteaof(c: CommandContext): void {
  if (!isPersistenceOn(c)) return c.reply.error(PERSISTENCE_OFF);
  const isLater = isSnapshotRunning(c) || c.isInTransaction;
  void requestSnapshot(c);
  c.reply.status(`Background append only file rewriting ${isLater ? "scheduled" : "started"}`);
}

/**
 * LASTSAVE. Replies with the Unix time of the last snapshot, or of startup if there is none yet.
 */
function lastsave({ reply, services }: CommandContext): void {
  const atMs = services.ring?.number("snapshotAtMs") || services.startedAtMs;
  reply.integer(Math.floor(atMs / 1000));
}

function isSnapshotRunning(c: CommandContext): boolean {
  return (c.services.ring?.number("snapshotRunningSinceMs") ?? 0) !== 0;
}

export const PERSISTENCE_COMMANDS = defineCommands("server", [
  {
    name: "save",
    flags: ["admin", "noscript", "no_async_loading", "no_multi", "slow"],
    complexity: "O(N) where N is the total number of keys in all databases",
    summary: "Write a snapshot and wait for it",
    run: save,
  },
  {
    name: "bgsave",
    syntax: "[SCHEDULE]@3.2.2",
    flags: ["admin", "noscript", "no_async_loading", "slow"],
    complexity: "O(1)",
    summary: "Write a snapshot in the background",
    run: bgsave,
  },
  {
    name: "bgrewriteaof",
    flags: ["admin", "noscript", "no_async_loading", "slow"],
    complexity: "O(1)",
    summary: "Compact the WAL in the background",
    run: bgrewriteaof,
  },
  {
    name: "lastsave",
    flags: ["stale", "fast", "slow"],
    listedOnlyFlags: ["loading"],
    categories: ["admin", "dangerous"],
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return the Unix time of the last snapshot",
    run: lastsave,
  },
  {
    name: "compact",
    flags: ["admin", "noscript", "no_multi", "slow"],
    since: OWN_SINCE,
    complexity: "O(N) where N is the total number of keys in all databases",
    summary: "Write a snapshot, delete the WAL that it covers, and wait for both",
    run: compact,
  },
]);
