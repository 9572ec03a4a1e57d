// The handlers of the TABLE commands, and what they have in common.
import { TABLES_LEVEL } from "../../process/format_levels.ts";
import { CONSISTENCY_QUORUM } from "../../session.ts";
import { TableError } from "../../tables/table_error.ts";
import { choiceOf } from "../cluster/consistency_choice.ts";
import type { CommandContext } from "../context/context.ts";
import { CONVERT_TO_FILES } from "./conversion_step.ts";
import { LOAD_STEPS } from "./load_steps.ts";
import { checkPart, getPart } from "./remote_pages.ts";
import { REPLACE_FILE, TRIM_ERASURE_LOG } from "./rewrite_steps.ts";
import { ERASE_PART } from "./string_erasure.ts";
import type { Change } from "./table_changes.ts";
import { ERASE } from "./table_erasure.ts";
import { tableGet } from "./table_read.ts";
import { tableInfo, tableList } from "./table_reports.ts";
import { DROP, SWITCH } from "./version_changes.ts";
import { fitPart } from "./version_fit.ts";

export const reads = {
  get: tableGet,
  info: tableInfo,
  list: tableList,
  getPart,
  checkPart,
  fitPart,
};
export const changes = {
  ...LOAD_STEPS,
  switch: SWITCH,
  erase: ERASE,
  drop: DROP,
  erasePart: ERASE_PART,
  replaceInternal: REPLACE_FILE,
  trimInternal: TRIM_ERASURE_LOG,
  convertInternal: CONVERT_TO_FILES,
};

export function runRead(c: CommandContext, name: keyof typeof reads): void {
  orError(c, () => {
    checkPlace(c, name);
    reads[name](c);
  });
}

export function prepareChange(c: CommandContext, name: keyof typeof changes): boolean {
  const change: Change = changes[name];
  return orError(c, () => {
    checkPlace(c, name);
    return change.prepare?.(c) ?? true;
  }) ?? false;
}

/** Every shard is locked. The locks become reentrant, because a change reads keys as a read does. */
export function runChange(c: CommandContext, name: keyof typeof changes): void {
  const { store } = c;
  const shards = store.shards.filter((shard) => !store.isHeld(shard));
  // A failover must not take back a change whose pages in other groups are already gone.
  if (c.services.cluster !== null) choiceOf(c).raise(CONSISTENCY_QUORUM);
  for (const shard of shards) store.beginReentrant(shard);
  try {
    orError(c, () => changes[name].run(c));
  } finally {
    for (const shard of shards.reverse()) store.endReentrant(shard);
  }
}

/** Throws if the command cannot run for this client, or in this cluster. */
function checkPlace(c: CommandContext, name: keyof typeof reads | keyof typeof changes): void {
  const { services: { cluster }, session, isInTransaction } = c;
  if (name.endsWith("Part") && session.isNode !== true) {
    throw new TableError("TABLE._SHARD is only for the nodes of a cluster");
  }
  if (name.endsWith("Internal") && session.isLoader !== true) {
    throw new TableError("TABLE._FILES is only for the server itself");
  }
  if (cluster === null || name === "drop") return;
  if (isInTransaction && cluster.slots.isShared) {
    throw new TableError(
      "a table's pages are in several groups, so its commands cannot run in a transaction or script",
    );
  }
  if (cluster.formatLevel >= TABLES_LEVEL || name === "list" || name === "info") return;
  throw new TableError(
    `tables need the format level ${TABLES_LEVEL}, but group ${cluster.slots.ownGroup} has ` +
      `${cluster.formatLevel}: once all nodes are upgraded, run ` +
      `mayfly cluster set-format ${TABLES_LEVEL}`,
  );
}

function orError<Result>(c: CommandContext, run: () => Result): Result | undefined {
  try {
    return run();
  } catch (error) {
    c.reply.error(TableError.from(error).reply);
  }
}
