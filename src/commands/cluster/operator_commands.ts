// The CLUSTER subcommands that `mayfly cluster` uses. The cluster thread executes most of them.
import { type SlotRange, SLOTS } from "../../bytes/slots.ts";
import { GROUPS_MAX } from "../../limits.ts";
import type { ClusterRequest, ClusterResponse, SlotState } from "../../process/cluster_requests.ts";
import { LATEST_FORMAT_LEVEL, PREVIOUS_FORMAT_LEVEL } from "../../process/format_levels.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { manifestsAdded } from "../../store/store.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { writeValue } from "../context/reply_value.ts";
import { askManager } from "../tables/manager_requests.ts";

/** A request may wait for the replication log, or for another group's primary. */
const REQUEST_MS_MAX = 30_000;
const INVALID_GROUP = `ERR the group must be a number from 1 to ${GROUPS_MAX}`;
const INVALID_LEVEL =
  `ERR this release supports the format levels from ${PREVIOUS_FORMAT_LEVEL} to ${LATEST_FORMAT_LEVEL}`;

export function askClusterThread(
  { bus }: CommandContext["services"],
  request: ClusterRequest,
  timeoutMs: number = REQUEST_MS_MAX,
): Promise<ClusterResponse> {
  return bus.ask<ClusterResponse>("cluster-request", request, timeoutMs)
    .then(([response]) => response, ({ message }: Error) => ({ error: message }));
}

/** Defers the reply until the cluster thread has answered. */
function request(
  c: CommandContext,
  request: ClusterRequest,
  write: (reply: ReplyWriter, value: unknown) => void = (reply) => reply.ok(),
): void {
  c.park(
    askClusterThread(c.services, request).then(({ error, value }): Finish => (reply) =>
      error === null ? write(reply, value) : reply.error(`ERR ${error}`)
    ),
  );
}

function isGroup(group: number): boolean {
  return group >= 1 && group <= GROUPS_MAX;
}

/** CLUSTER GIVE group slots [slots ...] */
export function give(c: CommandContext): void {
  const group = c.argInteger(2), slots: SlotRange[] = [];
  for (let i = 3; i < c.argCount; i++) {
    const found = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(c.argText(i));
    const first = Number(found?.[1]), last = Number(found?.[2] ?? found?.[1]);
    if (!(first <= last && last < SLOTS)) return c.reply.error("ERR Invalid or out of range slot");
    slots.push([first, last]);
  }
  if (isGroup(group)) request(c, { type: "give", slots, group });
  else c.reply.error(INVALID_GROUP);
}

/** CLUSTER CANCELGIVE [group] */
export function cancelGive(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(SYNTAX);
  if (c.argCount === 2) return request(c, { type: "cancel", group: 0 });
  const group = c.argInteger(2);
  if (isGroup(group)) request(c, { type: "cancel", group });
  else c.reply.error(INVALID_GROUP);
}

/** CLUSTER RETIRE YES | NO */
export function retire(c: CommandContext): void {
  const isRetired = c.argIs(2, "YES");
  if (isRetired || c.argIs(2, "NO")) request(c, { type: "retire", isRetired });
  else c.reply.error(SYNTAX);
}

/** CLUSTER RECOVER */
export function recover(c: CommandContext): void {
  request(c, { type: "recover" });
}

/** CLUSTER SETFORMAT level */
export function setFormat(c: CommandContext): void {
  const level = c.argInteger(2);
  const isKnown = level >= PREVIOUS_FORMAT_LEVEL && level <= LATEST_FORMAT_LEVEL;
  if (isKnown) request(c, { type: "set-format", level });
  else c.reply.error(INVALID_LEVEL);
}

/** CLUSTER SLOTSTATES */
export function slotStates(c: CommandContext): void {
  request(c, { type: "slot-states" }, (reply, value) => {
    const states = value as readonly SlotState[];
    writeValue(reply, states.map(({ state, slots, group, move }) => [state, slots, group, move]));
  });
}

/** CLUSTER TABLES */
export function tables(c: CommandContext): void {
  if (!c.store.shards.some(manifestsAdded)) return c.reply.array(0);
  c.park(
    askManager(c.services, "list").then(
      (found): Finish => (reply) => writeValue(reply, found),
      ({ message }: Error): Finish => (reply) => reply.error(`ERR ${message}`),
    ),
  );
}
