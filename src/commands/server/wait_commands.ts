// WAIT and WAITAOF, which wait until a connection's writes are replicated or on disk.
import { TIMEOUT_NEGATIVE } from "../../protocol/error_replies.ts";
import { REQUEST_SYNC } from "../../wal/wal_state.ts";
import type { Ring } from "../../wal/ring.ts";
import { waitForReplicas } from "../cluster/replica_wait.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { writeValue } from "../context/reply_value.ts";
import { SYNC, Wait } from "../context/wait.ts";
import { defineCommands } from "../define_command.ts";
import { argPosition } from "../strings/string_ranges.ts";

/** The interval between checks for a WAL failure. */
const POLL_MS = 20;

/** Reads a timeout in ms. Returns Infinity for 0, and NaN after an error reply. */
function readTimeoutMs(c: CommandContext, index: number): number {
  const timeoutMs = argPosition(c, index);
  if (timeoutMs >= 0) return timeoutMs || Infinity;
  c.reply.error(timeoutMs < 0 ? TIMEOUT_NEGATIVE : "ERR timeout is not an integer or out of range");
  return NaN;
}

/** WAIT numreplicas timeout. A standalone server has no replicas, and replies immediately. */
function wait(c: CommandContext): void {
  const wanted = argPosition(c, 1);
  if (Number.isNaN(wanted)) return c.failNotInteger();
  const timeoutMs = readTimeoutMs(c, 2);
  if (Number.isNaN(timeoutMs)) return;
  if (c.services.cluster === null) c.reply.integer(0);
  else waitForReplicas(c, c.services.cluster, wanted, timeoutMs);
}

/**
 * WAITAOF numlocal numreplicas timeout. Replicas have no WAL of their own, so their count is always
 * 0.
 */
function waitaof(c: CommandContext): void {
  const { reply, services } = c, local = argPosition(c, 1);
  if (Number.isNaN(local)) return c.failNotInteger();
  if (local !== 0 && local !== 1) {
    return reply.error("ERR value is out of range, value must between 0 and 1");
  }
  if (!(argPosition(c, 2) >= 0)) return reply.error("ERR value is out of range, must be positive");
  const timeoutMs = readTimeoutMs(c, 3), ring = services.cluster === null ? services.ring : null;
  if (Number.isNaN(timeoutMs)) return;
  if (ring === null && local === 1) {
    return reply.error(
      "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.",
    );
  }
  // The writes of a running transaction or script are not in the WAL yet.
  if (ring === null || c.isInTransaction) return replySynced(false)(reply);
  const wait = c.wait = Wait.forReply(SYNC);
  wait.onTimeout = replySynced(false);
  wait.limit(timeoutMs);
  // Use a microtask, because the batch publishes its last WAL record only when it ends.
  queueMicrotask(async () => {
    wait.end(replySynced(await isSynced(ring, local === 1, () => wait.isOver)));
  });
}

function replySynced(isSynced: boolean): Finish {
  return (reply) => writeValue(reply, [isSynced ? 1 : 0, 0]);
}

/**
 * Returns whether everything written so far is on disk. If `waitsForFsync`, requests an fsync and
 * waits for it until the wait `isOver()`.
 */
export async function isSynced(
  ring: Ring,
  waitsForFsync: boolean,
  isOver: () => boolean,
): Promise<boolean> {
  const { tail, failures } = ring;
  const isIntact = (): boolean => !ring.isFailed && ring.failures === failures;
  if (waitsForFsync && !ring.isSynced(tail)) ring.request(REQUEST_SYNC);
  for (let seen = ring.synced; isIntact() && !ring.isSynced(tail); seen = ring.synced) {
    if (!waitsForFsync || isOver()) return false;
    await ring.syncedChanged(seen, POLL_MS);
  }
  return isIntact();
}

export const WAIT_COMMANDS = defineCommands("generic", [
  {
    name: "wait",
    syntax: "numreplicas:integer timeout:integer",
    flags: ["blocking"],
    categories: ["connection"],
    since: "3.0.0",
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:agg_min",
    summary: "Wait until replicas have the connection's writes",
    run: wait,
  },
  {
    name: "waitaof",
    syntax: "numlocal:integer numreplicas:integer timeout:integer",
    flags: ["blocking"],
    categories: ["connection"],
    since: "7.2.0",
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:agg_min",
    summary: "Wait until the connection's writes are synced to disk",
    run: waitaof,
  },
]);
