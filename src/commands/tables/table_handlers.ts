// The handlers of the TABLE commands, and what they have in common.
import { TableError } from "../../tables/table_error.ts";
import type { CommandContext } from "../context/context.ts";
import { LOAD_STEPS } from "./load_steps.ts";
import { type Change, DROP, SWITCH } from "./table_changes.ts";
import { ERASE } from "./table_erasure.ts";
import { tableGet } from "./table_read.ts";
import { tableInfo, tableList } from "./table_reports.ts";

export const reads = { get: tableGet, info: tableInfo, list: tableList };
export const changes = { ...LOAD_STEPS, switch: SWITCH, erase: ERASE, drop: DROP };

export function runRead(c: CommandContext, name: keyof typeof reads): void {
  orError(c, () => {
    refuseSeveralGroups(c);
    reads[name](c);
  });
}

export function prepareChange(c: CommandContext, name: keyof typeof changes): boolean {
  const change: Change = changes[name];
  return orError(c, () => {
    // A table that was loaded before the cluster had several groups can still be dropped.
    if (name !== "drop") refuseSeveralGroups(c);
    return change.prepare?.(c) ?? true;
  }) ?? false;
}

/** Every shard is locked. The locks become reentrant, because a change reads keys as a read does. */
export function runChange(c: CommandContext, name: keyof typeof changes): void {
  const { store } = c;
  const shards = store.shards.filter((shard) => !store.isHeld(shard));
  for (const shard of shards) store.beginReentrant(shard);
  try {
    orError(c, () => changes[name].run(c));
  } finally {
    for (const shard of shards.reverse()) store.endReentrant(shard);
  }
}

function refuseSeveralGroups({ services }: CommandContext): void {
  if (services.cluster?.slots.isShared !== true) return;
  throw new TableError("tables need a cluster of one group");
}

function orError<Result>(c: CommandContext, run: () => Result): Result | undefined {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof TableError)) throw error;
    c.reply.error(`ERR ${error.message}`);
  }
}
