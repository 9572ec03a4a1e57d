// The handlers of the TABLE commands, and what they have in common.
import { CONSISTENCY_QUORUM } from "../../session.ts";
import { TableError } from "../../table_format/table_error.ts";
import { choiceOf } from "../cluster/consistency_choice.ts";
import type { CommandContext } from "../context/context.ts";
import { CONVERT_TO_FILES } from "./conversion_step.ts";
import { ERASE } from "./file_erasure.ts";
import { LOAD_STEPS } from "./load_steps.ts";
import { REPLACE_FILE, TRIM_ERASURE_LOG } from "./rewrite_steps.ts";
import type { Change } from "./table_changes.ts";
import { tableGet } from "./table_read.ts";
import { tableInfo } from "./table_info.ts";
import { tableList } from "./table_list.ts";
import { DROP, SWITCH } from "./version_changes.ts";

export const reads = {
  get: tableGet,
  info: tableInfo,
  list: tableList,
};
export const changes = {
  ...LOAD_STEPS,
  switch: SWITCH,
  erase: ERASE,
  drop: DROP,
  replaceInternal: REPLACE_FILE,
  trimInternal: TRIM_ERASURE_LOG,
  convertInternal: CONVERT_TO_FILES,
};

export function runRead(c: CommandContext, name: keyof typeof reads): void {
  orError(c, () => reads[name](c));
}

export function prepareChange(c: CommandContext, name: keyof typeof changes): boolean {
  const change: Change = changes[name];
  return orError(c, () => {
    if (name.endsWith("Internal") && c.session.isLoader !== true) {
      throw new TableError("TABLE._FILES is only for the server itself");
    }
    return change.prepare?.(c) ?? true;
  }) ?? false;
}

/** Every shard is locked. The locks become reentrant, because a change reads keys as a read does. */
export function runChange(c: CommandContext, name: keyof typeof changes): void {
  const { store } = c;
  const shards = store.shards.filter((shard) => !store.isHeld(shard));
  // A failover must not take back a switch or an erasure that was acknowledged.
  if (c.services.cluster !== null) choiceOf(c).raise(CONSISTENCY_QUORUM);
  for (const shard of shards) store.beginReentrant(shard);
  try {
    orError(c, () => changes[name].run(c));
  } finally {
    for (const shard of shards.reverse()) store.endReentrant(shard);
  }
}

function orError<Result>(c: CommandContext, run: () => Result): Result | undefined {
  try {
    return run();
  } catch (error) {
    c.reply.error(TableError.from(error).reply);
  }
}
